package gossip

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/meshsize"
)

// largeMesh starts nodes that take the paths of a large mesh, and connects each to all others. It
// returns each zone's nodes by rank, so the first two are its relays. Regular presences are so rare
// that they refute no report.
func largeMesh(t *testing.T, sizes map[string]int) (zones map[string][]*meshNode, quit func()) {
	lowered := meshsize.Lowered()
	lowered.Large = 5
	var configs []Config
	for _, zone := range []string{"a", "b"} {
		for range sizes[zone] {
			configs = append(configs, Config{Zone: zone, Relays: 2, Interval: time.Hour, Sizes: lowered})
		}
	}
	nodes, quit := mesh(t, configs...)
	zones = make(map[string][]*meshNode)
	for i, n := range nodes {
		for _, other := range nodes[:i] {
			n.connect(t, other)
		}
		zones[n.cfg.Zone] = append(zones[n.cfg.Zone], n)
	}
	for zone, list := range zones {
		slices.SortFunc(list, func(a, b *meshNode) int {
			return byRank(&member{rank: rank(zone, a.self)}, &member{rank: rank(zone, b.self)})
		})
	}
	time.Sleep(45 * time.Second)
	return zones, quit
}

// countReported returns how many of the nodes take a member for reported.
func countReported(nodes []*meshNode, id peer.ID) (count int) {
	for _, n := range nodes {
		if slices.ContainsFunc(n.Members(), func(m Member) bool { return m.ID == id && !m.Reported.IsZero() }) {
			count++
		}
	}
	return count
}

func cutLinks(from *meshNode, to ...*meshNode) {
	for _, n := range to {
		_ = from.host.Network().ClosePeer(n.self)
	}
}

// reportTime is the longest time from the end of a connection until a small zone has the report.
const reportTime = 2*housekeeping + 2*time.Second

func TestDeadRelayIsReportedToAllZones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zones, quit := largeMesh(t, map[string]int{"a": 7, "b": 4})
		defer quit()
		dead, others := zones["a"][0], slices.Concat(zones["a"][1:], zones["b"])
		dead.close()
		time.Sleep(reportTime)
		if got := countReported(others, dead.self); got != len(others) {
			t.Errorf("%d of %d nodes have the report", got, len(others))
		}
		for _, n := range others {
			if slices.ContainsFunc(n.roster(""), func(e rosterEntry) bool { return e.ID == dead.self }) {
				t.Error("a roster passes the dead relay on")
			}
			if got := countReported(others, n.self); got > 0 || n.Stats().Rejected > 0 {
				t.Errorf("%d nodes take a living one for reported; it has rejected %d messages", got, n.Stats().Rejected)
			}
		}
	})
}

// delivered returns how many messages a node accepts within some time.
func delivered(n *meshNode, within time.Duration) int64 {
	before := n.Stats().Delivered
	time.Sleep(within)
	return n.Stats().Delivered - before
}

func TestWatcherWithABadLinkReportsOnceAndIsRefuted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zones, quit := largeMesh(t, map[string]int{"a": 8})
		defer quit()
		all := zones["a"]
		healthy, watcher := all[4], all[5]
		cutLinks(watcher, healthy)
		if got := delivered(all[7], time.Minute); got != 2 {
			t.Errorf("%d messages, want a report and a presence", got)
		}
		if got := countReported(all, healthy.self); got > 0 {
			t.Errorf("%d nodes take it for reported", got)
		}
	})
}

func TestLiesAreRefutedWithinTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zones, quit := largeMesh(t, map[string]int{"a": 6})
		defer quit()
		all := zones["a"]
		victim, liar, bystander := all[5], all[0], all[1] // nobody watches the last in rank
		cutLinks(bystander, victim)
		for name, lie := range map[string]func() presence{
			"a report":               func() presence { return victim.presence().asReport(victim.presence().Seq) },
			"a report of the future": func() presence { return victim.presence().asReport(victim.presence().Seq + 1e6) },
			"a goodbye": func() presence {
				p := victim.presence()
				p.Leaving = true
				return p
			},
		} {
			isIn := func() bool { return bystander.InZone(victim.self) && countReported(all, victim.self) == 0 }
			if err := liar.zone.Publish(t.Context(), lie().encode()); err != nil {
				t.Fatal(err)
			}
			if time.Sleep(500 * time.Millisecond); isIn() {
				t.Errorf("%s has not arrived", name)
			}
			if time.Sleep(1500 * time.Millisecond); !isIn() {
				t.Errorf("%s is not refuted", name)
			}
		}
	})
}

func TestMemberThatWasCutOffRefutesWhenItIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zones, quit := largeMesh(t, map[string]int{"a": 8})
		defer quit()
		all := zones["a"]
		away, watcher := all[5], all[6]
		others := slices.Delete(slices.Clone(all), 5, 6)
		cutLinks(away, others...)
		time.Sleep(reportTime + 5*time.Second)
		if got := countReported(others, away.self); got != len(others) {
			t.Fatalf("%d of %d nodes have the report", got, len(others))
		}
		watcher.connect(t, away)
		time.Sleep(reportTime + 2*time.Second)
		if got := countReported(others, away.self); got > 0 {
			t.Errorf("%d nodes still take it for reported", got)
		}
	})
}

func TestRosterDoesNotRefuteAReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, quit := mesh(t, Config{Zone: "a"})
		defer quit()
		n := nodes[0]
		dead := presence{Member: Member{ID: testID(1), Zone: "a"}, Seq: 10, Every: time.Hour}
		n.handlePresence(dead, nil, false)
		n.handlePresence(dead.asReport(30), nil, false)
		dead.Seq = 20
		peer := presence{Member: Member{ID: testID(2), Zone: "a"}, Seq: 1, Every: time.Hour}
		n.applyHello(hello{self: peer, roster: []rosterEntry{{presence: dead}}})
		if countReported(nodes, dead.ID) != 1 {
			t.Error("the report is forgotten")
		}
	})
}

// Each member of a zone of 5,000 is reported by the first of its living watchers that is due.
func TestReportsAreSpreadWhenManyMembersDie(t *testing.T) {
	const members, watchers = 5000, 8
	for _, share := range []float64{0.3, 0.5} {
		t.Run(fmt.Sprint(share), func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			dead := make([]bool, members) // by rank
			for i := range dead {
				dead[i] = random.Float64() < share
			}
			lost := time.Unix(1000, 0)
			seen := watch{since: lost, refutes: true}
			m := &member{helloAt: lost.Add(-time.Minute)}
			perRound := make(map[time.Time]int)
			for i := range members - watchers {
				next := slices.Index(dead[i+1:i+1+watchers], false)
				if !dead[i] || next < 0 {
					continue
				}
				now := lost
				for seen.duty(m, i+1+next, now) != reportMember {
					now = now.Add(housekeeping)
				}
				perRound[now]++
			}
			for at, reports := range perRound {
				if perSecond := reports / int(housekeeping.Seconds()); perSecond > 20 || at.Sub(lost) > 5*time.Minute {
					t.Errorf("%d reports a second after %v", perSecond, at.Sub(lost))
				}
			}
		})
	}
}

func TestNeighbourCannotCrowdOutPresencesWithReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := neighbourLimits{peers: make(map[peer.ID]*peerLimits)}
		neighbour := limits.of(testID(1))
		passes := func(p presence) bool {
			left := neighbour.allowance()
			fits := left.take(p)
			if fits {
				neighbour.charge(p)
			}
			return fits
		}
		healthy := presence{Every: time.Minute}
		for range 10000 {
			time.Sleep(time.Millisecond)
			if passes(healthy.asReport(1)) && !passes(healthy) {
				t.Fatal("a report has passed, and its refutation has not")
			}
		}
	})
}
