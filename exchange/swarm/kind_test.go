package swarm

import "testing"

func TestKindOnlyWidens(t *testing.T) {
	const size = 4 << 20
	s := newScript(t)
	all := Wanted{Digest: s.d, Size: size, Class: Foreground, Origin: OriginRef{Registry: "r", Repository: "x"}}
	lazy := all
	lazy.Sparse = true
	oversized := lazy
	oversized.Oversized = true
	most := oversized
	most.Most = true
	for _, row := range []struct {
		name   string
		event  Event
		kind   kind
		pieces int
	}{
		{"a range", lazy, ranges, 0},
		{"its reader", Reading{Digest: s.d, Reader: 1, End: 1}, ranges, 1},
		{"no room for all", oversized, oversizedRanges, 1},
		{"over half is read", most, oversizedDownload, 1},
		{"another range", lazy, oversizedDownload, 1},
		{"all is wanted before the blob is open", all, wholePending, 1},
		{"the blob is open", Held{Digest: s.d, Size: size, Have: NewBitmap(8)}, whole, 8},
		{"a range beside the whole", most, whole, 8},
	} {
		s.step(row.event)
		b := s.c.blobs[s.d]
		if b.kind != row.kind || b.wantedPieces() != row.pieces {
			t.Fatalf("%s: kind %d fetches %d pieces, want kind %d and %d", row.name, b.kind, b.wantedPieces(), row.kind, row.pieces)
		}
	}
}

func TestOnlyLazyReadsPreferTheHostsMirrorToSeeds(t *testing.T) {
	for e, noSeeds := range map[Wanted]bool{
		{Sparse: true}:                                   false,
		{HasMirror: true}:                                false,
		{HasMirror: true, Sparse: true}:                  true,
		{HasMirror: true, Sparse: true, Rest: true}:      false,
		{HasMirror: true, Sparse: true, Oversized: true}: false,
	} {
		s := newScript(t)
		e.Digest = s.d
		e.Size = 4 << 20
		s.step(e)
		if got := s.c.blobs[s.d].noSeeds; got != noSeeds {
			t.Errorf("%+v: without seeds: %v", e, got)
		}
	}
}
