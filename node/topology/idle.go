package topology

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/meshd-project/meshd/internal/sleep"
)

// In a large mesh a node closes a connection that it has dialed for requests when none has come for
// idleTime. If there are more than maxIdle such connections, the oldest get only minIdleTime.
const (
	idleTime    = 3 * time.Second
	minIdleTime = 500 * time.Millisecond
	maxIdle     = 32
	idleRTTs    = 4 // added to both times, for a request of the DHT that is still under way
)

// closeIdleConns closes idle connections until ctx is done. Only the node that has dialed a connection
// closes it, because the other one cannot know whether it is meant to last.
func (m *Map) closeIdleConns(ctx context.Context) {
	for sleep.For(ctx, minIdleTime) {
		for _, c := range m.idleConns(time.Now()) {
			_ = c.CloseWithError(network.ConnGarbageCollected)
		}
	}
}

// idleConns returns the connections to close now.
func (m *Map) idleConns(now time.Time) (out []network.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var idle []*entry
	for _, e := range m.active {
		if !m.isOnDemand(e) || !e.connected || e.isDirect() && !e.path.dialed {
			continue
		}
		// Gossip protects the connections to its neighbours.
		if m.host.ConnManager().IsProtected(e.id, "") || slices.ContainsFunc(m.host.Network().ConnsToPeer(e.id), carriesRequest) {
			e.used = now
		} else {
			idle = append(idle, e)
		}
	}
	slices.SortFunc(idle, func(a, b *entry) int { return b.used.Compare(a.used) })
	for i, e := range idle {
		if unused := now.Sub(e.used) - idleRTTs*e.rtts.least(); unused >= idleTime || i >= maxIdle && unused >= minIdleTime {
			out = append(out, m.host.Network().ConnsToPeer(e.id)...)
		}
	}
	return slices.DeleteFunc(out, func(c network.Conn) bool { return c.Stat().Direction != network.DirOutbound })
}

// carriesRequest reports whether a connection has a stream that somebody waits for. Pings do not count,
// nor do the streams that gossipsub and kad-dht leave open.
func carriesRequest(c network.Conn) bool {
	return slices.ContainsFunc(c.GetStreams(), func(s network.Stream) bool {
		p := string(s.Protocol())
		return p != ping.ID && !strings.HasPrefix(p, "/meshsub/") && !strings.HasPrefix(p, "/meshd/kad/")
	})
}

// noteUse keeps the connection to a peer from being closed just before a request.
func (m *Map) noteUse(id peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.peers[id]; e != nil {
		e.used = time.Now()
	}
}
