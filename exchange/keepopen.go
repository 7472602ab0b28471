package exchange

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
	"golang.org/x/sync/errgroup"
)

const (
	// keepOpenInterval is how often each connection is used, so that neither end closes it as idle.
	keepOpenInterval = 45 * time.Second
	// openAtOnce is how many connections are opened at a time.
	openAtOnce = 4
)

// keepOpen keeps a connection to the data port of every other node, until ctx ends, if the mesh has
// at most swarm.Config.AskAll members. Otherwise each pull would begin with dozens of TLS handshakes.
// In a larger mesh each blob comes from other peers.
func (x *Exchange) keepOpen(ctx context.Context) {
	used := make(map[peer.ID]bool)
	tick := time.NewTicker(keepOpenInterval)
	defer tick.Stop()
	for {
		select {
		case <-x.newMember:
		case <-tick.C:
			clear(used)
		case <-ctx.Done():
			return
		}
		x.useConnections(ctx, used)
	}
}

// useConnections sends a small request to each peer that is not in the set used, and adds those that
// answer.
func (x *Exchange) useConnections(ctx context.Context, used map[peer.ID]bool) {
	if x.peers.Count() >= x.cfg.Swarm.AskAll {
		return
	}
	peers := slices.DeleteFunc(x.peers.Connected(), func(id peer.ID) bool { return used[id] })
	errs := make([]error, len(peers))
	var g errgroup.Group
	g.SetLimit(openAtOnce)
	for i, id := range peers {
		g.Go(func() error { errs[i] = x.greet(ctx, id); return nil })
	}
	_ = g.Wait()
	for i, id := range peers {
		if used[id] = errs[i] == nil; errs[i] != nil && ctx.Err() == nil {
			log.Debugw("no connection to the data port of a peer", "peer", id, "err", errs[i])
		}
	}
}

// greet sends a request on each connection to a peer that a pull would begin with. That is one
// connection, or all lines if the peer is a seed of another zone. Opening one of those during a
// pull would cost two long round trips.
func (x *Exchange) greet(ctx context.Context, id peer.ID) error {
	m, _ := x.peers.Lookup(id)
	if m.Zone == x.cfg.Zone {
		return x.port.Greet(ctx, id, 0)
	}
	if err := x.port.Greet(ctx, id, 1); err != nil || !m.Seed {
		return err
	}
	var g errgroup.Group
	for line := 2; line <= swarm.MaxLines; line++ {
		g.Go(func() error { return x.port.Greet(ctx, id, line) })
	}
	return g.Wait()
}
