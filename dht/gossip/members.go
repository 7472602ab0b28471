package gossip

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

const maxMembers = 20000 // new members beyond this number are ignored

// Member is a node of the mesh, as it last described itself.
type Member struct {
	ID       peer.ID
	Zone     string
	Inferred bool // the zone was measured instead of configured, or is still unknown
	Seed     bool
	Relay    bool           // is on the backbone
	Addrs    []ma.Multiaddr // without /p2p
	DataHost string         // IP of the data port, "" = the address that the peer is reached at
	DataPort uint16
	Coord    *Coordinate // as reported by the node, nil = none; must not be changed
	Direct   bool        // described by the node itself over a connection that is still open
	Heard    time.Time   // when it last said that it is a member
	Reported time.Time   // when a watcher reported it as missing; zero if none has since it last spoke
}

// member is an entry of the table.
type member struct {
	presence
	rank         uint64    // rendezvous rank within its zone
	greeted      time.Time // by greetLastingPeers
	missingSince time.Time // since when this watched member is not connected
	unrefuted    bool      // the topic has had a report about it, and no presence since

	// helloSeq is the sequence number of the member's last hello, which came at helloAt. Together
	// they give the time on the member's clock.
	helloSeq uint64
	helloAt  time.Time
}

// table holds the known members without this node. It is not safe for concurrent use.
type table struct {
	self    peer.ID
	members map[peer.ID]*member
}

// outcome is what a presence changed in the table.
type outcome uint8

const (
	ignored   outcome = iota // nothing
	updated                  // the member, or only when it was last heard of
	departed                 // the member left
	dropped                  // the member was removed without a goodbye
	departing                // a connected member said that it leaves; it stays until its connection closes
)

// apply updates the table with a presence. direct means that the member itself sent it over its
// connection, and not another node on its behalf. age is how long ago the member sent it.
func (t *table) apply(p presence, direct bool, now time.Time, age time.Duration) outcome {
	if p.ID == t.self {
		return ignored
	}
	m := t.members[p.ID]
	if p.Leaving {
		if m == nil || !isNewer(p.Seq, m.Seq, now) {
			return ignored
		}
		if m.Direct && !direct {
			m.Seq, m.Leaving = p.Seq, true
			return departing
		}
		delete(t.members, p.ID)
		return departed
	}
	if m == nil {
		if len(t.members) >= maxMembers {
			return ignored
		}
		p.Direct, p.Heard = direct, now.Add(-age)
		t.members[p.ID] = &member{presence: p, rank: rank(p.Zone, p.ID)}
		return updated
	}
	if !isNewer(p.Seq, m.Seq, now) && !(direct && !m.Direct) {
		return ignored
	}
	if m.Direct && !direct {
		// Other nodes cannot change a connected member's own description, except for the fields
		// that change over time: its coordinate and whether it is a relay.
		seq, every, relay, coord := p.Seq, p.Every, p.Relay, p.Coord
		p = m.presence
		p.Seq, p.Every, p.Relay, p.Coord, p.Leaving = seq, every, relay, coord, false
	}
	p.Direct, p.Heard = m.Direct || direct, now.Add(-age)
	p.Reported = time.Time{}
	m.presence, m.rank = p, rank(p.Zone, p.ID)
	return updated
}

// clockSlack is how far a member's clock may be ahead of ours before we distrust its sequence
// numbers.
const clockSlack = time.Hour

// isNewer reports whether a message with sequence number seq is newer than the last one known,
// which has the number known. If known is far in the future and seq is not, seq counts as newer:
// otherwise one forged presence could silence a member forever.
func isNewer(seq, known uint64, now time.Time) bool {
	bound := uint64(now.Add(clockSlack).UnixMilli())
	if seq <= bound && known > bound {
		return true
	}
	return seq > known
}

// makeRoom makes room in a full table: it removes the unconnected member that was silent for
// longest, and returns it.
func (t *table) makeRoom() (gone peer.ID, removed bool) {
	if len(t.members) < maxMembers {
		return "", false
	}
	var oldest *member
	for _, m := range t.members {
		if !m.Direct && (oldest == nil || m.Heard.Before(oldest.Heard)) {
			oldest = m
		}
	}
	if oldest == nil {
		return "", false
	}
	delete(t.members, oldest.ID)
	return oldest.ID, true
}

// sameAddrs reports whether two lists have the same addresses, in any order.
func sameAddrs(a, b []ma.Multiaddr) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(x ma.Multiaddr) bool { return !slices.ContainsFunc(b, x.Equal) })
}

const (
	// missedPresences is how many of its presence intervals a member may be silent before it is
	// forgotten.
	missedPresences = 3.5
	// lostPresences is the same for a member whose connection has just broken: it is probably dead.
	lostPresences = 1.5
)

// timeout returns how long the member may be silent after this presence before it is forgotten.
func (p presence) timeout() time.Duration { return time.Duration(missedPresences * float64(p.Every)) }

// expireAfter makes the table forget the member after this many of its presence intervals, unless
// it is heard from or connected again.
func (m *member) expireAfter(intervals float64, now time.Time) {
	m.Heard = now.Add(time.Duration(intervals*float64(m.Every)) - m.timeout())
}

// expire removes and returns the members that were silent for too long and are not connected.
func (t *table) expire(now time.Time, connected func(peer.ID) bool) []peer.ID {
	var gone []peer.ID
	for id, m := range t.members {
		if now.Sub(m.Heard) > m.timeout() && !connected(id) {
			delete(t.members, id)
			gone = append(gone, id)
		}
	}
	return gone
}
