package swarm

import (
	"slices"
	"testing"
	"time"
)

func TestRefusedRangeIsNotRequestedAgain(t *testing.T) {
	s := newScript(t)
	begun, _ := fetchesOf(append(s.want(-1), s.pass(time.Second)...))
	refuse := func() {
		begun, _ = fetchesOf(s.step(OriginFailed{Digest: s.d, Fetch: begun[0].Fetch, Kind: OriginNoRange}))
	}
	refuse()
	if len(begun) != 1 || begun[0].Bytes != 0 {
		t.Fatalf("after a refused range: %+v, want one request for all", begun)
	}
	refuse()
	if len(begun) > 0 {
		t.Errorf("the request for all is repeated without a pause: %+v", begun)
	}
}

func TestSizeOfAWrongBlobIsForgotten(t *testing.T) {
	const short, size = 500, 1000
	s := newScript(t)
	s.want(short)
	acts := s.step(Held{Digest: s.d, Size: short, Have: NewBitmap(1)})
	begun, _ := fetchesOf(append(acts, s.pass(time.Second)...))
	s.step(OriginPiece{Digest: s.d, Fetch: begun[0].Fetch, Hash: Hash{1}})
	s.step(VerifyFailed{Digest: s.d})
	if acts := s.want(size); !slices.Contains(acts, Action(OpenBlob{Digest: s.d, Size: size})) {
		t.Errorf("the next session does not open %d bytes: %+v", size, acts)
	}
}

func TestWholeBlobAskedForWhileRangesAreVerified(t *testing.T) {
	const size = 4 << 20
	d, ref := newScript(t).d, OriginRef{Registry: "r", Repository: "x"}
	for name, failure := range map[string]Event{
		"wrong digest": VerifyFailed{Digest: d},
		"damaged disk": PiecesLost{Digest: d, Pieces: FullBitmap(8)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSeedScript(t)
			s.step(Wanted{Digest: d, Size: size, Origin: ref, Sparse: true})
			s.step(Held{Digest: d, Size: size, Have: FullBitmap(8), FromRanges: true})
			s.step(Received{From: "host", Msg: AskSeed{Digest: d, Size: size, Origin: ref}})
			reserves := slices.ContainsFunc(s.step(failure), func(a Action) bool { _, ok := a.(ReserveBlob); return ok })
			if b := s.c.blobs[d]; !reserves || b.wantedPieces() != 8 {
				t.Errorf("kind %d fetches %d of 8 pieces; room reserved: %t", b.kind, b.wantedPieces(), reserves)
			}
		})
	}
}
