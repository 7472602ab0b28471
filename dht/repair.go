package dht

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// repairInterval is the time between two looks at the keepers in doubt. A keeper that is not
// connected gets as long to restart before it is dialed.
const repairInterval = 15 * time.Second

// doubts has the nodes that may lack records of this node: a connection to them has closed, as it
// does when they restart, or they have missed an update. Each round starts without any.
type doubts struct {
	mu    sync.Mutex // guards nodes
	nodes map[peer.ID]doubt
}

type doubt struct {
	since time.Time // zero once the node has been asked
	lost  bool      // it has not answered
	// dialedInVain is true if a dial has found that the node is down or lacks no records. The node
	// is not dialed again in this round. Otherwise a host at its limit of connections would close
	// and dial them without end.
	dialedInVain bool
}

func (s *doubts) add(id peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.nodes[id]; s.nodes != nil && n.since.IsZero() {
		n.since = time.Now()
		s.nodes[id] = n
	}
}

func (s *doubts) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = make(map[peer.ID]doubt)
}

// hasAny reports whether one of some nodes is in doubt.
func (s *doubts) hasAny(ids []peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(ids, func(id peer.ID) bool { return !s.nodes[id].since.IsZero() })
}

// takeDue returns the keepers to ask now, and forgets the nodes that are no keepers.
func (s *doubts) takeDue(m *keeperMap, connected func(peer.ID) bool) (due []keeper) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.nodes
	s.nodes = make(map[peer.ID]doubt)
	for _, k := range m.keepers {
		n, ok := all[k.id]
		if !ok {
			continue
		}
		if !n.since.IsZero() && (connected(k.id) || !n.dialedInVain && time.Since(n.since) >= repairInterval) {
			due, n.since = append(due, k), time.Time{}
		}
		s.nodes[k.id] = n
	}
	return due
}

// asked notes the result of a comparison with a keeper.
func (s *doubts) asked(id peer.ID, dialed, differs bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[id]
	n.lost, n.dialedInVain = err != nil, n.dialedInVain || dialed && !differs
	s.nodes[id] = n
}

func (s *doubts) isLost(id peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[id].lost
}

// repair gives the keepers in doubt their shares again if they lack them. It reports whether a
// record has lost a third of its keepers, and so needs new ones.
func (d *DHT) repair(ctx context.Context, m *keeperMap) (endangered bool) {
	due := d.doubts.takeDue(m, d.isConnected)
	if len(due) == 0 {
		return false
	}
	records := d.own.all()
	_, copies := d.table.current()
	shares := assign(records, m.keepers, copies)
	forEach(due, func(id peer.ID) error {
		if shares[id] != nil {
			dialed := !d.isConnected(id)
			differs, err := d.renew(ctx, id, positions(records, shares[id]))
			d.doubts.asked(id, dialed, differs, err)
		}
		return nil
	})
	maps.DeleteFunc(shares, func(id peer.ID, _ []span) bool { return !d.doubts.isLost(id) })
	return slices.ContainsFunc(d.countCopies(records, shares, nil), func(lost uint8) bool { return 3*int(lost) >= copies })
}
