package copies

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	// demandProtocol has no messages. A node lists it in libp2p's identify if its host has a client
	// that needs attestations.
	demandProtocol = "/meshd/wants-attestations/" + meshproto.Version
	demandInterval = 2 * time.Second // between two looks for such a client or node
)

// AnnounceDemand tells the seeds that this host needs attestations, as soon as needed says so. It
// returns when ctx ends.
func AnnounceDemand(ctx context.Context, h host.Host, needed func() bool) error {
	for !needed() {
		if !sleep.For(ctx, demandInterval) {
			return nil
		}
	}
	h.SetStreamHandler(demandProtocol, func(s network.Stream) { _ = s.Reset() })
	<-ctx.Done()
	h.RemoveStreamHandler(demandProtocol)
	return nil
}

// HasDemand reports whether this node or a connected one has announced that it needs attestations.
// All hosts stay connected to their seeds.
func HasDemand(h host.Host) bool {
	return slices.Contains(h.Mux().Protocols(), demandProtocol) || slices.ContainsFunc(h.Network().Peers(), func(id peer.ID) bool {
		found, _ := h.Peerstore().FirstSupportedProtocol(id, demandProtocol)
		return found != ""
	})
}
