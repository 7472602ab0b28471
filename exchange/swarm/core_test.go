package swarm

import (
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// script hands events to one core and sets its time.
type script struct {
	t   *testing.T
	c   *Core
	now Time
	d   digest.Digest

	hanging []PeerID // peers that give no sign of life
}

func newScript(t *testing.T, peers ...PeerID) *script {
	cfg := DefaultConfig()
	cfg.Self, cfg.Zone = "me", "a"
	s := &script{t: t, c: New(cfg, 1), now: Time(time.Second), d: digest.FromString("blob")}
	for _, id := range peers {
		s.step(Member{ID: id, Zone: "a"})
	}
	return s
}

// step hands the core an event and returns its actions. Requests for a sign of life are left out and
// answered, unless the peer hangs.
func (s *script) step(ev Event) (acts []Action) {
	s.t.Helper()
	var answers []Event
	for _, a := range s.c.Step(s.now, ev, nil) {
		send, _ := a.(Send)
		if cl, ok := send.Msg.(Claim); !ok || len(cl.Units) > 0 {
			acts = append(acts, a)
		} else if !slices.Contains(s.hanging, send.To) {
			answers = append(answers, Received{From: send.To, Msg: Verdict{Digest: cl.Digest, Scope: cl.Scope}})
		}
	}
	Check(s.t, s.c)
	for _, ev := range answers {
		acts = append(acts, s.step(ev)...)
	}
	return acts
}

// pass advances the time by d, with a Tick at each deadline of the core, and returns all actions.
func (s *script) pass(d time.Duration) (acts []Action) {
	s.t.Helper()
	for end := s.now.Add(d); ; {
		at, ok := s.c.Deadline()
		if !ok || at > end {
			s.now = end
			return acts
		}
		s.now = max(s.now, at)
		acts = append(acts, s.step(Tick{})...)
	}
}

func (s *script) want(size int64) []Action {
	return s.step(Wanted{Digest: s.d, Size: size, Class: Background, Origin: OriginRef{Registry: "r", Repository: "x"}})
}

// If a node learns a blob's size from a peer while it reads the start of the blob from the origin,
// it must not request the same pieces again.
func TestSizeLearntWhileReadingTheOrigin(t *testing.T) {
	const size = 40 << 20
	s := newScript(t)
	var begun *FetchOrigin
	for _, a := range append(s.want(-1), s.pass(time.Second)...) {
		if f, ok := a.(FetchOrigin); ok {
			begun = &f
		}
	}
	if begun == nil || begun.Bytes == 0 {
		t.Fatalf("the first fetch is %+v, want one of limited length", begun)
	}
	s.step(Member{ID: "p", Zone: "a"})
	n := LayoutOf(size).Pieces()
	s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: size, Have: BitmapFromBytes(n, []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 1})}})
	acts := s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(n)})
	for _, a := range append(acts, s.pass(time.Second)...) {
		if f, ok := a.(FetchOrigin); ok && f.First < PieceIndex(begun.Bytes/LayoutOf(size).PieceSize) {
			t.Errorf("pieces from %d on are fetched again", f.First)
		}
	}
}

// A peer turns up that has all that a request to the origin is still to bring. The request ends, unless
// it is nearly done or could not be taken up again.
func TestReadingStopsWhenPeersHaveTheRest(t *testing.T) {
	const size = 16 << 20
	for _, row := range []struct {
		name          string
		pieceTime     time.Duration
		ranges, stops bool
	}{
		{"slow origin", 100 * time.Millisecond, true, true},
		{"fast origin", time.Millisecond, true, false},
		{"slow origin without ranges", 100 * time.Millisecond, false, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			s, pieces := newScript(t), LayoutOf(size).Pieces()
			s.want(size)
			s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(pieces)})
			s.step(Reading{Digest: s.d, Reader: 1, End: -1})
			s.step(OriginSized{Digest: s.d, Fetch: 1, Size: size, Ranges: row.ranges})
			for p := range PieceIndex(20) {
				s.pass(row.pieceTime)
				s.step(OriginPiece{Digest: s.d, Fetch: 1, Piece: p})
			}
			s.step(Member{ID: "p", Zone: "a"})
			acts := s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: size, Have: FullBitmap(pieces)}})
			if stops := slices.Contains(append(acts, s.pass(tickInterval)...), Action(StopOrigin{Digest: s.d, Fetch: 1})); stops != row.stops {
				t.Errorf("the request is stopped: %v", stops)
			}
		})
	}
}

