package swarm

import (
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

const hangingSize = 4 << 20

// awaitHangingSeed returns a script whose client waits for a seed that has begun to fetch the blob, and hangs.
func awaitHangingSeed(t *testing.T) *script {
	s := newScript(t)
	s.step(Member{ID: "seed", Zone: "a", Seed: true})
	s.want(hangingSize)
	s.step(Reading{Digest: s.d, Reader: 1, End: -1})
	s.step(Held{Digest: s.d, Size: hangingSize, Have: NewBitmap(LayoutOf(hangingSize).Pieces())})
	s.have(hangingSize, true, "seed")
	s.hanging = []PeerID{"seed"}
	return s
}

// untilSilent passes time in steps of d until the seed is silent, and returns how long that took.
func (s *script) untilSilent(d time.Duration) time.Duration {
	s.t.Helper()
	for began := s.now; s.now.Sub(began) < time.Minute; {
		if s.now = s.now.Add(d); slices.Contains(s.step(Tick{}), Action(Silent{Peer: "seed"})) {
			return s.now.Sub(began)
		}
	}
	s.t.Fatal("the seed never counts as silent")
	return 0
}

func sendsTo(acts []Action, id PeerID) (list []Message) {
	for _, a := range acts {
		if send, ok := a.(Send); ok && send.To == id {
			list = append(list, send.Msg)
		}
	}
	return list
}

func TestWaitForSignOfLife(t *testing.T) {
	for _, row := range []struct {
		name        string
		work, ticks time.Duration
		least, most time.Duration
	}{
		{"idle host", 0, tickInterval, 1500 * time.Millisecond, 1700 * time.Millisecond},
		{"busy processors", time.Second, tickInterval, 3500 * time.Millisecond, 3700 * time.Millisecond},
		{"this process seldom runs", 0, 10 * tickInterval, 5 * time.Second, 6 * time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := awaitHangingSeed(t)
			s.step(HostMeasured{Work: row.work})
			if took := s.untilSilent(row.ticks); took < row.least || took > row.most {
				t.Errorf("the seed is silent after %v, want %v to %v", took, row.least, row.most)
			}
		})
	}
}

func TestWaitForPeersWaitsLongForSignOfLife(t *testing.T) {
	s := awaitHangingSeed(t)
	s.c.cfg.WaitForPeers = true
	if took := s.untilSilent(tickInterval); took < s.c.cfg.ClaimTimeout {
		t.Errorf("the seed is silent after %v", took)
	}
}

func TestPeerThatAnswersIsNeverSilent(t *testing.T) {
	s := awaitHangingSeed(t)
	s.hanging = nil
	if slices.Contains(s.pass(StallTime/2), Action(Silent{Peer: "seed"})) {
		t.Error("the seed counts as silent")
	}
}

func TestSilentPeerIsSoForAllBlobs(t *testing.T) {
	s := awaitHangingSeed(t)
	s.untilSilent(tickInterval)
	if begun, _ := fetchesOf(s.pass(2 * handoverTime)); len(begun) != 1 || begun[0].Why != FirstCopy {
		t.Errorf("the host reads %+v, want the first copy", begun)
	}
	s.step(Member{ID: "seed", Zone: "a", Seed: true, RTT: time.Millisecond}) // gossip still names it
	s.d = digest.FromString("next blob")
	acts := s.want(-1)
	if begun, _ := fetchesOf(acts); len(begun) != 1 || len(sendsTo(acts, "seed")) > 0 {
		t.Errorf("for the next blob the host does %+v, want it to read at once", acts)
	}
}

// The seed would otherwise go on reading what the host has read in its place.
func TestSilentPeerLearnsWhatItHasMissed(t *testing.T) {
	s := awaitHangingSeed(t)
	s.untilSilent(tickInterval)
	pieces := LayoutOf(hangingSize).Pieces()
	s.step(Held{Digest: s.d, Size: hangingSize, Have: FullBitmap(pieces)})
	s.step(Verified{Digest: s.d})
	acts := s.step(Received{From: "seed", Msg: Verdict{Digest: s.d, Scope: ScopeOrigin}})
	tellsAll := func(m Message) bool { h, ok := m.(Hello); return ok && h.Have.Count() == pieces }
	if !slices.Contains(acts, Action(Silent{Peer: "seed", Over: true})) || !slices.ContainsFunc(sendsTo(acts, "seed"), tellsAll) {
		t.Errorf("the host does %+v", acts)
	}
}

