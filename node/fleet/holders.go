package fleet

import (
	"cmp"
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/node/topology"
)

// Holders asks all members which of the blobs they have completely. It returns the peer ids of the
// holders of each blob, and how many members have given no usable answer.
func Holders(ctx context.Context, h host.Host, members []topology.Member, blobs []digest.Digest) (holders map[digest.Digest][]string, untold int) {
	holders = make(map[digest.Digest][]string)
	for some := range slices.Chunk(blobs, maxBlobs) {
		hosts := Ask(ctx, h, members, Question{Blobs: some, Which: true}, noPorts)
		untold = max(untold, addHolders(holders, some, hosts))
	}
	return holders, untold
}

// addHolders adds the answers to a question about blobs, and returns how many are of no use.
// Nodes of earlier releases only count their blobs, which is enough if they have all or none.
func addHolders(holders map[digest.Digest][]string, blobs []digest.Digest, hosts []Host) (untold int) {
	for _, h := range hosts {
		share := cmp.Or(h.Image, &Share{})
		listed, all := len(share.Which) == len(blobs), share.Blobs == len(blobs)
		if h.Image == nil || !listed && !all && share.Blobs > 0 {
			untold++
		}
		for i, d := range blobs {
			if all || listed && share.Which[i] {
				holders[d] = append(holders[d], h.PeerID)
			}
		}
	}
	return untold
}
