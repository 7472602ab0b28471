package gossip

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// knowing returns a Gossip in zone z0 that does not run. The first member of each zone is a seed.
func knowing(members, zones int) *Gossip {
	g := &Gossip{cfg: Config{Zone: "z0"}.withDefaults(), table: table{self: testID(0), members: make(map[peer.ID]*member)}}
	for i := range members {
		m := Member{ID: testID(i + 1), Zone: fmt.Sprint("z", i%zones), Seed: i < zones}
		g.table.apply(presence{Member: m, Seq: 1}, false, time.Now(), 0)
	}
	return g
}

func TestRosterOfALargeMeshHasAllSeeds(t *testing.T) {
	for _, zones := range []int{1, 3, 40} {
		g, seeds := knowing(5000, zones), 0
		roster := g.roster("")
		for _, e := range roster {
			if e.Seed {
				seeds++
			}
			if e.Zone != "z0" && !g.table.isContact(e.ID, g.cfg.Sizes.Contacts) {
				t.Errorf("%d zones: a member of %s is no contact", zones, e.Zone)
			}
		}
		if len(roster) != g.cfg.Sizes.Roster || seeds != zones {
			t.Errorf("%d zones: %d members with %d seeds", zones, len(roster), seeds)
		}
	}
}

func TestFewNodesWatchEachMember(t *testing.T) {
	const members, relays = 300, 4
	tab, watchers := knowing(members, 1).table, make(map[peer.ID]int)
	for tab.self = range tab.members {
		_, watched := tab.isRelay("z0", relays, time.Time{})
		for _, id := range watched {
			if watchers[id]++; watchers[id] > 2*relays {
				t.Fatalf("%d nodes watch one member", watchers[id])
			}
		}
	}
	if len(watchers) != members-1 {
		t.Errorf("%d members are watched, want all but the last", len(watchers))
	}
}

// BenchmarkRoster measures how long a hello holds the lock.
func BenchmarkRoster(b *testing.B) {
	for _, zones := range []int{1, 3} {
		for _, members := range []int{300, 1000, 5000} {
			b.Run(fmt.Sprintf("zones=%d/members=%d", zones, members), func(b *testing.B) {
				g := knowing(members, zones)
				for b.Loop() {
					g.roster("")
				}
			})
		}
	}
}