func TestSilentHostIsNotAwaitedOnASlowLink(t *testing.T) {
	s := awaitHangingSeed(t)
	s.c.env.fullPieceTime = PassTime
	s.pass(2 * checkTime)
	s.step(HostSilent{ID: "seed"})
	if took := s.untilSilent(tickInterval); took != tickInterval {
		t.Errorf("the seed is silent after %v", took)
	}
}

// Hosts on slow links wait long for a seed that hangs, unless they know that the origin is fast.
func TestSeedTellsTheOriginsSpeedAtOnce(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: s.c.cfg.Self, Zone: "a", Seed: true})
	s.step(Member{ID: "p", Zone: "a"})
	acts := s.step(Received{From: "p", Msg: AskSeed{Digest: s.d, Size: hangingSize, Origin: OriginRef{Registry: "r", Repository: "x"}}})
	begun, _ := fetchesOf(append(acts, s.pass(s.c.cfg.Discover)...))
	s.step(OriginSized{Digest: s.d, Fetch: begun[0].Fetch, Size: hangingSize, Ranges: true})
	s.step(Held{Digest: s.d, Size: hangingSize, Have: NewBitmap(LayoutOf(hangingSize).Pieces())})
	acts = nil
	for p := range PieceIndex(4) {
		acts = append(acts, s.pass(tickInterval)...)
		acts = append(acts, s.step(OriginPiece{Digest: s.d, Fetch: begun[0].Fetch, Piece: p})...)
	}
	told := sendsTo(acts, "p")
	i := slices.IndexFunc(told, func(m Message) bool { _, ok := m.(OriginSpeed); return ok })
	if i < 0 {
		t.Fatalf("the seed tells only %+v", told)
	}

	host := awaitHangingSeed(t)
	host.c.env.fullPieceTime = PassTime
	host.step(Received{From: "seed", Msg: told[i]})
	if took := host.untilSilent(tickInterval); took > 2*time.Second {
		t.Errorf("the seed is silent after %v", took)
	}
}

func TestSeedSkipsWhatItsZoneHasReadMeanwhile(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: s.c.cfg.Self, Zone: "a", Seed: true})
	s.step(Member{ID: "p", Zone: "a"})
	acts := s.step(Received{From: "p", Msg: AskSeed{Digest: s.d, Size: hangingSize, Origin: OriginRef{Registry: "r", Repository: "x"}}})
	old, _ := fetchesOf(append(acts, s.pass(s.c.cfg.Discover)...))
	has := NewBitmap(LayoutOf(hangingSize).Pieces())
	s.step(OriginSized{Digest: s.d, Fetch: old[0].Fetch, Size: hangingSize, Ranges: true})
	s.step(Held{Digest: s.d, Size: hangingSize, Have: has.Clone()})
	for p := range PieceIndex(4) {
		has.Set(p)
	}
	begun, stopped := fetchesOf(s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: hangingSize, Have: has, Want: true}}))
	if !slices.Equal(stopped, []uint64{old[0].Fetch}) || len(begun) != 1 || begun[0].First != 4 {
		t.Errorf("the seed stops %v and begins %+v", stopped, begun)
	}
}

func TestLeaseOutlastsItsConnectionForAMoment(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: "holder", Zone: "a"})
	s.step(Member{ID: "other", Zone: "a"})
	gets := func(id PeerID) bool {
		acts := s.step(Received{From: id, Msg: Claim{Digest: s.d, Scope: ScopeOrigin, State: ClaimWant, Units: []Units{{Count: 1}}}})
		return slices.ContainsFunc(sendsTo(acts, id), func(m Message) bool { v, ok := m.(Verdict); return ok && len(v.Granted) > 0 })
	}
	gets("holder")
	if s.step(Reconnected{ID: "holder"}); gets("other") {
		t.Error("the lease has ended with the connection")
	}
	if s.pass(probeTime); !gets("other") {
		t.Error("the lease lasts although it was not renewed")
	}
}

func TestHostStopsReadingWhenTheSeedIsBack(t *testing.T) {
	s := awaitHangingSeed(t)
	s.untilSilent(tickInterval)
	begun, _ := fetchesOf(s.pass(2 * handoverTime))
	if _, stopped := fetchesOf(s.have(hangingSize, true, "seed")); len(begun) != 1 || !slices.Equal(stopped, []uint64{begun[0].Fetch}) {
		t.Errorf("the host has begun %+v, and stops %v", begun, stopped)
	}
}

