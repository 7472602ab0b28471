package gossip

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// notify queues the callback that reports a change in the table of members; v is what table.apply
// returned for the member. mu is held.
func (g *Gossip) notify(id peer.ID, v outcome) {
	switch v {
	case updated:
		m := g.table.members[id].Member
		g.emit(func() { g.cfg.MemberChanged(m) })
	case departed:
		g.emit(func() { g.cfg.MemberLost(id); g.cfg.MemberLeft(id) })
	case dropped:
		g.emit(func() { g.cfg.MemberLost(id) })
	}
}

// noticeSelf calls Config.SelfSeen if a presence claims to describe this node, but has addresses
// that this node does not have. mu is held.
func (g *Gossip) noticeSelf(p presence) {
	if p.ID != g.self || p.Leaving {
		return
	}
	own := g.host.Addrs()
	other := slices.DeleteFunc(slices.Clone(p.Addrs), func(a ma.Multiaddr) bool { return slices.ContainsFunc(own, a.Equal) })
	if len(other) > 0 {
		g.emit(func() { g.cfg.SelfSeen(other) })
	}
}

// emit queues a call of one of Config's callbacks. mu is held.
func (g *Gossip) emit(call func()) {
	g.callbacks = append(g.callbacks, call)
	wake(g.wakeCallbacks)
}

// runCallbacks makes the queued calls, one at a time, until ctx is done.
func (g *Gossip) runCallbacks(ctx context.Context) error {
	for {
		g.mu.Lock()
		calls := g.callbacks
		g.callbacks = nil
		g.mu.Unlock()
		for _, call := range calls {
			call()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-g.wakeCallbacks:
		}
	}
}
