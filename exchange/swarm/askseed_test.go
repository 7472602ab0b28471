package swarm

import (
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestSeedStopsWhenNobodyWantsTheBlob(t *testing.T) {
	d := digest.FromString("layer")
	from := OriginRef{Registry: "r", Repository: "x"}
	ask := AskSeed{Digest: d, Size: -1, Origin: from}
	for name, row := range map[string]struct {
		also  Event
		stops bool
	}{
		"only the host asked":      {Tick{}, true},
		"another seed asked too":   {Received{From: "other", Msg: ask}, true},
		"another host asked too":   {Received{From: "second", Msg: ask}, false},
		"the seed wants it itself": {Wanted{Digest: d, Size: -1, Origin: from}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSeedScript(t)
			s.step(Member{ID: "second", Zone: "a"})
			s.ask("layer", from)
			s.follow(s.step(row.also))
			s.wait(seedStart)
			acts := s.step(Received{From: "host", Msg: Withdraw{Digest: d}})
			if stops := slices.Contains(acts, Action(GiveUp{Digest: d, Reason: GaveUpAbandoned})); stops != row.stops {
				t.Errorf("the seed stops: %v", stops)
			}
			if _, fetches := s.ask("layer", from); !fetches {
				t.Error("the seed refuses the next request")
			}
		})
	}
}
