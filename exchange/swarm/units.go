package swarm

import "slices"

// runsOf returns a list of stripes or pieces as runs, in order.
func runsOf[N ~uint32](list []N) []Units {
	var out []Units
	for _, i := range slices.Sorted(slices.Values(list)) {
		u := uint32(i)
		if n := len(out); n > 0 && out[n-1].First+out[n-1].Count == u {
			out[n-1].Count++
		} else if n == 0 || u >= out[n-1].First+out[n-1].Count {
			out = append(out, Units{First: u, Count: 1})
		}
	}
	return out
}

// maxUnits is how many units of one message are looked at: as many as the largest blob has pieces.
const maxUnits = MaxBlobSize / MaxPieceSize

// eachUnit calls f for every unit of a list of runs, for maxUnits at most.
func eachUnit(list []Units, f func(uint32)) {
	left := uint32(maxUnits)
	for _, r := range list {
		n := min(r.Count, left)
		for u := range n {
			f(r.First + u)
		}
		left -= n
	}
}

// countIf returns how many elements of a list match.
func countIf[E any](list []E, match func(E) bool) (n int) {
	for _, e := range list {
		if match(e) {
			n++
		}
	}
	return n
}