// If an arbiter does not answer a claim on the first stripe, the next in rank must be asked in
// time, even if the blob's size becomes known while the claim waits.
func TestSilentArbiterIsReplacedWhenTheSizeIsLearnt(t *testing.T) {
	const size = 40 << 20
	peers := []PeerID{"p0", "p1", "p2", "p3", "p4"}
	s := newScript(t, peers...)
	s.want(-1)
	asked := PeerID("")
	for _, a := range s.pass(time.Second) {
		if m, ok := a.(Send); ok {
			if cl, ok := m.Msg.(Claim); ok && cl.Scope == ScopeOrigin {
				asked = m.To
			}
		}
	}
	if asked == "" {
		t.Skip("this node is the arbiter itself")
	}
	n := LayoutOf(size).Pieces()
	s.step(Received{From: "p4", Msg: Hello{Digest: s.d, Size: size, Want: true, Have: NewBitmap(n)}})
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(n)})
	fetched := false
	for _, a := range s.pass(2 * s.c.cfg.ClaimTimeout) {
		switch a := a.(type) {
		case FetchOrigin:
			fetched = true
		case Send:
			cl, ok := a.Msg.(Claim)
			fetched = fetched || ok && cl.Scope == ScopeOrigin && cl.State == ClaimWant && cl.Units[0].First == 0 && a.To != asked
		}
	}
	if !fetched {
		t.Error("the first stripe still waits for the silent arbiter")
	}
}

// If the store loses a blob while requests of peers for its pieces wait, these requests must be
// refused, not served.
func TestUploadsOfLostBlobAreRefused(t *testing.T) {
	s := newScript(t, "p0", "p1", "p2", "p3")
	size := int64(4 << 20)
	s.step(Held{Digest: s.d, Size: size, Have: FullBitmap(LayoutOf(size).Pieces())})
	waits := map[uint64]bool{}
	for i, id := range []PeerID{"p0", "p1", "p2", "p3"} {
		waits[uint64(i)] = true
		for _, a := range s.step(PieceRequested{From: id, Digest: s.d, Piece: 0, Xfer: uint64(i)}) {
			switch a := a.(type) {
			case ServePiece:
				delete(waits, a.Xfer)
			case RefusePiece:
				delete(waits, a.Xfer)
			}
		}
	}
	if len(waits) == 0 {
		t.Fatal("no request waits")
	}
	for _, a := range append(s.step(Dropped{Digest: s.d}), s.pass(idleTime/4)...) {
		switch a := a.(type) {
		case ServePiece:
			t.Errorf("upload %d is served", a.Xfer)
		case RefusePiece:
			delete(waits, a.Xfer)
		}
	}
	if len(waits) > 0 {
		t.Errorf("%v still wait", waits)
	}
}

// The core must not forget a blob while requests of peers for its pieces wait: nobody would answer
// them any more.
func TestUploadsKeepTheirBlob(t *testing.T) {
	s := newScript(t, "p0", "p1", "p2", "p3")
	s.step(Held{Digest: s.d, Size: 4 << 20, Have: FullBitmap(8)})
	for i, id := range []PeerID{"p0", "p1", "p2"} {
		s.step(PieceRequested{From: id, Digest: s.d, Piece: PieceIndex(i), Xfer: uint64(i)})
	}
	s.pass(3 * idleTime)
	if _, ok := s.c.Deadline(); !ok || len(s.c.order) == 0 {
		t.Error("the blob was forgotten")
	}
}

// If a peer stops being a seed and becomes one again, many times, this node still sends it only
// one AskSeed for the blob.
func TestWantIsSentOnce(t *testing.T) {
	s := newScript(t, "p0")
	s.want(-1)
	sent := 0
	for i := range 20 {
		for _, a := range s.step(Member{ID: "p0", Zone: "a", Seed: i%2 == 0}) {
			if m, ok := a.(Send); ok {
				if _, ok := m.Msg.(AskSeed); ok {
					sent++
				}
			}
		}
	}
	if sent != 1 {
		t.Errorf("%d AskSeeds sent, want 1", sent)
	}
}

