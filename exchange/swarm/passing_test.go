package swarm

import (
	"slices"
	"testing"
	"time"
)

// newPassing returns a node that wants a blob of eight pieces, as do its neighbours "p" and "q".
// Nobody has a piece yet.
func newPassing(t *testing.T) *script {
	s := newScript(t, "p", "q")
	s.want(4 << 20)
	s.step(Held{Digest: s.d, Size: 4 << 20, Have: NewBitmap(8)})
	for _, id := range []PeerID{"p", "q"} {
		s.step(Received{From: id, Msg: Hello{Digest: s.d, Size: 4 << 20, Want: true, Have: NewBitmap(8)}})
	}
	return s
}

// requested returns the peers from which piece 0 is requested in some actions.
func requested(acts []Action) (from []PeerID) {
	for _, a := range acts {
		if r, ok := a.(RequestPiece); ok && r.Piece == 0 {
			from = append(from, r.To)
		}
	}
	return from
}

var firstPiece = []Units{{First: 0, Count: 1}}

// A node announces and serves a piece as soon as its first block is proven, and tells those that
// wait for it when it has lost the sender.
func TestPieceIsPassedOnWhileItArrives(t *testing.T) {
	s := newPassing(t)
	if to := requested(s.step(Received{From: "p", Msg: Have{Digest: s.d, Pieces: firstPiece}})); len(to) != 1 {
		t.Fatalf("requested from %q, want p", to)
	}
	s.step(PieceStarted{Digest: s.d, Piece: 0, From: "p"})
	if _, refused := s.step(PieceRequested{From: "q", Digest: s.d, Piece: 0, Xfer: 1})[0].(RefusePiece); !refused {
		t.Error("the piece is served before a block of it is proven")
	}
	s.step(PieceStarted{Digest: s.d, Piece: 0, From: "p", Passable: true})
	told := false
	for _, a := range s.pass(haveBatch) {
		m, ok := a.(Send)
		if ok {
			_, ok = m.Msg.(Arriving)
		}
		told = told || ok && m.To == "q"
	}
	if !told {
		t.Error("q does not hear of the piece")
	}
	if _, served := s.step(PieceRequested{From: "q", Digest: s.d, Piece: 0, Xfer: 2})[0].(ServePiece); !served {
		t.Error("the piece is not served")
	}
	s.step(MemberLost{ID: "p"})
	if _, refused := s.step(PieceRequested{From: "q", Digest: s.d, Piece: 0, Xfer: 3})[0].(RefusePiece); !refused {
		t.Error("the piece is served although nobody sends the rest")
	}
}

// Two nodes that have the start of a piece must not wait for each other: after the loss of its
// sender, a node gets the rest only from a peer that has the whole piece.
func TestNodesDoNotWaitForEachOther(t *testing.T) {
	s := newPassing(t)
	s.step(Received{From: "p", Msg: Have{Digest: s.d, Pieces: firstPiece}})
	s.step(PieceStarted{Digest: s.d, Piece: 0, From: "p"})
	s.step(PieceStarted{Digest: s.d, Piece: 0, From: "p", Passable: true})
	s.step(Received{From: "q", Msg: Arriving{Digest: s.d, Pieces: firstPiece}})
	if to := requested(append(s.step(MemberLost{ID: "p"}), s.pass(tickInterval)...)); len(to) > 0 {
		t.Errorf("requested from %q, which may be waiting for this node", to)
	}
	if to := requested(s.step(Received{From: "q", Msg: Have{Digest: s.d, Pieces: firstPiece}})); len(to) != 1 {
		t.Errorf("requested from %q, want q, which has all of it now", to)
	}
}

// A node passes on a piece that is still arriving at its sender. If the sender takes the piece back, so
// does the node. Else the sender would ask the node for it, and each would wait for the other.
func TestRetractionIsPassedOn(t *testing.T) {
	s := newPassing(t)
	s.step(Received{From: "p", Msg: Arriving{Digest: s.d, Pieces: firstPiece}})
	s.step(PieceStarted{Digest: s.d, Piece: 0, From: "p", Passable: true})
	s.pass(haveBatch)
	acts := s.step(Received{From: "p", Msg: Arriving{Digest: s.d}})
	cancelled := slices.Contains(acts, Action(CancelPiece{To: "p", Digest: s.d}))
	told := slices.ContainsFunc(acts, func(a Action) bool {
		m, _ := a.(Send)
		news, ok := m.Msg.(Arriving)
		return ok && m.To == "q" && len(news.Pieces) == 0
	})
	if !cancelled || !told {
		t.Errorf("the request is cancelled: %v; q is told: %v", cancelled, told)
	}
}

