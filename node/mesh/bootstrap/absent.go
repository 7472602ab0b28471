package bootstrap

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

// Absent returns the saved members that are not in the mesh now, whether or not they have said
// goodbye.
func (b *Bootstrapper) Absent() []Saved {
	members := b.cfg.Members()
	b.saved.update(members, time.Now())
	there := make(map[peer.ID]bool)
	for _, m := range members {
		there[m.ID] = !m.Gone
	}
	return slices.DeleteFunc(b.saved.list(), func(m Saved) bool { return there[m.ID] })
}

// NoteGoodbye notes that a lost member has said goodbye to others.
func (b *Bootstrapper) NoteGoodbye(id peer.ID) {
	b.saved.changeLost(id, func(m *Saved) { m.Left = true })
}

// WriteOff records that the operator has given up on a lost member at the time at. The node still
// tries to reach that member, and expects it again once it has been back.
func (b *Bootstrapper) WriteOff(id peer.ID, at time.Time) {
	b.saved.changeLost(id, func(m *Saved) { m.Expected, m.WrittenOff = false, at })
}

// IsWrittenOff reports whether WriteOff was called for a member since it was last connected.
func (b *Bootstrapper) IsWrittenOff(id peer.ID) (is bool) {
	b.saved.changeLost(id, func(m *Saved) { is = !m.WrittenOff.IsZero() })
	return is
}

// changeLost calls change with a saved member, if that is lost.
func (s *savedMembers) changeLost(id peer.ID, change func(*Saved)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.byID[id]; m != nil && m.Lost {
		change(m)
	}
}

// isReplacedBy reports whether other is the same host with a new identity, as after a new
// installation. The address alone does not prove that, because private networks use the same
// addresses.
func (m *Saved) isReplacedBy(other topology.Member) bool {
	return other.Connected && other.ID != m.ID && (other.Zone == m.Zone || other.Agent.Host == m.Host) &&
		len(m.Addrs) > 0 && slices.ContainsFunc(other.Addrs, m.Addrs[0].Equal)
}
