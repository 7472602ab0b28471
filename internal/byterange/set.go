package byterange

import (
	"cmp"
	"slices"
)

// Run is the bytes from offset Off up to End. It is empty unless Off is less than End.
type Run struct{ Off, End int64 }

// IsEmpty reports whether the run has no bytes.
func (r Run) IsEmpty() bool { return r.Off >= r.End }

// Set is a set of bytes. Its runs are in order, and do not touch each other.
type Set []Run

// firstEndingFrom returns the index of the first run that ends at off or later.
func (s Set) firstEndingFrom(off int64) int {
	i, _ := slices.BinarySearchFunc(s, off, func(r Run, off int64) int { return cmp.Compare(r.End, off) })
	return i
}

// Add adds the bytes of a run.
func (s *Set) Add(r Run) {
	if r.IsEmpty() {
		return
	}
	first := s.firstEndingFrom(r.Off)
	end := first
	for ; end < len(*s) && (*s)[end].Off <= r.End; end++ {
		r = Run{min(r.Off, (*s)[end].Off), max(r.End, (*s)[end].End)}
	}
	*s = slices.Replace(*s, first, end, r)
}

// Remove removes the bytes of a run.
func (s *Set) Remove(r Run) {
	if r.IsEmpty() {
		return
	}
	var rest []Run
	first := s.firstEndingFrom(r.Off)
	end := first
	for ; end < len(*s) && (*s)[end].Off < r.End; end++ {
		rest = append(rest, Run{(*s)[end].Off, r.Off}, Run{r.End, (*s)[end].End})
	}
	*s = slices.Replace(*s, first, end, slices.DeleteFunc(rest, Run.IsEmpty)...)
}

// Within returns the bytes of the set that lie in a run.
func (s Set) Within(r Run) (part Set) {
	for _, run := range s[s.firstEndingFrom(r.Off+1):] {
		common := Run{max(run.Off, r.Off), min(run.End, r.End)}
		if common.IsEmpty() {
			break
		}
		part = append(part, common)
	}
	return part
}

// Widen closes the smallest gaps until the set has at most limit runs. limit has to be positive.
func (s *Set) Widen(limit int) {
	for len(*s) > limit {
		smallest := Run{(*s)[0].End, (*s)[1].Off}
		for i := 2; i < len(*s); i++ {
			if gap := (Run{(*s)[i-1].End, (*s)[i].Off}); gap.End-gap.Off < smallest.End-smallest.Off {
				smallest = gap
			}
		}
		s.Add(smallest)
	}
}
