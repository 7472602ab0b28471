package topology

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/meshd-project/meshd/internal/sleep"
)

// In a large mesh a node closes a connection that it has dialed for requests after idleTime
// without a request. If there are more than maxIdle such connections, the oldest are closed after
// minIdleTime.
const (
	idleTime    = 3 * time.Second
	minIdleTime = 500 * time.Millisecond
	maxIdle     = 32
)

// closeIdleConns closes idle connections until ctx is done. Only the node that has dialed a connection
// closes it, because the other one cannot know whether it is meant to last.
func (m *Map) closeIdleConns(ctx context.Context) {
	for sleep.For(ctx, minIdleTime) {
		var closing sync.WaitGroup // all at once, before new requests come
		for _, c := range m.idleConns(time.Now()) {
			closing.Go(func() { _ = c.CloseWithError(network.ConnGarbageCollected) })
		}
		closing.Wait()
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
		if e.awaited > 0 || m.host.ConnManager().IsProtected(e.id, "") || slices.ContainsFunc(m.host.Network().ConnsToPeer(e.id), carriesRequest) {
			e.used = now
		} else {
			idle = append(idle, e)
		}
	}
	slices.SortFunc(idle, func(a, b *entry) int { return b.used.Compare(a.used) })
	for i, e := range idle {
		if unused := now.Sub(e.used); unused >= idleTime || i >= maxIdle && unused >= minIdleTime {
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

// WatchRequests wraps a stream that this node leaves open between its requests. The connection is in use
// while the node waits for a response on it.
func (m *Map) WatchRequests(s network.Stream) network.Stream { return requestStream{s, m} }

type requestStream struct {
	network.Stream
	members *Map
}

func (s requestStream) Read(p []byte) (int, error) {
	m := s.members
	m.mu.Lock()
	e := cmp.Or(m.peers[s.Conn().RemotePeer()], new(entry))
	e.awaited++
	m.mu.Unlock()
	n, err := s.Stream.Read(p)
	m.mu.Lock()
	e.awaited, e.used = e.awaited-1, time.Now()
	m.mu.Unlock()
	return n, err
}
