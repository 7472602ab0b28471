package swarm

import (
	"testing"
	"time"
)

// newReading returns a script with a local reader of a blob of size bytes.
func newReading(t *testing.T, size int64, peers ...PeerID) *script {
	s := newScript(t, peers...)
	s.step(Wanted{Digest: s.d, Size: size, Class: Foreground, Origin: OriginRef{Registry: "r", Repository: "x"}})
	s.step(Reading{Digest: s.d, Reader: 1, Off: 0, End: -1})
	return s
}

// have makes peers say which pieces of the blob they have: all or, if wants is set, none.
func (s *script) have(size int64, wants bool, peers ...PeerID) (acts []Action) {
	for _, id := range peers {
		h := Hello{Digest: s.d, Size: size, Want: wants, Reply: true, Have: NewBitmap(LayoutOf(size).Pieces())}
		if !wants {
			h.Have = FullBitmap(h.Have.Len())
		}
		acts = append(acts, s.step(Received{From: id, Msg: h})...)
	}
	return acts
}

// A node that streams a blob does not read it from the origin while another node is about to fetch
// it. If there is no such node, it makes one request to the origin.
func TestStreamLeavesOriginToNodesThatStore(t *testing.T) {
	const size = 40 << 20
	n := LayoutOf(size).Pieces()
	for _, others := range []bool{false, true} {
		s := newReading(t, size, "p")
		if others {
			s.have(size, true, "p")
		}
		acts := append(s.step(StreamOnly{Digest: s.d, Size: size, Have: NewBitmap(n)}), s.pass(lastResort/2)...)
		asked := 0
		for _, a := range acts {
			switch a := a.(type) {
			case FetchOrigin:
				asked++
			case Send:
				if cl, ok := a.Msg.(Claim); ok && cl.State != ClaimRelease {
					t.Errorf("it sends the claim %+v", cl)
				}
				if h, ok := a.Msg.(Hello); ok && asked > 0 && (h.Want || h.Have.Count() > 0) {
					t.Errorf("it announces %+v", h)
				}
			}
		}
		if want := map[bool]int{false: 1}[others]; asked != want {
			t.Errorf("others want it: %v; %d origin fetches, want %d", others, asked, want)
		}
	}
}

// fetchesOf returns the origin fetches that a step starts, and the ids of those that it stops.
func fetchesOf(acts []Action) (begun []FetchOrigin, stopped []uint64) {
	for _, a := range acts {
		switch a := a.(type) {
		case FetchOrigin:
			begun = append(begun, a)
		case StopOrigin:
			stopped = append(stopped, a.Fetch)
		}
	}
	return begun, stopped
}

// A reader's pieces were forgotten because another reader took its share of the window. They must
// be fetched again, even if all origin fetches are in use for pieces further on.
func TestStreamFetchesForgottenPiecesAgain(t *testing.T) {
	const size = 64 << 20
	l := LayoutOf(size)
	s := newReading(t, size)
	reading := func(r uint64, first PieceIndex, end int64) []Action {
		off, _ := l.Span(first)
		return s.step(Reading{Digest: s.d, Reader: r, Off: off, End: end})
	}
	acts := append(s.step(StreamOnly{Digest: s.d, Size: size, Have: NewBitmap(l.Pieces())}), s.pass(s.c.cfg.Discover)...)
	acts = append(acts, reading(2, 60, 40<<20)...)
	begun, _ := fetchesOf(acts)
	if len(begun) != 2 || begun[0].First != 0 || begun[1].First != 60 {
		t.Fatalf("the origin fetches are %+v", begun)
	}
	room := PieceIndex(WindowBytes(l) / l.PieceSize)
	for p := range room / 2 {
		s.step(OriginPiece{Digest: s.d, Fetch: begun[0].Fetch, Piece: p})
		s.step(OriginPiece{Digest: s.d, Fetch: begun[1].Fetch, Piece: 60 + p})
	}
	reading(3, 0, l.PieceSize)
	s.step(ReadClosed{Digest: s.d, Reader: 3})
	s.step(ReadClosed{Digest: s.d, Reader: 2})
	again, stopped := fetchesOf(reading(1, room/3, -1))
	if len(again) != 1 || again[0].First != room/3 || len(stopped) != 1 || stopped[0] != begun[1].Fetch {
		t.Errorf("for piece %d: fetches %+v, stopped %d", room/3, again, stopped)
	}
}

