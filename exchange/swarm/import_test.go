package swarm

import (
	"testing"
	"time"
)

// A piece has just come from a neighbour in another zone, and the blob then turns out to have another
// size. What that neighbour has of it is not known until it says so again.
func TestImportAfterTheSizeHasChanged(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: "x", Zone: "b"})
	s.step(Member{ID: "y", Zone: "b"})
	const wrong, size = 4 << 20, 6 << 20
	full := func(size int64) Bitmap { return FullBitmap(LayoutOf(size).Pieces()) }
	s.want(wrong)
	s.step(Held{Digest: s.d, Size: wrong, Have: NewBitmap(LayoutOf(wrong).Pieces())})
	s.step(Received{From: "x", Msg: Hello{Digest: s.d, Size: wrong, Have: full(wrong)}})
	s.step(PieceArrived{Digest: s.d, Piece: 0, From: "x"})
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})

	for _, a := range s.step(Received{From: "y", Msg: Hello{Digest: s.d, Size: size, Have: full(size)}}) {
		if r, ok := a.(RequestPiece); ok && r.To == "y" {
			return
		}
	}
	t.Error("no piece is requested from the neighbour that has all")
}

// A request for a piece that is still arriving at a far peer has its line for itself, until the peer
// has all of the piece.
func TestLineOpensWhenItsPieceIsWhole(t *testing.T) {
	const size = 128 << 20
	s := newScript(t)
	s.step(Member{ID: "x", Zone: "b", Seed: true, RTT: 200 * time.Millisecond}) // with a large first window
	none := NewBitmap(LayoutOf(size).Pieces())
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: none})
	s.step(Received{From: "x", Msg: Members{Digest: s.d, Peers: []MemberRef{{ID: "me", Zone: "a"}}}})
	s.step(Received{From: "x", Msg: Hello{Digest: s.d, Size: size, Have: none, Want: true}})
	tell := func(msg Message) (requests int) {
		for _, a := range append(s.step(Received{From: "x", Msg: msg}), s.pass(tickInterval)...) {
			if _, ok := a.(RequestPiece); ok {
				requests++
			}
		}
		return requests
	}
	following := tell(Arriving{Digest: s.d, Pieces: []Units{{First: 0, Count: 4}}})
	others := tell(Have{Digest: s.d, Pieces: []Units{{First: 4, Count: 28}}})
	behind := tell(Have{Digest: s.d, Pieces: []Units{{First: 0, Count: 4}}})
	if following != 4 || others != 4*coldQueued || behind != 4*(coldQueued-1) {
		t.Errorf("%d requests for arriving pieces, %d on other lines, then %d more; want 4, 16, 12", following, others, behind)
	}
}

// A piece from another zone takes many times as long as one from ours. That must not make its sender
// look slower than a peer that has sent nothing yet, and whose lines are cold.
func TestImporterStaysWithItsWarmPeer(t *testing.T) {
	const size, rtt = 64 << 20, 40 * time.Millisecond
	s := newScript(t)
	s.step(Member{ID: "near", Zone: "a"})
	s.step(Member{ID: "warm", Zone: "b", Seed: true, RTT: rtt})
	s.step(Member{ID: "cold", Zone: "b", Seed: true, RTT: rtt})
	first := NewBitmap(LayoutOf(size).Pieces())
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: first.Clone()})
	for _, id := range []PeerID{"warm", "cold"} {
		s.step(Received{From: id, Msg: Members{Digest: s.d, Peers: []MemberRef{{ID: "me", Zone: "a"}}}})
		s.step(Received{From: id, Msg: Hello{Digest: s.d, Size: size, Have: first.Clone()}})
	}
	s.step(PieceArrived{Digest: s.d, Piece: 0, From: "near", Took: time.Millisecond})
	s.step(MemberLost{ID: "near"})
	ask := func(p uint32, from ...PeerID) (asked []PeerID) {
		b := s.c.blobs[s.d]
		for _, id := range from {
			b.neighbours.setHave(s.c.member(id).in(b), Hello{Size: size, Have: only(size, PieceIndex(p))})
		}
		for _, a := range s.pass(tickInterval) {
			if r, ok := a.(RequestPiece); ok {
				asked = append(asked, r.To)
			}
		}
		return asked
	}
	if asked := ask(1, "warm"); len(asked) != 1 {
		t.Fatalf("the first piece is requested from %v", asked)
	}
	s.pass(6 * rtt)
	s.step(PieceArrived{Digest: s.d, Piece: 1, From: "warm", Took: 6 * rtt})
	if asked := ask(2, "warm", "cold"); len(asked) != 1 || asked[0] != "warm" {
		t.Errorf("the second piece is requested from %v", asked)
	}
}

// only returns the bitmap of a blob with one piece.
func only(size int64, p PieceIndex) Bitmap {
	have := NewBitmap(LayoutOf(size).Pieces())
	have.Set(p)
	return have
}