// If two nodes sign the same wrong bytes, the origin is read before the blob counts as corrupt.
func TestTwoLiarsWithSameBytes(t *testing.T) {
	s := newScript(t, "p0", "p1")
	s.want(1 << 20)
	s.step(Held{Digest: s.d, Size: 1 << 20, Have: NewBitmap(1)})
	for _, liar := range []PeerID{"p0", "p1"} {
		s.step(Received{From: liar, Msg: Hello{Digest: s.d, Size: 1 << 20, Have: FullBitmap(1)}})
		s.step(PieceArrived{Digest: s.d, Piece: 0, From: liar, Attester: liar, Hash: Hash{1}, Took: 1})
		for _, a := range s.step(VerifyFailed{Digest: s.d}) {
			if g, ok := a.(GiveUp); ok {
				t.Fatalf("gave up (reason %d) because two peers agree", g.Reason)
			}
		}
	}
}

// If hundreds of members send Hello, Join and piece requests for one blob, the core must keep only
// a limited number of neighbours and uploads.
func TestManyPeersTakeBoundedMemory(t *testing.T) {
	const size = 4 << 20
	s := newScript(t)
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: BitmapFromBytes(8, []byte{15})})
	b := s.c.blobs[s.d]
	crowd := 900
	if testing.Short() {
		crowd = 500
	}
	for i := range crowd {
		id := PeerID(rune(0x4e00 + i))
		s.c.Step(s.now, Member{ID: id, Zone: []string{"a", "b", "c"}[i%3]}, nil)
		for _, m := range []Message{Join{Digest: s.d, Want: true}, Hello{Digest: s.d, Size: size, Want: true, Have: FullBitmap(8)}} {
			s.c.Step(s.now, Received{From: id, Msg: m}, nil)
		}
		s.c.Step(s.now, PieceRequested{From: id, Digest: s.d, Piece: 0, Xfer: uint64(i)}, nil)
	}
	Check(t, s.c)
	if n := len(b.neighbours.all); n > 300 {
		t.Errorf("%d neighbours", n)
	}
	if n := len(s.c.uploads.active) + len(s.c.uploads.queue); n > 100 {
		t.Errorf("%d uploads", n)
	}
}

// No member has a blob, and the search for unknown nodes goes on.
func TestOnlyLargeBlobsWaitForTheSearch(t *testing.T) {
	for _, small := range []bool{true, false} {
		s := newScript(t, "p")
		s.step(Wanted{Digest: s.d, Size: -1, Small: small, Origin: OriginRef{Registry: "r", Repository: "x"}})
		s.step(Received{From: "p", Msg: Members{Digest: s.d}})
		s.step(Received{From: "p", Msg: Bye{Digest: s.d}})
		if ds := &s.c.blobs[s.d].discovery; !ds.searching || ds.mayReadOrigin() != small {
			t.Errorf("small: %t, searching: %t, may read the origin: %t", small, ds.searching, ds.mayReadOrigin())
		}
	}
}

