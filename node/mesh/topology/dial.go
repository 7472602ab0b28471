package topology

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

const (
	maxRemote        = 128                    // connections kept to seeds and relays of other zones
	maxDials         = 16                     // at the same time
	dialDelay        = 300 * time.Millisecond // gives the peer time to dial first
	dialTimeout      = 10 * time.Second
	minRedial        = time.Second // wait after the first failed dial; doubles
	maxRedial        = 2 * time.Minute
	unreachableAfter = 3               // after this many failed dials the node also connects to another member
	drainTime        = 2 * time.Second // for streams to move from a forwarded connection to a direct one
	protectTag       = "meshd/topology"
)

// nearest returns the n entries of list that are nearest by Member.Distance. Entries of unknown
// distance count as the farthest.
func (m *Map) nearest(list []*entry, n int) []*entry {
	if len(list) <= n {
		return list
	}
	dist := make(map[*entry]time.Duration, len(list))
	for _, e := range list {
		if dist[e] = m.describe(e).Distance(); dist[e] == 0 {
			dist[e] = math.MaxInt64
		}
	}
	slices.SortFunc(list, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(dist[a], dist[b]), cmp.Compare(a.id, b.id))
	})
	return list[:n]
}

// prepareDial marks a member as being dialed, and returns the function that dials it. After a
// failed dial, other members are also asked to forward the connection. If a member forwards it
// already, the dial has to be direct. mu is held.
func (m *Map) prepareDial(ctx context.Context, e *entry) func() {
	info := peer.AddrInfo{ID: e.id, Addrs: e.member.Addrs}
	if e.connected {
		ctx = network.WithForceDirectDial(ctx, "replace a forwarded connection")
	} else if e.failures > 0 {
		info.Addrs = append(slices.Clip(info.Addrs), p2p.ViaMember)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	e.stopDial = cancel
	return func() {
		defer cancel()
		m.dial(ctx, info)
	}
}

func (m *Map) dial(ctx context.Context, info peer.AddrInfo) {
	p2p.ClearBackoff(m.host, info.ID)
	err := m.connect(ctx, info)
	m.update(info.ID, func(e *entry) {
		e.stopDial = nil
		if errors.Is(ctx.Err(), context.Canceled) || e.isDirect() || err == nil && !e.connected {
			return
		}
		e.failures++
		wait := min(minRedial<<min(e.failures-1, 10), maxRedial)
		e.nextDial = time.Now().Add(time.Duration((0.75 + 0.5*rand.Float64()) * float64(wait)))
	})
	if err != nil && ctx.Err() == nil {
		log.Debugw("cannot connect to member", "peer", info.ID, "err", err)
	}
}

// dialSoon ends the pause after failed dials, and cancels a running dial. It is called when the
// member or this node has new addresses.
func (e *entry) dialSoon() {
	if e.stopDial != nil {
		e.stopDial()
	}
	if e.failures > 0 {
		e.failures, e.nextDial = 1, time.Now()
	}
}

// Redial at once dials all members whose last dial has failed. Call it when the network has
// changed.
func (m *Map) Redial() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.peers {
		e.dialSoon()
	}
	m.chooseAgain = true
	m.wake()
}

func (m *Map) onConnected(n network.Network, c network.Conn) {
	id := c.RemotePeer()
	m.update(id, func(e *entry) {
		if !e.connected {
			e.nextPing = time.Now()
		}
		e.connected, e.missed, e.path = true, 0, pathOf(n.ConnsToPeer(id))
		e.used = time.Now()
		e.downTime = downTime{}
		if e.isDirect() {
			e.failures = 0
		}
	})
	if len(n.ConnsToPeer(id)) > 1 && slices.ContainsFunc(n.ConnsToPeer(id), isForwarded) {
		time.AfterFunc(drainTime, func() { closeForwarded(n, id) })
	}
}

func isForwarded(c network.Conn) bool { return p2p.Forwarder(c.RemoteMultiaddr()) != "" }

// closeForwarded closes the forwarded connections to a peer if there is a direct one.
func closeForwarded(n network.Network, id peer.ID) {
	for _, c := range n.ConnsToPeer(id) {
		if isForwarded(c) && p2p.DirectConn(n, id) != nil {
			_ = c.Close()
		}
	}
}

func (m *Map) onDisconnected(n network.Network, c network.Conn) {
	id := c.RemotePeer()
	m.update(id, func(e *entry) {
		e.connected, e.path = n.Connectedness(id) == network.Connected, pathOf(n.ConnsToPeer(id))
		if !e.connected {
			e.seen, e.missed, e.failures = time.Now(), 0, min(e.failures, 1)
			e.rtts, e.wasConnected = rttSamples{}, e.protected
			if !e.protected {
				e.repeatUp = time.Now().Add(repeatUpAfter)
			}
			m.coords.forget(id)
			e.nextDial = time.Now().Add(time.Duration((0.5 + rand.Float64()) * float64(dialDelay)))
		}
	})
}
