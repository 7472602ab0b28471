package swarm

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Whatever has been measured of the zones that have a piece, it may leave one of them.
func TestSomeZoneIsAlwaysASource(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := &env{}
		im := &imports{part: part{e, &blob{env: e}}, missing: rapid.Int64Range(0, 1e9).Draw(t, "missing")}
		for _, zone := range []string{"b", "c", "d", detourZone} {
			p := &path{}
			if rapid.Bool().Draw(t, "tried") {
				p.took = time.Duration(rapid.IntRange(1, 9).Draw(t, "took")) * time.Second
				p.best = 1e6 * float64(rapid.IntRange(1, 9).Draw(t, "rate"))
			}
			im.sources = append(im.sources, &source{zone: zone, path: p, have: FullBitmap(1)})
		}
		im.fullest = rapid.SampledFrom(append([]*source{nil}, im.sources...)).Draw(t, "fullest")
		if !slices.ContainsFunc(im.sources, func(s *source) bool { return im.mayLeave(0, s) }) {
			t.Fatal("the piece may leave no zone")
		}
	})
}