// The arbiter of a manifest is a far seed. Its lease costs no round trip of its own, and is given back
// if a peer has the manifest.
func TestManifestIsClaimedDuringTheSearch(t *testing.T) {
	const size = 500
	for _, row := range []struct {
		name     string
		seedHas  bool
		requests int // to the origin
	}{{"nobody has it", false, 1}, {"the seed has it", true, 0}} {
		t.Run(row.name, func(t *testing.T) {
			s, first := newScript(t), []Units{{Count: 1}}
			s.step(Member{ID: "seed", Zone: "b", Seed: true})
			sends := func(acts []Action, state ClaimState) bool {
				return slices.ContainsFunc(acts, func(a Action) bool {
					send, _ := a.(Send)
					cl, ok := send.Msg.(Claim)
					return ok && cl.Scope == ScopeOrigin && cl.State == state
				})
			}
			acts := s.step(Wanted{Digest: s.d, Size: -1, Small: true, NoSeeds: true, Origin: OriginRef{Registry: "r", Repository: "x"}})
			if !sends(acts, ClaimWant) {
				t.Fatalf("no claim among %+v", acts)
			}
			answers := []Event{
				Received{From: "seed", Msg: Verdict{Digest: s.d, Scope: ScopeOrigin, Granted: first}},
				Received{From: "seed", Msg: Members{Digest: s.d}},
				Received{From: "seed", Msg: Bye{Digest: s.d}},
			}
			if row.seedHas {
				answers = append(answers[:1],
					Received{From: "seed", Msg: Hello{Digest: s.d, Size: size, Reply: true, Have: BitmapFromBytes(1, []byte{1})}},
					Held{Digest: s.d, Size: size, Have: NewBitmap(1)},
					PieceArrived{Digest: s.d, From: "seed", Attester: "seed"})
			}
			for _, ev := range answers {
				acts = append(acts, s.step(ev)...)
			}
			requests := len(slices.DeleteFunc(slices.Clone(acts), func(a Action) bool { _, ok := a.(FetchOrigin); return !ok }))
			if released := sends(acts, ClaimRelease); requests != row.requests || released != row.seedHas {
				t.Errorf("%d requests to the origin; lease given back: %t", requests, released)
			}
		})
	}
}

// A node withdraws a claim because a neighbour has sent the piece meanwhile. The arbiter still knows that
// the piece is in the zone. Only a node that releases it and claims it again may import it once more.
func TestWithdrawnClaimFreesNoPiece(t *testing.T) {
	s := newScript(t, "importer", "early", "late")
	granted := func(from PeerID, state ClaimState) bool {
		acts := s.step(Received{From: from, Msg: Claim{Digest: s.d, Scope: ScopeZone, State: state, Units: []Units{{Count: 1}}}})
		return slices.ContainsFunc(acts, func(a Action) bool {
			send, _ := a.(Send)
			v, _ := send.Msg.(Verdict)
			return len(v.Granted) > 0
		})
	}
	for i, step := range []struct {
		from  PeerID
		state ClaimState
		want  bool
	}{
		{"importer", ClaimWant, true},
		{"importer", ClaimDone, false},
		{"early", ClaimWant, false},
		{"early", ClaimRelease, false},
		{"late", ClaimWant, false},
		{"late", ClaimRelease, false},
		{"late", ClaimWant, true},
		{"early", ClaimWant, false},
	} {
		if got := granted(step.from, step.state); got != step.want {
			t.Errorf("step %d, %+v: granted is %t", i, step, got)
		}
	}
}

// A peer has read the rest of a blob of which we share a part, and its last Have is still on its way.
func TestPartialHolderAsksItsNeighboursBeforeTheOrigin(t *testing.T) {
	const size = 4 << 20
	s, pieces := newScript(t, "p"), LayoutOf(size).Pieces()
	s.step(Held{Digest: s.d, Size: size, Have: BitmapFromBytes(pieces, []byte{0x0f})})
	s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: size, Want: true, Have: BitmapFromBytes(pieces, []byte{0x7f})}})

	greeted := false
	for _, a := range append(s.want(size), s.step(Received{From: "p", Msg: Members{Digest: s.d}})...) {
		send, _ := a.(Send)
		hello, _ := send.Msg.(Hello)
		greeted = greeted || hello.Want && !hello.Reply
		claim, _ := send.Msg.(Claim)
		if _, reads := a.(FetchOrigin); reads || claim.Scope == ScopeOrigin && len(claim.Units) > 0 {
			t.Errorf("%+v before the neighbour has told what it has", a)
		}
	}
	if !greeted {
		t.Error("the neighbour was not told that we want the blob")
	}
}

// sentTo returns the messages among some actions that go to a peer.
func sentTo(id PeerID, acts []Action) (msgs []Message) {
	for _, a := range acts {
		if send, ok := a.(Send); ok && send.To == id {
			msgs = append(msgs, send.Msg)
		}
	}
	return msgs
}