func TestSeedThatWantsAPrivateBlobReadsForNobody(t *testing.T) {
	for _, private := range []bool{false, true} {
		s := newScript(t)
		s.step(Member{ID: "seed", Zone: "a", Seed: true})
		s.step(Wanted{Digest: s.d, Size: hangingSize, Class: Foreground, Origin: hanging, NoSeeds: private})
		s.step(Held{Digest: s.d, Size: hangingSize, Have: NewBitmap(LayoutOf(hangingSize).Pieces())})
		s.have(hangingSize, true, "seed")
		if atWork := s.c.blobs[s.d].origin.hasSeedAtWork(); atWork == private {
			t.Errorf("private: %v; hosts leave the origin to the seed: %v", private, atWork)
		}
	}
}

func TestPeerKeepsItsWorkOnANewConnection(t *testing.T) {
	s := newReading(t, hangingSize, "p")
	s.step(Held{Digest: s.d, Size: hangingSize, Have: NewBitmap(LayoutOf(hangingSize).Pieces())})
	s.have(hangingSize, false, "p")
	acts := append(s.step(Reconnected{ID: "p"}), s.pass(tickInterval)...)
	greets := slices.ContainsFunc(sendsTo(acts, "p"), func(m Message) bool { h, ok := m.(Hello); return ok && !h.Reply })
	if begun, _ := fetchesOf(acts); len(begun) > 0 || !greets || !slices.Equal(requested(acts), []PeerID{"p"}) {
		t.Errorf("the host does %+v, want it to greet the peer and to request the pieces again", acts)
	}
}

func TestPeerThatAnsweredLateGetsMoreTime(t *testing.T) {
	s := awaitHangingSeed(t)
	s.untilSilent(tickInterval)
	s.pass(time.Second) // 2 s after the question
	s.have(hangingSize, true, "seed")
	if took := s.untilSilent(tickInterval); took < 4*time.Second {
		t.Errorf("the seed is silent again after %v", took)
	}
}

func TestSilentPeerThatConnectsAgainIsAMember(t *testing.T) {
	s := awaitHangingSeed(t)
	s.untilSilent(tickInterval)
	s.step(MemberLost{ID: "seed"})
	if acts := s.step(Member{ID: "seed", Zone: "a", Seed: true}); len(sendsTo(acts, "seed")) == 0 {
		t.Errorf("the seed is not asked for the blob: %+v", acts)
	}
}

func TestSilentPeerIsAskedAgainForALaterBlob(t *testing.T) {
	s := awaitHangingSeed(t)
	s.untilSilent(tickInterval)
	s.hanging = nil // but it has dropped the question
	s.pass(s.c.cfg.ClaimTimeout)
	s.d = digest.FromString("next blob")
	if acts := s.want(-1); !slices.Contains(acts, Action(Silent{Peer: "seed", Over: true})) {
		t.Errorf("the seed stays silent: %+v", acts)
	}
}

func TestPeerIsNotBlamedForThePauseOfThisHost(t *testing.T) {
	s := newReading(t, hangingSize, "p")
	s.step(Held{Digest: s.d, Size: hangingSize, Have: NewBitmap(LayoutOf(hangingSize).Pieces())})
	s.have(hangingSize, false, "p")
	s.step(PieceArrived{Digest: s.d, From: "p", Took: time.Millisecond}) // pieces come quickly
	cancels := func(a Action) bool { _, ok := a.(CancelPiece); return ok }
	s.now = s.now.Add(suspended / 2)
	if acts := s.step(Tick{}); slices.ContainsFunc(acts, cancels) {
		t.Errorf("before it has seen what came meanwhile, the host does %+v", acts)
	}
	if !slices.ContainsFunc(s.pass(2*tickInterval), cancels) {
		t.Error("requests without an answer are not given up afterwards")
	}
}

// A busy host would wait for seconds. If it read a second copy meanwhile, so would all other hosts.
func TestLateHostEndsTheWaitForSignOfLife(t *testing.T) {
	s := awaitHangingSeed(t)
	s.step(HostMeasured{Work: 2 * time.Second})
	s.c.env.answerTime = time.Second
	s.step(Received{From: "seed", Msg: OriginSpeed{Digest: s.d, Rate: 100e6}})
	acts := s.pass(8 * time.Second)
	if begun, _ := fetchesOf(acts); len(begun) == 0 || begun[0].Why != FirstCopy || !slices.Contains(acts, Action(Silent{Peer: "seed"})) {
		t.Errorf("the host reads %+v, want it to go on without the seed", begun)
	}
}

func TestSlowLinkWaitsLongForSignOfLife(t *testing.T) {
	s := awaitHangingSeed(t)
	s.c.env.fullPieceTime = PassTime
	s.step(Received{From: "seed", Msg: OriginSpeed{Digest: s.d, Rate: 100e3}})
	if took := s.untilSilent(tickInterval); took < 5*time.Second {
		t.Errorf("the seed is silent after %v", took)
	}
}
