package node

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// patience is the longest time for which clients wait in all because the node has just started.
// They wait for its parts to be made, and for it to find the mesh.
const patience = time.Second

const (
	searchTimeout  = 3 * time.Second        // since the start, if no member is found
	membersMinWait = 300 * time.Millisecond // since the first connection, to learn of others
	membersMaxWait = time.Second            // since the first connection, if others do not answer
	searchPoll     = 20 * time.Millisecond
)

// meshSearch is a starting node's search for the mesh. Clients wait for it, because the node would
// otherwise read blobs from the registry that other members have.
type meshSearch struct {
	done chan struct{} // closed when the node has found the mesh, or has looked for it long enough
	once sync.Once
	over chan struct{} // closed when clients have waited long enough
}

func newMeshSearch() *meshSearch {
	return &meshSearch{done: make(chan struct{}), over: make(chan struct{})}
}

// wait makes a client wait for the search. All clients together wait no longer than patience, because
// the registry would have answered them at once.
func (s *meshSearch) wait(ctx context.Context) error {
	s.once.Do(func() { time.AfterFunc(patience, func() { close(s.over) }) })
	select {
	case <-s.done:
	case <-s.over:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// run waits until the node has found the mesh, or has looked for it long enough. A node that does not
// know its zone restarts in a zone close by if there is one.
func (s *meshSearch) run(ctx context.Context, m *mesh, r *restarter) error {
	defer close(s.done)
	if !m.canFindMembers() {
		return nil
	}
	if r.zoneKnown() {
		waitForMembers(ctx, func() []topology.Member { return m.withOutdated(m.topology.Members()) })
		return nil
	}
	waitForMembers(ctx, func() []topology.Member { return m.withOutdated(onlyMeasured(m.topology.Members())) })
	if ctx.Err() != nil {
		return nil
	}
	if name := m.topology.InferZone(); name != "" {
		r.changeZone(name)
		r.restartSoon()
	}
	return nil
}

// canFindMembers reports whether the node has a mesh key, and either a --bootstrap or members that it
// knows from an earlier run.
func (m *mesh) canFindMembers() bool {
	if m.cfg.P2P.MeshKey == "" {
		return false
	}
	_, err := os.Stat(inDataDir(m.cfg, config.PeersFile))
	return len(m.cfg.P2P.Bootstrap) > 0 || err == nil
}

// waitForMembers returns when the node is connected to all members that it knows, or has waited
// for as long as the constants above allow. A node that did not wait would read blobs from the
// origin although members have them or are about to fetch them.
func waitForMembers(ctx context.Context, members func() []topology.Member) {
	start := time.Now()
	var first time.Time // when the first member was connected
	for {
		all, some := true, false
		for _, m := range members() {
			all, some = all && m.Connected, some || m.Connected
		}
		now := time.Now()
		if some && first.IsZero() {
			first = now
		}
		switch {
		case first.IsZero():
			if now.Sub(start) >= searchTimeout {
				return
			}
		case all && now.Sub(first) >= membersMinWait, now.Sub(first) >= membersMaxWait:
			return
		}
		if !sleep.For(ctx, searchPoll) {
			return
		}
	}
}

// onlyMeasured marks members without a measured round-trip time as not connected, because the node
// cannot tell yet whether their zone is close.
func onlyMeasured(members []topology.Member) []topology.Member {
	for i := range members {
		members[i].Connected = members[i].Connected && members[i].RTT > 0
	}
	return members
}