// A neighbour that still reads keeps getting the pieces of a sparse session that has ended, also while
// the next session waits for the store.
func TestPiecesOutlastSparseSession(t *testing.T) {
	const size = 4 << 20
	s, have := newScript(t, "p"), BitmapFromBytes(8, []byte{0x05})
	read := Wanted{Digest: s.d, Size: size, Class: Foreground, Sparse: true, Origin: OriginRef{Registry: "r", Repository: "x"}}
	serves := func(when string, piece PieceIndex, want bool) {
		t.Helper()
		if got := slices.Contains(s.step(PieceRequested{From: "p", Digest: s.d, Piece: piece, Xfer: 1}), Action(ServePiece{Xfer: 1})); got != want {
			t.Errorf("%s: piece %d served: %t", when, piece, got)
		}
		s.step(PieceServed{Xfer: 1, OK: want})
	}
	s.step(read)
	s.step(Held{Digest: s.d, Size: size, Have: have})
	s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: size, Want: true, Reply: true, Have: NewBitmap(8)}})
	msgs := sentTo("p", s.pass(s.c.cfg.Linger+time.Second))
	if hello, ok := msgs[len(msgs)-1].(Hello); !ok || hello.Want || hello.Have.Count() != 2 {
		t.Errorf("the session ends with %+v", msgs[len(msgs)-1])
	}
	serves("without a session", 2, true)

	if !slices.Contains(s.step(read), Action(OpenBlob{Digest: s.d, Size: size, Sparse: true})) {
		t.Error("the next session does not open the blob")
	}
	s.step(Held{Digest: s.d, Size: size, Have: have, Closed: true})
	if state := s.c.blobs[s.d].state; state != opening {
		t.Errorf("state %d after a late report of the closed blob", state)
	}
	serves("while the store opens the blob", 2, true)
	s.step(Held{Digest: s.d, Size: size, Have: BitmapFromBytes(8, []byte{0x01})})
	serves("after the store has lost it", 2, false)
	if !slices.ContainsFunc(s.want(size), func(a Action) bool { _, ok := a.(ReserveBlob); return ok }) {
		t.Error("the whole blob is wanted without its room")
	}
}

// A closed partial blob with all pieces is not verified yet.
func TestClosedBlobIsNeverHeld(t *testing.T) {
	s := newScript(t)
	s.step(Held{Digest: s.d, Size: 4 << 20, Have: FullBitmap(8), Closed: true})
	if state := s.c.blobs[s.d].state; state != partial {
		t.Errorf("state %d", state)
	}
}

// A node that comes back may have pieces on its disk that a running container reads later.
func TestSparseSessionGreetsNewMember(t *testing.T) {
	s := newScript(t)
	s.step(Wanted{Digest: s.d, Size: 4 << 20, Class: Foreground, Sparse: true})
	msgs := sentTo("p", s.step(Member{ID: "p", Zone: "a"}))
	if !slices.ContainsFunc(msgs, func(m Message) bool { _, ok := m.(Hello); return ok }) {
		t.Errorf("the new member gets %+v", msgs)
	}
}

// On a full link a response may stall. The next request goes on with the blob, so its client need not
// read a second copy. That is not so if the origin does not respond at all.
func TestBlobIsExpectedAfterABrokenResponse(t *testing.T) {
	const size = 400 << 10
	for _, responded := range []bool{true, false} {
		s := newScript(t)
		acts := append(s.want(size), s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})...)
		acts = append(acts, s.step(ProvidersFound{Digest: s.d, Done: true})...)
		acts = append(acts, s.pass(time.Second)...)
		i := slices.IndexFunc(acts, func(a Action) bool { _, ok := a.(FetchOrigin); return ok })
		if i < 0 {
			t.Fatal("the origin is not read")
		}
		id := acts[i].(FetchOrigin).Fetch
		if responded {
			s.step(OriginSized{Digest: s.d, Fetch: id, Size: size, Ranges: true})
		}
		s.pass(15 * time.Second)
		s.step(OriginFailed{Digest: s.d, Fetch: id, Kind: OriginUnreachable})
		s.pass(5 * time.Second)
		if expected := s.c.Expects(s.d, false); expected != responded {
			t.Errorf("the origin has responded: %v, but the blob is expected: %v", responded, expected)
		}
	}
}
