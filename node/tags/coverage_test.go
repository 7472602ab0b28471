package tags

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/seed/origin/origintest"
)

// unlisted is a tag of a registry that no member has in its settings.
var unlisted = names.TagName(oci.Ref{Registry: "other.example", Repository: "team/app"}, "v1")

func TestCoverageAsksTheWitness(t *testing.T) {
	inSite(t, func(s *site, host, witness, silent *member) {
		var reaches atomic.Bool
		var tries atomic.Int32
		witness.cfg.Reaches = func(context.Context, string) bool { tries.Add(1); return reaches.Load() }
		s.run(witness)
		ids := []peer.ID{witness.host.ID()}
		check := func(when string, want Coverage) {
			t.Helper()
			if got := host.Coverage(s.ctx, unlisted.Registry); !reflect.DeepEqual(normalized(got), want) {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		check("nobody is trusted", Coverage{})
		host.trust(witness, host)
		check("the host is trusted", Coverage{})
		host.trust(silent)
		check("no reply", Coverage{Unknown: []peer.ID{silent.host.ID()}})
		host.trust(witness)
		check("not allowed", Coverage{NotAllowed: ids})
		if tries.Load() > 0 {
			t.Error("the witness has tried a registry that it has not allowed")
		}
		witness.allowed.Store(unlisted.Registry, nil)
		check("unreachable", Coverage{Unreached: ids})
		reaches.Store(true)
		check("allowed", Coverage{Covered: true, Learning: ids})
	})
}

func TestWitnessThatTrustsTheHostNeedsNoRegistry(t *testing.T) {
	inSite(t, func(s *site, host, witness, _ *member) {
		host.trust(witness)
		witness.trust(host)
		s.run(witness)
		if got := host.Coverage(s.ctx, unlisted.Registry); !got.Covered {
			t.Errorf("%+v", got)
		}
	})
}

// normalized replaces empty lists by nil.
func normalized(c Coverage) Coverage {
	c.NotAllowed = append([]peer.ID(nil), c.NotAllowed...)
	c.Unreached = append([]peer.ID(nil), c.Unreached...)
	return c
}

// For all abilities of up to four trusted nodes, Covered is compared with the real choice of witnesses.
// The advice has to be enough.
func TestCoveredMeansThatEachNameHasALearningWitness(t *testing.T) {
	kinds := []ability{learns, notAllowed, unreached, abilityUnknown}
	for size, cases := 1, len(kinds); size <= 4; size, cases = size+1, cases*len(kinds) {
		group := []peer.ID{"a", "b", "c", "d"}[:size]
		var choices [][]peer.ID
		for i := range 200 {
			choices = append(choices, first(askedNodes, names.TagName(oci.Ref{Registry: "h.example", Repository: fmt.Sprint(i)}, "v1"), group))
		}
		for code := range cases {
			abilities := make(map[peer.ID]ability)
			for i, id := range group {
				abilities[id] = kinds[code>>(2*i)&3]
			}
			isCovered := func() bool {
				return !slices.ContainsFunc(choices, func(witnesses []peer.ID) bool {
					return !slices.ContainsFunc(witnesses, func(id peer.ID) bool { return abilities[id] == learns })
				})
			}
			c := coverageOf(abilities, group, nil)
			if c.Covered != isCovered() {
				t.Fatalf("%v: %+v", abilities, c)
			}
			for _, id := range group {
				if abilities[id] == abilityUnknown {
					abilities[id] = learns
				}
			}
			if warns := len(c.NotAllowed)+len(c.Unreached) > 0; warns == isCovered() {
				t.Fatalf("with the best replies of silent nodes, %v: %+v", abilities, c)
			}
			for _, id := range slices.Concat(c.NotAllowed, c.Unreached) {
				abilities[id] = learns
			}
			if !isCovered() {
				t.Fatalf("after the advice, %v: %+v", abilities, c)
			}
		}
	}
}

func TestWitnessCatchesUpOnceARegistryIsAllowed(t *testing.T) {
	inSite(t, func(s *site, host, witness, _ *member) {
		host.trust(witness)
		s.run(host, witness)
		d := s.push(unlisted)
		host.pull(unlisted)
		time.Sleep(20 * time.Minute)
		if heads := s.Sent(origintest.Manifests).Heads; heads != 1 || witness.Report(unlisted).Digest != "" {
			t.Fatalf("the witness has asked a registry that it has not allowed: %d questions", heads)
		}
		witness.allowed.Store(unlisted.Registry, nil)
		time.Sleep(2 * allowedInterval)
		if witness.Report(unlisted).Digest != d {
			t.Error("the witness has not learnt the tag")
		}
		witness.allowed.Clear()
		if witness.mayCheck(unlisted.Registry) {
			t.Error("the witness's own checks keep the registry allowed")
		}
	})
}

func TestOnlyTrustedNodesMakeAHostRetell(t *testing.T) {
	inSite(t, func(s *site, host, witness, stranger *member) {
		host.trust(witness)
		s.run(host, witness)
		s.push(name)
		host.knows(name, "image") // that is no news
		for _, asker := range []*member{stranger, witness} {
			asker.askToRetell(s.ctx, name.Registry, []peer.ID{host.host.ID()})
			time.Sleep(time.Minute)
			if told := witness.Report(name).Digest != ""; told != (asker == witness) {
				t.Errorf("told is %v", told)
			}
		}
	})
}
