package preheat

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// knowOnlyNearest restarts a node so that only a census finds its last member. It counts censuses.
func (s *testNode) knowOnlyNearest(t *testing.T, incomplete ...string) (censuses *int) {
	s.stop()
	all, censuses := s.others(), new(int)
	s.others = func() []Member { return all[:len(all)-1] }
	s.census = func(context.Context) ([]Member, []string) { *censuses++; return all, incomplete }
	s.start(t)
	return censuses
}

func TestJobReachesUnknownNodesOrNamesTheirZone(t *testing.T) {
	for scope, want := range map[Scope]string{ScopeAll: "4 [east]", "zone=west": "2 []", "zone=east": "2 [east]", ScopeSeeds: "2 []"} {
		synctest.Test(t, func(t *testing.T) {
			r := newOrigin(t)
			r.pushImage("app", "1", "one")
			n := startNodes(t, r, twoZones...)[0]
			n.knowOnlyNearest(t, "east")
			j := n.await(t, n.create(t, Request{Image: image(t, "app:1"), Scope: scope}).ID)
			if got := fmt.Sprint(len(j.Nodes), j.IncompleteZones); j.State != Succeeded || got != want {
				t.Errorf("%s: %s on %s, want %s", scope, j.State, got, want)
			}
		})
	}
}

func TestJobOfAnUnknownNodeIsFoundByOneCensus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		ns := startNodes(t, r, twoZones...)
		censuses := ns[0].knowOnlyNearest(t)
		if j := ns[0].await(t, ns[3].create(t, Request{Image: image(t, "app:1")}).ID); j.State != Succeeded || *censuses != 1 {
			t.Errorf("%s after %d censuses", j.State, *censuses)
		}
	})
}

func TestOrdersGoToFewNodesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l peerLimit
		for i := range 2 * maxPeers {
			if ok, _ := l.try(peer.ID(fmt.Sprint(i % maxPeers))); !ok {
				t.Fatalf("order %d waits", i)
			}
		}
		start := time.Now()
		time.AfterFunc(time.Second, func() { l.release("0") })
		time.AfterFunc(time.Minute, func() { l.release("0") })
		if err := l.wait(t.Context(), "another"); err != nil || time.Since(start) != time.Minute {
			t.Errorf("waited for %v: %v", time.Since(start), err)
		}
	})
}
