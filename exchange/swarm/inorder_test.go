package swarm

import (
	"slices"
	"testing"
)

func TestHostThatPullsAloneFetchesInOrder(t *testing.T) {
	const size = 200 * MinPieceSize
	for name, row := range map[string]struct {
		readers []int64      // the pieces at which they begin
		other   Member       // lacks the blob too
		want    []PieceIndex // the first requests; nil: not in order
	}{
		"one client":          {readers: []int64{0}, want: []PieceIndex{0, 1, 2, 3, 4, 5}},
		"no client yet":       {want: []PieceIndex{0, 1, 2, 3, 4, 5}},
		"a client resumes":    {readers: []int64{197}, want: []PieceIndex{197, 198, 199, 0, 1, 2}},
		"parallel ranges":     {readers: []int64{0, 63}, want: []PieceIndex{0, 63, 1, 64, 2, 65}},
		"beside a seed":       {[]int64{0}, Member{ID: "other", Zone: "a", Seed: true}, []PieceIndex{0, 1, 2, 3, 4, 5}},
		"beside another host": {[]int64{0}, Member{ID: "other", Zone: "a"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t, "holder")
			s.step(Wanted{Digest: s.d, Size: size, Class: Foreground, Origin: OriginRef{Registry: "r", Repository: "x"}})
			for i, p := range row.readers {
				s.step(Reading{Digest: s.d, Reader: uint64(i + 1), Off: p * MinPieceSize, End: -1})
			}
			s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
			if row.other.ID != "" {
				s.step(row.other)
				s.have(size, true, row.other.ID)
			}
			var got []PieceIndex
			for _, a := range s.have(size, false, "holder") {
				if r, ok := a.(RequestPiece); ok && len(got) < 6 {
					got = append(got, r.Piece)
				}
			}
			if row.want == nil && slices.IsSorted(got) || row.want != nil && !slices.Equal(got, row.want) {
				t.Errorf("requested %v, want %v", got, row.want)
			}
		})
	}
}
