package netsim

import (
	_ "crypto/sha256" // for go-digest
	"fmt"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/spec"
)

// layer is one blob of the image that the hosts pull.
type layer struct {
	digest    digest.Digest
	layout    swarm.Layout
	presentIn []string // zones whose nodes have it at the start
	cached    []spec.Cached
}

// layers has the blobs of the image: list in the order of the scenario, and index to find a blob
// in that list by its digest.
type layers struct {
	list  []layer
	index map[digest.Digest]int32
}

func newLayers(s *spec.Scenario) *layers {
	l := &layers{index: map[digest.Digest]int32{}}
	for i, spec := range s.Layers {
		for k := range spec.Count {
			d := digest.FromString(fmt.Sprintf("%d %d %d", s.Seed, i, k))
			l.index[d] = int32(len(l.list))
			l.list = append(l.list, layer{digest: d, layout: swarm.LayoutOf(int64(spec.Size)), presentIn: spec.PresentIn, cached: spec.Cached})
		}
	}
	return l
}

// rename gives the blobs new digests, as if they belonged to another image. image is the number of
// that image.
func (l *layers) rename(image int) {
	clear(l.index)
	for i := range l.list {
		d := digest.FromString(fmt.Sprintf("%s %d", l.list[i].digest, image))
		l.list[i].digest, l.index[d] = d, int32(i)
	}
}

// find returns the index of a blob in the list, or -1 if the image has no blob with that digest.
func (l *layers) find(d digest.Digest) int32 {
	if len(l.list) == 1 && l.list[0].digest == d {
		return 0
	}
	if i, ok := l.index[d]; ok {
		return i
	}
	return -1
}
