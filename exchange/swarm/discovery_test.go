package swarm

import (
	"fmt"
	"slices"
	"testing"
)

// In a large mesh, the host that has the lease on a cold manifest reads it as soon as the DHT has
// responded. No time passes in this test.
func TestColdManifestWaitsForNoTimer(t *testing.T) {
	first := Units{First: 0, Count: 1}
	for name, verdict := range map[string]Verdict{
		"granted": {Granted: []Units{first}},
		"denied":  {Denied: []Denial{{Units: first, Holder: "host0"}}},
	} {
		s := newScript(t)
		s.step(Member{ID: "seed", Zone: "a", Seed: true})
		for i := range 200 {
			s.step(Member{ID: PeerID(fmt.Sprint("host", i)), Zone: "a"})
		}
		acts := s.step(Wanted{Digest: s.d, Size: -1, Small: true, NoSeeds: true, Origin: OriginRef{Registry: "r", Repository: "x"}})
		for i := 0; i < len(acts); i++ { // the responses of introducers cause further Joins
			if send, ok := acts[i].(Send); ok && send.Msg == Message(Join{Digest: s.d, Want: true}) {
				acts = append(acts, s.step(Received{From: send.To, Msg: Members{Digest: s.d}})...)
			}
		}
		verdict.Digest, verdict.Scope = s.d, ScopeOrigin
		acts = append(acts, s.step(Received{From: "seed", Msg: verdict})...)
		urgent := slices.Contains(acts, Action(FindProviders{Digest: s.d, Urgent: true}))
		isFetch := func(a Action) bool { _, ok := a.(FetchOrigin); return ok }
		early := slices.ContainsFunc(acts, isFetch)
		reads := slices.ContainsFunc(s.step(ProvidersFound{Digest: s.d, Done: true}), isFetch)
		if want := name == "granted"; early || urgent != want || reads != want {
			t.Errorf("%s: searches at once: %t, reads before the end of the search: %t, and after it: %t", name, urgent, early, reads)
		}
	}
}

// An introducer names the same members each time. If the first ones have no room, the others are asked.
func TestMembersWithoutRoomArePassedOver(t *testing.T) {
	s := newScript(t)
	var named []MemberRef
	for i := range 200 {
		id := PeerID(fmt.Sprint("host", i))
		s.step(Member{ID: id, Zone: "a"})
		if i < s.c.cfg.Neighbours {
			named = append(named, MemberRef{ID: id, Zone: "a"})
		}
	}
	greetings := map[PeerID]int{}
	respond := func(acts []Action) {
		var refusals []Event
		for _, a := range acts {
			send, _ := a.(Send)
			if _, joins := send.Msg.(Join); !joins {
				continue
			}
			for _, a := range s.step(Received{From: send.To, Msg: Members{Digest: s.d, Peers: named}}) {
				greeting, _ := a.(Send)
				if _, greets := greeting.Msg.(Hello); greets {
					greetings[greeting.To]++
					refusals = append(refusals, Received{From: greeting.To, Msg: Bye{Digest: s.d, Full: true}})
				}
			}
		}
		s.step(Member{ID: "seed", Zone: "a", Seed: true}) // so that the node stays a dependent
		for _, ev := range refusals {
			s.step(ev)
		}
	}
	respond(s.want(1 << 20))
	respond(s.pass(2 * seekDelay))
	for _, m := range named {
		if greetings[m.ID] != 1 {
			t.Errorf("%s is greeted %d times", m.ID, greetings[m.ID])
		}
	}
}
