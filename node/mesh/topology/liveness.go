package topology

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	// checkInterval is how long an answered ping counts as a sign of life.
	checkInterval = 10 * time.Second
	// deadAfter is the number of unanswered rounds of pings in a row that ends a connection. One
	// round is not enough, because this node itself may have been stalled.
	deadAfter = 2
	// silentAfter is how long a ping may be unanswered before Member.Silent says so.
	silentAfter = 1500 * time.Millisecond
	checkPoll   = 20 * time.Millisecond
)

// Unanswered is called when a peer has not answered a message. It pings the peer, unless the peer
// has answered a ping lately. If the pings get no answer either, the node closes the connection
// and dials again.
func (m *Map) Unanswered(id peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.peers[id]; e != nil && e.connected && time.Since(e.rtts.last) >= checkInterval {
		e.nextPing = time.Now()
		m.wake()
	}
}

// checkWatchedRelays pings the relays that this node watches. An idle connection takes half a minute to
// show that its host has lost power, and until then all pulls of a large mesh would wait for that
// relay. mu is held.
func (m *Map) checkWatchedRelays() {
	for _, id := range m.role.watched {
		if e := m.peers[id]; e != nil && e.connected && e.member.Relay {
			e.nextPing = time.Now()
			m.wake()
		}
	}
}

// CheckAll pings all connected members, and waits until each has answered, is disconnected, or
// counts as silent.
func (m *Map) CheckAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*silentAfter)
	defer cancel()
	began := time.Now()
	var open []*entry
	m.mu.Lock()
	for _, e := range m.peers {
		if e.known && e.connected && began.Sub(e.rtts.last) > silentAfter {
			e.nextPing, open = began, append(open, e)
		}
	}
	m.mu.Unlock()
	m.wake()
	for len(open) > 0 && sleep.For(ctx, checkPoll) {
		m.mu.Lock()
		open = slices.DeleteFunc(open, func(e *entry) bool { return !e.connected || e.isSilent() || e.rtts.last.After(began) })
		m.mu.Unlock()
	}
}

// isSilent reports whether a connected peer leaves pings unanswered.
func (e *entry) isSilent() bool {
	return e.connected && (e.missed > 0 || !e.pingedAt.IsZero() && time.Since(e.pingedAt) >= silentAfter)
}

// IsDown reports whether a dial to a peer is likely to hang: the node has lost a connection that
// it needs, the last dial has failed, or the peer is reported as missing. The Map itself goes on
// dialing.
func (m *Map) IsDown(id peer.ID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.peers[id]
	switch {
	case e != nil && e.connected:
		return false
	case e != nil && e.known:
		return e.missing || e.protected && (e.failures > 0 || e.wasConnected)
	}
	return m.past[id].Failures > 0 && time.Since(m.past[id].LastSeen) < time.Hour
}
