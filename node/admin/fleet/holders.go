package fleet

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// Holders asks all members which of the blobs they have completely. It returns the peer ids of the
// holders of each blob, and how many members have given no usable answer.
func Holders(ctx context.Context, h host.Host, members []topology.Member, blobs []fetch.Copy) (holders map[fetch.Copy][]string, untold int) {
	holders = make(map[fetch.Copy][]string)
	for some := range slices.Chunk(blobs, maxBlobs) {
		hosts := Ask(ctx, h, members, questionAbout(some), noPorts)
		untold = max(untold, addHolders(holders, some, hosts))
	}
	return holders, untold
}

func questionAbout(blobs []fetch.Copy) Question {
	q := Question{Which: true}
	for _, b := range blobs {
		q.Blobs = append(q.Blobs, b.Name)
	}
	return q
}

// addHolders adds the answers to a question about blobs, and returns how many are of no use.
func addHolders(holders map[fetch.Copy][]string, blobs []fetch.Copy, hosts []Host) (untold int) {
	for _, h := range hosts {
		if h.Image == nil || len(h.Image.Which) != len(blobs) {
			untold++
			continue
		}
		for i, b := range blobs {
			if h.Image.Which[i] && (b.Private || !slices.Contains(h.Image.Private, i)) {
				holders[b] = append(holders[b], h.PeerID)
			}
		}
	}
	return untold
}
