package byterange

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// runsOf returns the runs of true values that lie within a run.
func runsOf(has []bool, within Run) (s Set) {
	for i := within.Off; i < within.End; i++ {
		switch {
		case !has[i]:
		case len(s) > 0 && s[len(s)-1].End == i:
			s[len(s)-1].End++
		default:
			s = append(s, Run{i, i + 1})
		}
	}
	return s
}

func TestSetBehavesLikeAnArray(t *testing.T) {
	const size = 80
	rng := rand.New(rand.NewPCG(1, 2))
	draw := func(longest int64) Run {
		off := rng.Int64N(size)
		return Run{off, min(off+rng.Int64N(longest), size)}
	}
	var s Set
	has := make([]bool, size)
	for range 5000 {
		r, add := draw(9), rng.IntN(2) == 0
		if add {
			s.Add(r)
		} else {
			s.Remove(r)
		}
		for i := r.Off; i < r.End; i++ {
			has[i] = add
		}
		if want := runsOf(has, Run{0, size}); !slices.Equal(s, want) {
			t.Fatalf("after %v (added: %v): %v, want %v", r, add, s, want)
		}
		part := draw(size)
		if got, want := s.Within(part), runsOf(has, part); !slices.Equal(got, want) {
			t.Fatalf("%v within %v: %v, want %v", s, part, got, want)
		}
	}
}

func TestWidenClosesTheSmallestGaps(t *testing.T) {
	s := Set{{0, 1}, {10, 11}, {13, 14}, {30, 31}, {32, 33}}
	s.Widen(3)
	if want := (Set{{0, 1}, {10, 14}, {30, 33}}); !slices.Equal(s, want) {
		t.Errorf("%v, want %v", s, want)
	}
}
