package topology

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// Limits on former members, which are kept in memory only.
const (
	keepPast = 24 * time.Hour
	maxPast  = 1000
)

// Members returns the known members, ordered by id.
func (m *Map) Members() []Member {
	return slices.DeleteFunc(m.Hosts(), func(v Member) bool { return v.Gone })
}

// Hosts returns the known members, and the hosts that were members within the last day, ordered by
// id.
func (m *Map) Hosts() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	ids := make([]peer.ID, 0, len(m.peers)+len(m.past)) // a Member is too large to sort thousands
	for id, e := range m.peers {
		if e.known {
			ids = append(ids, id)
		}
	}
	for id, v := range m.past {
		if time.Since(v.LastSeen) < keepPast {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	out := make([]Member, len(ids))
	for i, id := range ids {
		if e := m.peers[id]; e != nil && e.known {
			out[i] = m.describe(e)
		} else {
			out[i] = m.past[id]
		}
	}
	return out
}

// ConnectedMembers returns the connected members, ordered by id.
func (m *Map) ConnectedMembers() (out []Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(m.active)) {
		if e := m.active[id]; e.known && e.connected {
			out = append(out, m.describe(e))
		}
	}
	return out
}

// Relays returns the members of the backbone that are up, and this node if it is one of them.
func (m *Map) Relays() (ids []peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, e := range m.peers {
		if e.isUp && e.member.Relay {
			ids = append(ids, id)
		}
	}
	if m.role.backbone {
		ids = append(ids, m.self)
	}
	return ids
}

// Member returns the member with an id. ok is false if there is none.
func (m *Map) Member(id peer.ID) (v Member, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.peers[id]; e != nil && e.known {
		return m.describe(e), true
	}
	return Member{}, false
}

// Name returns the name by which people know a host, or its peer id.
func (m *Map) Name(id peer.ID) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	host := m.past[id].Agent.Host
	if e := m.peers[id]; e != nil {
		host = cmp.Or(m.describe(e).Agent.Host, host)
	}
	return cmp.Or(host, id.String())
}

// Connected returns the number of connected members.
func (m *Map) Connected() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := 0
	for _, e := range m.active {
		if e.known && e.connected {
			n++
		}
	}
	return n
}

// Joining reports whether this node still has to connect to members that it has just learned of.
// Members whose dial has failed do not count.
func (m *Map) Joining() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	wanted := m.wanted()
	for _, e := range m.peers {
		if e.known && !e.connected && e.failures == 0 && wanted(e) {
			return true
		}
	}
	return false
}

// Coordinate returns this node's network coordinate.
func (m *Map) Coordinate() gossip.Coordinate {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.coords.own()
}

// describe returns the entry as a Member. mu is held.
func (m *Map) describe(e *entry) Member {
	if m.active[e.id] != nil {
		e.agent = cmp.Or(p2p.AgentOf(m.said, e.id), e.agent)
	}
	if e.connected {
		e.seen = time.Now()
	} else if e.member.Heard.After(e.seen) {
		e.seen = e.member.Heard
	}
	v := Member{
		Member: e.member, Connected: e.connected, OnDemand: m.isOnDemand(e), DataAddr: e.dataAddr(m.entrances), Agent: e.agent, LastSeen: e.seen,
		RTT: e.rtts.least(), Rounds: e.rtts.count, Measured: e.rtts.last, Distrust: e.strikes >= distrustAt,
		Unreachable: saysUnreachable(e.member), Via: e.path.via, From: e.path.remote, Silent: e.isSilent(), Failures: e.failures,
	}
	if v.RTT == 0 && e.known {
		v.Estimate, v.EstimateError = m.coords.estimate(e.member.Coord, e.strikes)
	}
	return v
}

// remember keeps what is known of a host that is no member now. If there are too many, it forgets
// the one that was last seen the longest time ago. mu is held.
func (m *Map) remember(v Member) {
	v.Gone, v.Connected, v.Silent, v.Via = true, false, false, ""
	m.past[v.ID] = v
	if len(m.past) <= maxPast {
		return
	}
	for _, o := range m.past {
		if o.LastSeen.Before(v.LastSeen) {
			v = o
		}
	}
	delete(m.past, v.ID)
}
