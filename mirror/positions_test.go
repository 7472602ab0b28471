package mirror

import (
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestLayerOnDifferentLowerLayersHasNoPosition(t *testing.T) {
	for name, row := range map[string]struct {
		other     []int // the layers of a second image; the first has 1, 2 and 3
		numbers   []uint16
		expedited []int
	}{
		"the same base":    {[]int{1, 2, 4}, []uint16{1, 2, 3}, nil},
		"another base":     {[]int{4, 2}, []uint16{1, 0, 3}, []int{2}},
		"a layer left out": {[]int{1, 3}, []uint16{1, 2, 0}, []int{3}},
	} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.push("first", []int{1, 2, 3}, nil)
			w.push("second", row.other, nil)
			w.get("manifests/first")
			w.get("manifests/second")
			var expedited []digest.Digest
			for _, n := range row.expedited {
				expedited = append(expedited, w.layerDigest(n))
			}
			if !slices.Equal(w.ahead.expedited, expedited) {
				w.t.Errorf("expedited %v, want %v", w.ahead.expedited, expedited)
			}
			w.get("manifests/first") // the second image may still be on its way
			for i, want := range row.numbers {
				if got := w.positions.of(w.layerDigest(i + 1)).Number; got != want {
					w.t.Errorf("layer %d has the number %d, want %d", i+1, got, want)
				}
			}
		})
	}
}
