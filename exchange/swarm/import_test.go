package swarm

import "testing"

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
	const size = 16 << 20
	s := newScript(t)
	s.step(Member{ID: "x", Zone: "b", Seed: true})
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
	if following != 4 || others != 8 || behind != 4 {
		t.Errorf("%d requests for arriving pieces, %d on other lines, then %d more; want 4, 8, 4", following, others, behind)
	}
}
