package mirror

import (
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestLayerOnDifferentLowerLayersHasNoPosition(t *testing.T) {
	for name, row := range map[string]struct {
		pause     time.Duration // between the two manifests
		other     []int         // the layers of a second image; the first has 1, 2 and 3
		numbers   []uint16
		expedited []int
	}{
		"the same base":             {0, []int{1, 2, 4}, []uint16{1, 2, 3}, nil},
		"another base":              {0, []int{4, 2}, []uint16{1, 0, 3}, []int{2}},
		"a layer left out":          {0, []int{1, 3}, []uint16{1, 2, 0}, []int{3}},
		"another base, a day later": {24 * time.Hour, []int{4, 2}, []uint16{1, 2, 3}, nil},
	} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.push("first", []int{1, 2, 3}, nil)
			w.push("second", row.other, nil)
			w.get("manifests/first")
			time.Sleep(row.pause)
			w.get("manifests/second")
			var expedited []digest.Digest
			for _, n := range row.expedited {
				expedited = append(expedited, w.layerDigest(n))
			}
			if !slices.Equal(w.ahead.expedited, expedited) {
				w.t.Errorf("expedited %v, want %v", w.ahead.expedited, expedited)
			}
			for i, want := range row.numbers {
				if got := w.positions.of(blobIn{oci.Ref{Registry: "registry.test", Repository: "team/app"}, w.layerDigest(i + 1)}).Number; got != want {
					w.t.Errorf("layer %d has the number %d, want %d", i+1, got, want)
				}
			}
		})
	}
}

func TestLatestImageGivesThePositions(t *testing.T) {
	runPrefetchTest(t, "also if it was read before", func(w *prefetchWorld) {
		w.push("first", []int{1, 2}, nil)
		w.push("second", []int{1, 3}, nil)
		shared := blobIn{oci.Ref{Registry: "registry.test", Repository: "team/app"}, w.layerDigest(1)}
		var images []uint32
		for _, tag := range []string{"first", "first", "second", "first"} {
			w.get("manifests/" + tag)
			images = append(images, w.positions.of(shared).Image)
		}
		if first := images[0]; images[1] != first || images[2] == first || images[3] != first {
			w.t.Errorf("the shared layer is in the images %v", images)
		}
	})
}