// A Hello does not name the pieces that are still arriving at its sender. A node that gets such a
// piece from there goes on, until the sender takes the piece back.
func TestHelloLeavesArrivingPieces(t *testing.T) {
	s := newPassing(t)
	if to := requested(s.step(Received{From: "p", Msg: Arriving{Digest: s.d, Pieces: firstPiece}})); len(to) != 1 {
		t.Fatalf("requested from %q, want p", to)
	}
	cancelled := func(acts []Action) bool {
		return slices.ContainsFunc(acts, func(a Action) bool { _, is := a.(CancelPiece); return is })
	}
	if cancelled(s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: 4 << 20, Want: true, Have: NewBitmap(8)}})) {
		t.Error("a Hello ended the request")
	}
	if !cancelled(s.step(Received{From: "p", Msg: Arriving{Digest: s.d}})) {
		t.Error("the request goes on although the piece does not arrive there any more")
	}
	if to := requested(s.step(Received{From: "q", Msg: Have{Digest: s.d, Pieces: firstPiece}})); len(to) != 1 || to[0] != "q" {
		t.Errorf("requested from %q, want q", to)
	}
}

// A peer that announced an arriving piece and then lost its sender has done nothing wrong. It is
// asked again once it has the piece.
func TestPeerMayLoseAnArrivingPiece(t *testing.T) {
	for _, why := range []Failure{FailedNotFound, FailedReset, FailedTimeout} {
		s := newPassing(t)
		for range 10 {
			if to := requested(s.step(Received{From: "q", Msg: Arriving{Digest: s.d, Pieces: firstPiece}})); len(to) != 1 {
				t.Fatalf("failure %d: requested from %q, want q", why, to)
			}
			for _, a := range append(s.step(PieceFailed{Digest: s.d, Piece: 0, From: "q", Why: why}), s.pass(100*time.Millisecond)...) {
				switch a.(type) {
				case Quarantine, RequestPiece:
					t.Fatalf("failure %d brings %+v", why, a)
				}
			}
		}
		if to := requested(s.step(Received{From: "q", Msg: Have{Digest: s.d, Pieces: firstPiece}})); len(to) != 1 {
			t.Errorf("failure %d: requested from %q, want q", why, to)
		}
	}
}

// Fast pieces are requested whole. A small piece does not show that the others are fast.
func TestOnlySlowPiecesArePassedOn(t *testing.T) {
	const size = 4<<20 + 100
	s := newScript(t, "p")
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(9)})
	s.step(Received{From: "p", Msg: Hello{Digest: s.d, Size: size, Have: NewBitmap(9)}})
	for _, row := range []struct {
		piece    PieceIndex
		passable bool
	}{{8, true}, {0, true}, {1, false}} {
		asked := false
		for _, a := range s.step(Received{From: "p", Msg: Have{Digest: s.d, Pieces: []Units{{First: uint32(row.piece), Count: 1}}}}) {
			r, ok := a.(RequestPiece)
			asked = asked || ok && r.Piece == row.piece && r.Passable == row.passable
		}
		if !asked {
			t.Errorf("piece %d is not requested with passable %v", row.piece, row.passable)
		}
		s.step(PieceArrived{Digest: s.d, Piece: row.piece, From: "p", Took: time.Millisecond})
	}
}

// Only some of many neighbours hear of a piece that is arriving.
func TestFewHearOfArrivingPieces(t *testing.T) {
	var ids []PeerID
	for i := range maxFollowers + 1 {
		ids = append(ids, PeerID(rune('A'+i)))
	}
	s := newScript(t, ids...)
	s.want(8 << 20)
	s.step(Held{Digest: s.d, Size: 8 << 20, Have: NewBitmap(16)})
	for _, id := range ids {
		s.step(Received{From: id, Msg: Hello{Digest: s.d, Size: 8 << 20, Want: true, Have: NewBitmap(16)}})
	}
	s.step(Received{From: ids[0], Msg: Have{Digest: s.d, Pieces: firstPiece}})
	told := 0
	for _, a := range append(s.step(PieceStarted{Digest: s.d, Piece: 0, From: ids[0], Passable: true}), s.pass(haveBatch)...) {
		if m, ok := a.(Send); ok {
			if _, ok := m.Msg.(Arriving); ok {
				told++
			}
		}
	}
	if told != maxFollowers {
		t.Errorf("%d neighbours hear of the piece, want %d", told, maxFollowers)
	}
}
