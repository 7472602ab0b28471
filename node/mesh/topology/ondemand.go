package topology

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

const (
	// repeatUpAfter is how long after an unneeded connection has closed Config.Up is called again
	// for its member. The exchange drops a peer when its connection closes, and has done so by
	// then.
	repeatUpAfter = 500 * time.Millisecond

	maxHelpers    = 3               // seeds and relays that help to find or to reach one peer
	helperTimeout = 2 * time.Second // for the dials to them
)

// Host returns the libp2p host for requests to members. It finds their addresses by itself, and tells
// the Map which connections are in use.
func (m *Map) Host() host.Host { return onDemandHost{m.host, m} }

type onDemandHost struct {
	host.Host
	members *Map
}

// Connect implements host.Host.
func (h onDemandHost) Connect(ctx context.Context, to peer.AddrInfo) error {
	m := h.members
	m.noteUse(to.ID)
	if h.Network().Connectedness(to.ID) == network.Connected {
		return h.Host.Connect(ctx, to)
	}
	if v, known := m.Member(to.ID); known {
		to.Addrs = slices.Concat(to.Addrs, v.Addrs)
	}
	return m.connect(ctx, to)
}

// NewStream implements host.Host.
func (h onDemandHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	h.members.noteUse(id)
	if noDial, _ := network.GetNoDial(ctx); !noDial && h.Network().Connectedness(id) != network.Connected {
		if err := h.connectForRequest(ctx, id); err != nil {
			return nil, err
		}
	}
	return h.Host.NewStream(ctx, id, protocols...)
}

// connectForRequest dials a peer of which the caller knows only the id. If the dial fails, the
// peer counts as down for a while, unless it has only too many connections.
func (h onDemandHost) connectForRequest(ctx context.Context, id peer.ID) error {
	m, to := h.members, peer.AddrInfo{ID: id}
	if _, known := m.Member(id); !known && len(h.Peerstore().Addrs(id)) == 0 {
		var first []peer.ID
		for _, helper := range m.helpersFor(id) {
			first = append(first, helper.ID)
		}
		to.Addrs = m.cfg.Locate(ctx, id, first)
	}
	err := h.Connect(ctx, to)
	isFull := errors.Is(err, network.ErrResourceLimitExceeded)
	if err != nil && !isFull && !errors.Is(ctx.Err(), context.Canceled) {
		m.update(id, func(e *entry) {
			if !e.connected && !e.protected {
				e.downTime.begin(time.Now())
			}
		})
	}
	return err
}

// isOnDemand reports whether this node connects to a peer only for requests. mu is held.
func (m *Map) isOnDemand(e *entry) bool { return m.large && !e.protected && !m.cfg.Seed }

// connect dials a peer. If the connection may have to be forwarded, connect first connects to
// members that can forward it. These are seeds and relays, because a peer that cannot be dialed
// stays connected to them.
func (m *Map) connect(ctx context.Context, to peer.AddrInfo) error {
	if slices.ContainsFunc(slices.Concat(to.Addrs, m.host.Peerstore().Addrs(to.ID)), p2p.ViaMember.Equal) {
		m.connectToAny(ctx, m.helpersFor(to.ID))
	}
	return m.host.Connect(ctx, to)
}

// connectToAny dials members, and returns when one of them is connected or all dials have failed.
// It returns at once if one is connected already, or is a neighbour that the node dials anyway.
func (m *Map) connectToAny(ctx context.Context, members []Member) {
	if slices.ContainsFunc(members, func(v Member) bool { return v.Connected || !v.OnDemand }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, helperTimeout)
	defer cancel()
	var dials sync.WaitGroup
	for _, v := range members {
		dials.Go(func() {
			if m.host.Connect(ctx, peer.AddrInfo{ID: v.ID, Addrs: v.Addrs}) == nil {
				cancel()
			}
		})
	}
	dials.Wait()
}

// helpersFor returns up to maxHelpers seeds and relays that may be connected to a peer. Those in the
// zone of either node come first, and among equal ones the seeds.
func (m *Map) helpersFor(id peer.ID) (out []Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	target := cmp.Or(m.peers[id], new(entry))
	var list []*entry
	for _, e := range m.peers {
		if e.isUp && e != target && (e.member.Seed || e.member.Relay) && !saysUnreachable(e.member) {
			list = append(list, e)
		}
	}
	rank := func(e *entry) (n int) {
		if target.known && e.member.Zone != target.member.Zone && e.member.Zone != m.cfg.Zone {
			n += 2
		}
		if !e.member.Seed {
			n++
		}
		return n
	}
	slices.SortStableFunc(m.byWeight(list), func(a, b *entry) int { return cmp.Compare(rank(a), rank(b)) })
	for _, e := range list[:min(len(list), maxHelpers)] {
		out = append(out, m.describe(e))
	}
	return out
}
