package swarm

import (
	"testing"
	"time"
)

// Two connections share a slow origin, which then proves quick elsewhere. They are replaced only if they
// do not follow: what they have of their pieces would be read again.
func TestConnectionGetsTimeToFollowQuickerOrigin(t *testing.T) {
	const size, pieces = 256 << 20, 12
	s := newScript(t)
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
	s.step(Reading{Digest: s.d, Reader: 1, End: -1})
	s.step(Reading{Digest: s.d, Reader: 2, Off: size / 2, End: -1})
	s.pass(time.Second)
	fetches := s.c.blobs[s.d].origin.fetches
	if len(fetches) != 2 {
		t.Fatalf("%d fetches, want 2", len(fetches))
	}
	first, second := fetches[0], fetches[1]
	bring := func(f *fetch) { s.step(OriginPiece{Digest: s.d, Fetch: f.id, Piece: f.next}) }
	s.step(OriginSized{Digest: s.d, Fetch: first.id, Size: size, Ranges: true})
	s.step(OriginSized{Digest: s.d, Fetch: second.id, Size: size, Ranges: true})
	for range pieces {
		s.pass(time.Second)
		bring(first)
		bring(second)
	}
	s.c.origins.of("r").near = 100e6
	if s.pass(ProgressInterval); second.replacedAt != 0 || first.replacedAt != 0 {
		t.Fatal("a connection is replaced before its next report")
	}
	if s.pass(2 * ProgressInterval); second.replacedAt == 0 && first.replacedAt == 0 {
		t.Error("no connection is replaced, although both stay slow")
	}
}
