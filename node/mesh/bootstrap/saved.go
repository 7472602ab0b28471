package bootstrap

import (
	"cmp"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

const (
	maxSaved      = 64 // the most current members that are saved, and also the most lost ones
	maxSavedAddrs = 4  // of one member
	keepLost      = 7 * 24 * time.Hour

	// The pause between two tries of a lost member grows with the time for which it has been away:
	// it is 18 s after an hour.
	pauseShare = 200
	minPause   = 3 * time.Second
	maxPause   = 5 * time.Minute
	// vitalPause is the longest pause between two tries of a seed, or of a member of a zone to
	// which this node has no connection. While this node is alone, it applies to all members.
	vitalPause = 15 * time.Second
)

// Saved is a member that this node has been connected to.
type Saved struct {
	ID    peer.ID
	Host  string
	Zone  string // "" in the file of an earlier release
	Seed  bool
	Addrs []multiaddr.Multiaddr // first the one at which this node has met it
	Seen  time.Time
	Lost  bool // it is no member now, or does not answer
	Left  bool // it has said goodbye since it was last connected
	// Expected means that the member should be in the mesh, unless it has left. It is false if the
	// member was replaced or written off, or comes from the file of a release that did not record
	// goodbyes.
	Expected   bool
	WrittenOff time.Time // when the operator gave it up; zero if not

	relay bool
	tried time.Time // when the last try began
	// foreign means that a node with another mesh key answers at its address. The address has
	// probably gone to a host of another mesh, whose operator should not be bothered.
	foreign bool
}

// savedMembers remembers members even after they have left the mesh, and decides when to try the
// lost ones. It may be used concurrently.
type savedMembers struct {
	mu    sync.Mutex
	byID  map[peer.ID]*Saved
	zones map[string]bool // with a connected member
}

func newSavedMembers(members []Saved) *savedMembers {
	s := &savedMembers{byID: make(map[peer.ID]*Saved)}
	for _, m := range members {
		m.Lost = true
		s.byID[m.ID] = &m
	}
	return s
}

// update takes the current and former members of the mesh.
func (s *savedMembers) update(members []topology.Member, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.byID {
		m.Lost = true
	}
	s.zones = make(map[string]bool)
	for _, m := range members {
		old := s.byID[m.ID]
		if m.Connected {
			s.zones[m.Zone] = true
		}
		switch {
		case m.OnDemand && !m.Gone && m.Failures == 0: // its own neighbours notice if it is lost
			delete(s.byID, m.ID)
		case m.Connected && m.Via == "":
			s.byID[m.ID] = &Saved{ID: m.ID, Host: m.Agent.Host, Zone: m.Zone, Seed: m.Seed, Addrs: addrsToSave(m, old), Seen: now, Expected: true, relay: m.Relay}
		case old == nil:
		case m.Gone:
			old.Left = old.Left || m.Left
			if m.Left && m.LastSeen.After(old.Seen) {
				old.Seen = m.LastSeen
			}
		case m.Connected || m.Failures == 0: // forwarded, not needed, or being dialed
			old.Lost, old.Left = false, old.Left && !m.Connected
		}
	}
	for _, m := range s.byID {
		if m.Lost && m.Expected && slices.ContainsFunc(members, m.isReplacedBy) {
			m.Expected = false
		}
	}
	s.trim(now)
}

// addrsToSave returns the addresses of a directly connected member. old is what was saved before,
// or nil. The first address stays the first while the member has it.
func addrsToSave(m topology.Member, old *Saved) []multiaddr.Multiaddr {
	addrs := slices.DeleteFunc(slices.Clone(m.Addrs), p2p.ViaMember.Equal)
	first, err := manet.FromNetAddr(net.TCPAddrFromAddrPort(netip.AddrPortFrom(m.From, p2p.PortFor(m.From, addrs))))
	if old != nil && old.Zone != "" && slices.ContainsFunc(addrs, old.Addrs[0].Equal) {
		first, err = old.Addrs[0], nil
	}
	if err == nil && !manet.IsIPLoopback(first) {
		addrs = slices.Insert(slices.DeleteFunc(addrs, first.Equal), 0, first)
	}
	return addrs[:min(len(addrs), maxSavedAddrs)]
}

// trim forgets members that have been away for too long, and those beyond maxSaved. A node that is
// alone forgets none because of their age, since it may be the one that was away. mu is held.
func (s *savedMembers) trim(now time.Time) {
	count := make(map[bool]int)
	for _, m := range s.sorted() {
		count[m.Lost]++
		if count[m.Lost] > maxSaved || len(m.Addrs) == 0 || m.Lost && len(s.zones) > 0 && now.Sub(m.Seen) > keepLost {
			delete(s.byID, m.ID)
		}
	}
}

// sorted returns the members, those most worth keeping first: seeds, then relays, because they
// keep their addresses longest. Of lost ones, those that went without a goodbye come first, and
// then those seen last. mu is held.
func (s *savedMembers) sorted() []*Saved {
	rank := func(m *Saved) int {
		r := 2
		switch {
		case m.Seed:
			return 0
		case m.Lost && !s.zones[m.Zone], !m.Lost && m.relay:
			r = 1
		}
		if m.Lost && (m.Left || !m.Expected) {
			r += 2
		}
		return r
	}
	var list []*Saved
	for _, m := range s.byID {
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b *Saved) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), b.Seen.Compare(a.Seen), cmp.Compare(a.ID, b.ID))
	})
	return list
}

func (s *savedMembers) list() (out []Saved) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.sorted() {
		out = append(out, *m)
	}
	return out
}

// due returns up to n lost members whose pause is over, the most overdue first, and notes that
// they are tried now.
func (s *savedMembers) due(n int, now time.Time) (out []Saved) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.DeleteFunc(s.sorted(), func(m *Saved) bool { return !m.Lost || s.overdue(m, now) < 1 })
	slices.SortStableFunc(list, func(a, b *Saved) int { return cmp.Compare(s.overdue(b, now), s.overdue(a, now)) })
	for _, m := range list[:min(len(list), n)] {
		m.tried = now.Add(-rand.N(time.Second)) // so that nodes do not keep in step
		out = append(out, *m)
	}
	return out
}

// overdue returns how many pauses have passed since a lost member was tried. mu is held.
func (s *savedMembers) overdue(m *Saved, now time.Time) float64 {
	pause := min(max(now.Sub(m.Seen)/pauseShare, minPause), maxPause)
	switch alone := len(s.zones) == 0; {
	case m.foreign && !alone:
		pause = maxPause
	case m.Seed || !s.zones[m.Zone]:
		pause = min(pause, vitalPause)
	}
	return float64(now.Sub(m.tried)) / float64(pause)
}

// tryAllSoon ends all pauses.
func (s *savedMembers) tryAllSoon() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.byID {
		m.tried = time.Time{}
	}
}

func (s *savedMembers) setForeign(id peer.ID, foreign bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.byID[id]; m != nil {
		m.foreign = foreign
	}
}

func (s *savedMembers) forget(id peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, id)
}