// A fetch for a streamed blob is stopped when a node comes that will store what it fetches.
func TestStreamStopsFetchWhenNodeThatStoresComes(t *testing.T) {
	const size = 40 << 20
	s := newReading(t, size, "p")
	acts := append(s.step(StreamOnly{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())}), s.pass(s.c.cfg.Discover)...)
	begun, _ := fetchesOf(acts)
	again, stopped := fetchesOf(s.have(size, true, "p"))
	if len(begun) != 1 || len(stopped) != 1 || stopped[0] != begun[0].Fetch || len(again) > 0 {
		t.Errorf("fetches %+v, stopped %d, later fetches %+v", begun, stopped, again)
	}
}

// If a blob was verified but could not be made durable, only local readers get its pieces. The
// node must request nothing until the driver reports that pieces are lost, and then only those.
func TestStreamAfterFailedSync(t *testing.T) {
	const size = 40 << 20
	l := LayoutOf(size)
	all := FullBitmap(l.Pieces())
	s := newReading(t, size, "p")
	s.have(size, false, "p")
	verify := false
	for _, a := range s.step(Held{Digest: s.d, Size: size, Have: all}) {
		_, ok := a.(Verify)
		verify = verify || ok
	}
	if !verify {
		t.Fatal("the blob is not verified")
	}
	b, stripe := s.c.blobs[s.d], leaseKey{scope: ScopeOrigin}
	b.leases.held = make(leases)
	b.leases.set(stripe, lease{holder: s.c.cfg.Self, done: true, until: s.c.now.Add(time.Hour)})
	for _, a := range append(s.step(StreamOnly{Digest: s.d, Size: size, Have: all, Suspect: true}), s.pass(s.c.cfg.Discover)...) {
		switch a := a.(type) {
		case GiveUp, RequestPiece, FetchOrigin, Verify, Announce:
			t.Errorf("%T %+v", a, a)
		case Send:
			switch m := a.Msg.(type) {
			case Have:
				t.Errorf("it announces %+v", m)
			case Hello:
				if m.Have.Count() > 0 || m.Want {
					t.Errorf("Hello announces %d pieces, wants: %v", m.Have.Count(), m.Want)
				}
			}
		}
	}
	if holder, done, ok := b.leases.holder(stripe, "p"); ok {
		t.Errorf("a peer has to wait for %s, done: %v", holder, done)
	}
	refused := false
	for _, a := range s.step(PieceRequested{From: "p", Digest: s.d, Piece: 1, Xfer: 7}) {
		_, ok := a.(RefusePiece)
		refused = refused || ok
	}
	if !refused {
		t.Error("a peer is served a piece that the disk may have lost")
	}
	lost := NewBitmap(all.Len())
	lost.Set(3)
	var asked []PieceIndex
	for _, a := range append(s.step(PiecesLost{Digest: s.d, Pieces: lost}), s.pass(s.c.cfg.Discover)...) {
		if r, ok := a.(RequestPiece); ok {
			asked = append(asked, r.Piece)
		}
	}
	if len(asked) != 1 || asked[0] != 3 {
		t.Errorf("piece 3 is lost, requested %v", asked)
	}
	s.step(ReadClosed{Digest: s.d, Reader: 1})
	ended := false
	for _, a := range s.pass(2 * streamLinger) {
		g, ok := a.(GiveUp)
		ended = ended || ok && g.Reason == GaveUpAbandoned
	}
	if !ended {
		t.Error("the session goes on without readers")
	}
}
