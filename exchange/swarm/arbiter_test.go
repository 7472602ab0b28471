package swarm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// successor is the seed under test. It knows two other seeds: the arbiter of the blob's only
// stripe, which dies, and the holder, to which the arbiter has granted that stripe.
type successor struct {
	core    *swarm.Core
	digest  digest.Digest
	now     swarm.Time
	actions []swarm.Action
}

// newSuccessor returns the seed at the moment when the arbiter dies. The arbiter denied it the
// stripe almost ClaimRetry ago, so the seed is about to claim the stripe again. It returns
// nil if the digest makes another seed the arbiter.
func newSuccessor(t *testing.T, blob int) *successor {
	t.Helper()
	cfg := swarm.DefaultConfig()
	cfg.Self, cfg.Zone, cfg.Seed = "self", "a", true
	s := &successor{core: swarm.New(cfg, 1), digest: digest.FromString(fmt.Sprint("blob ", blob)), now: swarm.Time(time.Second)}
	for _, id := range []swarm.PeerID{"self", "arbiter", "holder"} {
		s.step(swarm.Member{ID: id, Zone: string(id[:1]), Seed: true})
	}
	const size = 16 * mib
	s.step(swarm.Wanted{Digest: s.digest, Size: size, Origin: swarm.OriginRef{Registry: "registry.example", Repository: "app"}, Class: swarm.Foreground})
	s.step(swarm.Reading{Digest: s.digest, Reader: 1, End: -1})
	s.step(swarm.Held{Digest: s.digest, Size: size, Have: swarm.NewBitmap(swarm.LayoutOf(size).Pieces())})
	s.step(swarm.ProvidersFound{Digest: s.digest, Done: true})
	if !s.runUntil(cfg.Discover+100*time.Millisecond, func(a swarm.Action) bool {
		send, _ := a.(swarm.Send)
		cl, ok := send.Msg.(swarm.Claim)
		return ok && send.To == "arbiter" && cl.Scope == swarm.ScopeOrigin && cl.State == swarm.ClaimWant
	}) {
		return nil
	}
	stripe := swarm.Units{First: 0, Count: 1}
	s.step(swarm.Received{From: "arbiter", Msg: swarm.Verdict{Digest: s.digest, Scope: swarm.ScopeOrigin, Denied: []swarm.Denial{{Units: stripe, Holder: "holder"}}}})
	if s.runUntil(swarm.ClaimRetry-10*time.Millisecond, isOriginFetch) {
		t.Fatal("a denied stripe is fetched")
	}
	s.step(swarm.MemberLost{ID: "arbiter"})
	return s
}

func isOriginFetch(a swarm.Action) bool { _, ok := a.(swarm.FetchOrigin); return ok }

func (s *successor) step(ev swarm.Event) {
	for _, a := range s.core.Step(s.now, ev, nil) {
		if p, ok := a.(swarm.ProbeOrigin); ok {
			s.step(swarm.OriginProbed{Digest: p.Digest, Origin: p.Origin})
		}
		s.actions = append(s.actions, a)
	}
}

// runUntil advances the time by at most d, until a new action satisfies match. It reports
// whether one did.
func (s *successor) runUntil(d time.Duration, match func(swarm.Action) bool) bool {
	for end := s.now.Add(d); ; s.step(swarm.Tick{}) {
		for _, a := range s.actions {
			if match(a) {
				s.actions = nil
				return true
			}
		}
		s.actions = nil
		if s.now >= end {
			return false
		}
		s.now = s.now.Add(5 * time.Millisecond)
	}
}

// The arbiter of the origin dies while the next seed in rank is about to claim a stripe that
// another node is fetching. If that node says so within Handover, the seed must not fetch
// the stripe. If nobody says so, the seed fetches it, but not before that time is over.
func TestGrantsOutliveTheirArbiter(t *testing.T) {
	const roundTrip = 30 * time.Millisecond // between zones
	handover := swarm.Handover
	successors := 0
	for blob := range 24 { // each digest ranks the nodes differently
		s := newSuccessor(t, blob)
		if s == nil {
			continue
		}
		lost := s.now
		if !s.runUntil(handover+100*time.Millisecond, isOriginFetch) {
			continue // the holder is next in rank
		}
		successors++
		if waited := s.now.Sub(lost); waited < handover {
			t.Errorf("blob %d: origin request %v after the loss of the arbiter, want at least %v", blob, waited, handover)
		}
		s = newSuccessor(t, blob)
		early := s.runUntil(roundTrip, isOriginFetch)
		s.step(swarm.Received{From: "holder", Msg: swarm.Claim{Digest: s.digest, Scope: swarm.ScopeOrigin, State: swarm.ClaimHeld, Units: []swarm.Units{{First: 0, Count: 1}}}})
		if early || s.runUntil(time.Second, isOriginFetch) {
			t.Errorf("blob %d: a stripe that another node fetches is fetched again", blob)
		}
	}
	if successors == 0 {
		t.Fatal("the successor is never next in rank")
	}
}
