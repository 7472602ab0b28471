package swarm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
)

// A liar has signed wrong hashes, and the arbiter says that the liar has the blob already. After the
// failed verification this node has to read the origin after handoverTime, and to ask the liar for nothing.
func TestFailedVerificationDoesNotWaitForLiar(t *testing.T) {
	const size = 1 << 20
	s := newSeedScript(t)
	for i := 0; ; i++ { // the other seed has to be the arbiter
		s.d = digest.FromString(fmt.Sprint(i))
		s.want(size)
		if s.c.blobs[s.d].discovery.arbiterOf(ScopeOrigin, 0) == "other" {
			break
		}
	}
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(2)})
	full := Hello{Digest: s.d, Size: size, Have: FullBitmap(2)}
	s.step(Received{From: "host", Msg: full})
	for p := range PieceIndex(2) {
		s.step(PieceArrived{Digest: s.d, Piece: p, From: "host", Attester: "host", Hash: Hash{1}, Took: 1})
	}
	s.pass(DefaultConfig().Discover)
	acts := s.step(VerifyFailed{Digest: s.d})
	acts = append(acts, s.step(Received{From: "host", Msg: full})...)
	acts = append(acts, s.pass(handoverTime+tickInterval)...)
	again := s.step(Received{From: "other", Msg: Verdict{
		Digest: s.d, Scope: ScopeOrigin, Denied: []Denial{{Units: Units{Count: 1}, Holder: "host", Done: true}},
	}})
	for _, a := range append(acts, again...) {
		if r, ok := a.(RequestPiece); ok {
			t.Errorf("piece %d is requested from %s", r.Piece, r.To)
		}
	}
	if s.follow(again); s.last.Digest != s.d {
		t.Error("the node does not read the origin")
	}
}

// A liar that signed wrong hashes is neither arbiter nor seed of the blob any more, not even after it
// has left and come back.
func TestRejectedPeerComesBack(t *testing.T) {
	const size = 1 << 20
	s := newSeedScript(t)
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(1)})
	s.step(Received{From: "other", Msg: Hello{Digest: s.d, Size: size, Have: FullBitmap(1)}})
	s.step(PieceArrived{Digest: s.d, Piece: 0, From: "other", Attester: "other", Hash: Hash{1}, Took: 1})
	s.step(VerifyFailed{Digest: s.d})
	s.step(MemberLost{ID: "other"})
	s.step(Member{ID: "other", Zone: "a", Seed: true})
	ds := &s.c.blobs[s.d].discovery
	if m := s.c.member("other"); slices.Contains(ds.arbiters(ScopeOrigin), m) || slices.Contains(ds.willingSeeds(), m) {
		t.Error("the peer is an arbiter or a seed again")
	}
}
