package dht

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// repairInterval is the time between two checks of the suspect servers. A server that is not
// connected gets the same time to restart before it is dialed.
const repairInterval = 15 * time.Second

// suspects has the nodes that may have lost records of this node. A node is a suspect if it has
// missed an update, or if a connection to it has closed, as happens when it restarts. Each round
// starts without suspects.
type suspects struct {
	mu    sync.Mutex // guards nodes
	nodes map[peer.ID]suspect
}

type suspect struct {
	since time.Time // zero once the node has been asked
	lost  bool      // it has not answered
	// dialWasUseless is true if a dial has found that the node is down or has all its records. The
	// node is not dialed again in this round. Otherwise a host at its limit of connections would
	// close and redial the same connections endlessly.
	dialWasUseless bool
}

func (s *suspects) add(id peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.nodes[id]; s.nodes != nil && n.since.IsZero() {
		n.since = time.Now()
		s.nodes[id] = n
	}
}

func (s *suspects) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = make(map[peer.ID]suspect)
}

// hasAny reports whether any of the given nodes is a suspect.
func (s *suspects) hasAny(ids []peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(ids, func(id peer.ID) bool { return !s.nodes[id].since.IsZero() })
}

// takeDue returns the suspect servers to ask now. It forgets suspects that are not servers of this
// node's records.
func (s *suspects) takeDue(m *serverMap, connected func(peer.ID) bool) (due []server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.nodes
	s.nodes = make(map[peer.ID]suspect)
	for _, k := range m.servers {
		n, ok := all[k.id]
		if !ok {
			continue
		}
		if !n.since.IsZero() && (connected(k.id) || !n.dialWasUseless && time.Since(n.since) >= repairInterval) {
			due, n.since = append(due, k), time.Time{}
		}
		s.nodes[k.id] = n
	}
	return due
}

// asked notes the result of a comparison with a server.
func (s *suspects) asked(id peer.ID, dialed, differs bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[id]
	n.lost, n.dialWasUseless = err != nil, n.dialWasUseless || dialed && !differs
	s.nodes[id] = n
}

func (s *suspects) isLost(id peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[id].lost
}

// repair gives the suspect servers their shares again if they lack them. It reports whether a
// record has lost a third of its servers, and so needs new ones.
func (d *DHT) repair(ctx context.Context, m *serverMap) (endangered bool) {
	due := d.suspects.takeDue(m, d.isConnected)
	if len(due) == 0 {
		return false
	}
	records := d.own.all()
	_, copies := d.table.current()
	shares := assign(records, m.servers, copies)
	forEach(due, func(id peer.ID) error {
		if shares[id] != nil {
			dialed := !d.isConnected(id)
			differs, err := d.renew(ctx, id, positions(records, shares[id]))
			d.suspects.asked(id, dialed, differs, err)
		}
		return nil
	})
	maps.DeleteFunc(shares, func(id peer.ID, _ []span) bool { return !d.suspects.isLost(id) })
	return slices.ContainsFunc(d.countCopies(records, shares, nil), func(lost uint8) bool { return 3*int(lost) >= copies })
}
