package node

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/tunnel"
)

func hasTunnel(cfg *config.Config) bool { return cfg.Seed && cfg.Seeds.Tunnel }

// serveTunnel lets other members connect through this seed, if its operator says so.
func serveTunnel(cfg *config.Config, up *upstream, m *mesh, c *closers) {
	if hasTunnel(cfg) {
		exit := up.client.NewExit(cfg.Mirror.DefaultRegistry, file.Hosts(cfg.Seeds.TunnelAllow).Allow)
		c.addStop(tunnel.Serve(m.host, exit.Dial))
	}
}

// seedTunnel implements origin.Tunnel. It knows no seeds until the node is complete.
type seedTunnel struct {
	mesh   *late[*mesh]
	search *meshSearch
}

func (t seedTunnel) Seeds() (ids []string) {
	m, ok := t.mesh.get()
	if !ok {
		return nil
	}
	for _, seed := range m.seeds.with(tunnel.Protocol) {
		ids = append(ids, string(seed.ID))
	}
	for _, p := range m.outdatedPeers() { // a tunnel works across versions
		if m.seeds.speaks(p.ID, tunnel.Protocol) {
			ids = append(ids, string(p.ID))
		}
	}
	return ids
}

func (t seedTunnel) AwaitSeeds(ctx context.Context) { _ = t.search.wait(ctx) }

func (t seedTunnel) Dial(ctx context.Context, seed string, to origin.Target) (origin.Carried, error) {
	m, ok := t.mesh.get()
	if !ok { // Seeds has named none
		return origin.Carried{}, errors.New("the node is starting")
	}
	return tunnel.Dial(ctx, m.host, peer.ID(seed), to)
}
