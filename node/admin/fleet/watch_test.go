package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/outdated"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// oneAbsent is a Memory of one member.
type oneAbsent struct{ bootstrap.Saved }

func (m *oneAbsent) Absent() []bootstrap.Saved        { return []bootstrap.Saved{m.Saved} }
func (m *oneAbsent) NoteGoodbye(peer.ID)              { m.Left = true }
func (m *oneAbsent) WriteOff(_ peer.ID, at time.Time) { m.Expected, m.WrittenOff = false, at }

func newWatch(h host.Host, absent bootstrap.Saved, hosts ...topology.Member) *Watch {
	return &Watch{
		Host: h, Zone: "east", Memory: &oneAbsent{absent}, Admits: func(id peer.ID) bool { return id != "revoked" },
		Outdated: func() []outdated.Peer { return nil },
		Hosts:    func() []topology.Member { return append([]topology.Member(nil), hosts...) },
	}
}

func TestOutdatedHostsAreListedOnceAndNotAsLost(t *testing.T) {
	w := newWatch(nil, bootstrap.Saved{ID: "near", Expected: true, Seen: time.Now(), Zone: "west", Seed: true})
	w.Outdated = func() []outdated.Peer {
		return []outdated.Peer{{ID: "near", Agent: p2p.Agent{Host: "a", Version: "v1"}}}
	}
	if lost := w.Lost(); len(lost) > 0 {
		t.Errorf("lost: %+v", lost)
	}
	var other Answer
	w.Answer(Question{Lost: true}, &other)
	other.Outdated = append(other.Outdated, Outdated{PeerID: "far", Host: "b"}, Outdated{PeerID: "upgraded meanwhile"})
	var got []string
	for _, h := range w.AddLost(t.Context(), []Host{{PeerID: "upgraded meanwhile", Answer: other}})[1:] {
		got = append(got, fmt.Sprint(h.Host, h.Version, h.Zone, h.Seed, h.Lost, strings.Contains(h.Silent, "another protocol")))
	}
	if want := []string{"av1westtrue false true", "bfalse false true"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWhichHostsAreMissed(t *testing.T) {
	now := time.Now()
	seedIn := func(zone string) []topology.Member {
		return []topology.Member{{Member: gossip.Member{Zone: zone, Seed: true}}}
	}
	stopped := func(zone string) bootstrap.Saved {
		return bootstrap.Saved{Expected: true, Seen: now, Left: true, Seed: true, Zone: zone}
	}
	for _, row := range []struct {
		name    string
		absent  bootstrap.Saved
		members []topology.Member
		missed  bool
	}{
		{"no goodbye", bootstrap.Saved{Expected: true, Seen: now}, nil, true},
		{"goodbye", bootstrap.Saved{Expected: true, Seen: now, Left: true}, nil, false},
		{"long ago", bootstrap.Saved{Expected: true, Seen: now.Add(-missFor)}, nil, false},
		{"not expected", bootstrap.Saved{Seen: now}, nil, false},
		{"revoked", bootstrap.Saved{ID: "revoked", Expected: true, Seen: now}, nil, false},
		{"the only seed has stopped", stopped("west"), nil, true},
		{"the seed of a zone has stopped", stopped("east"), seedIn("west"), true},
		{"one of two seeds has stopped", stopped("east"), seedIn("east"), false},
		{"a zone has stopped with its seed", stopped("west"), seedIn("east"), false},
	} {
		if got := newWatch(nil, row.absent, row.members...).Lost(); len(got) > 0 != row.missed {
			t.Errorf("%s: got %+v", row.name, got)
		}
	}
}

// A node last saw a host an hour ago. Only what a witness has learned since then explains that.
func TestWitnessExplainsAnAbsence(t *testing.T) {
	id, seen := test.RandPeerIDFatal(t), time.Now().Add(-time.Hour)
	before, after := seen.Add(-30*time.Minute), seen.Add(30*time.Minute)
	heard := func(at time.Time) []topology.Member {
		return []topology.Member{{Member: gossip.Member{ID: id, Heard: at}}}
	}
	for _, row := range []struct {
		name   string
		absent bootstrap.Saved
		hosts  []topology.Member
		lost   bool
	}{
		{name: "it misses the host too", absent: bootstrap.Saved{ID: id, Expected: true, Seen: after}, lost: true},
		{name: "goodbye", absent: bootstrap.Saved{ID: id, Left: true, Seen: after}},
		{name: "goodbye of a host that it never met", hosts: []topology.Member{{Member: gossip.Member{ID: id}, Gone: true, Left: true, LastSeen: after}}},
		{name: "an earlier goodbye", absent: bootstrap.Saved{ID: id, Left: true, Seen: before}, lost: true},
		{name: "forgotten", absent: bootstrap.Saved{ID: id, WrittenOff: after}},
		{name: "forgotten before it was back", absent: bootstrap.Saved{ID: id, WrittenOff: before}, lost: true},
		{name: "a member there", hosts: heard(after)},
		{name: "it has not noticed the loss yet", hosts: heard(before), lost: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			net, err := mocknet.FullMeshConnected(2)
			if err != nil {
				t.Fatal(err)
			}
			defer net.Close()
			h := net.Hosts()
			witness := newWatch(h[1], row.absent, row.hosts...)
			defer Serve(h[1], func(_ context.Context, q Question) (a Answer) {
				witness.Answer(q, &a)
				return a
			})()
			w := newWatch(h[0], bootstrap.Saved{ID: id, Expected: true, Seen: seen}, topology.Member{Member: gossip.Member{ID: h[1].ID()}, Connected: true})
			if listed, later := w.AddLost(t.Context(), nil), w.Lost(); len(listed) > 0 != row.lost || len(later) > 0 != row.lost {
				t.Errorf("listed %+v, afterwards missed %+v", listed, later)
			}
		})
	}
}
