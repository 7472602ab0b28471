package node

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/seed/file"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/tunnel"
)

// openTunnel lets other members connect through this seed, if its operator says so.
func (n *node) openTunnel() error {
	if c := n.cfg.Seeds; n.cfg.Seed && c.Tunnel {
		exit := n.origin.NewExit(n.cfg.Mirror.DefaultRegistry, file.Hosts(c.TunnelAllow).Allow)
		stop := tunnel.Serve(n.host, exit.Dial)
		n.onClose(func() error { stop(); return nil })
	}
	return nil
}

// seedTunnel implements origin.Tunnel. It knows no seeds until the node is complete.
type seedTunnel struct{ n *node }

func (t seedTunnel) Seeds() (ids []string) {
	if !t.n.isComplete() {
		return nil
	}
	for _, m := range t.n.seedsWith(tunnel.Protocol) {
		ids = append(ids, string(m.ID))
	}
	return ids
}

func (t seedTunnel) AwaitSeeds(ctx context.Context) { _ = t.n.search.wait(ctx) }

func (t seedTunnel) Dial(ctx context.Context, seed string, to origin.Target) (origin.Carried, error) {
	return tunnel.Dial(ctx, t.n.host, peer.ID(seed), to)
}
