//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// modelFile is the name of the only file of each model.
const modelFile = "model.safetensors"

// stock puts new images, files and models on the origins, so that each pull has to go to one. Only
// the goroutine that plays an episode uses it.
type stock struct {
	day    *day
	rng    *rand.Rand
	prefix string // of all names
	made   int
}

func (s *stock) name() string {
	s.made++
	return fmt.Sprintf("%s-%d", s.prefix, s.made)
}

// fork returns a stock for images that another goroutine may use.
func (s *stock) fork() *stock { return &stock{day: s.day, rng: fork(s.rng), prefix: s.name()} }

// size returns a random size of two pieces and a part of a third.
func (s *stock) size() int64 { return harness.MiB + 1 + s.rng.Int64N(swarm.MinPieceSize-1) }

func (s *stock) content(size int64) content { return content{s.name(), size} }

func (s *stock) image(g *registry, sizes ...int64) *image {
	var layers []*layer
	for _, size := range sizes {
		c := s.content(size)
		layers = append(layers, newLayer(c, c.digest()))
	}
	return g.addImage(s.name(), layers...)
}

// model adds a model to the hub. The content of its file has the name of the model.
func (s *stock) model() content {
	c := s.content(s.size())
	path := "models/" + c.name
	s.day.hub.Add(path, hubtest.Repository{})
	s.day.hub.Commit(path, "main", map[string][]byte{modelFile: c.bytes(c.whole())})
	s.day.models = append(s.day.models, path)
	return c
}

// spans returns n random spans of a content, each in its own nth of it.
func (s *stock) spans(c content, n int64) (spans []span) {
	each := c.size / max(n, 1)
	for i := range n {
		off := s.rng.Int64N(each)
		spans = append(spans, span{i*each + off, 1 + s.rng.Int64N(min(each-off, 256<<10))})
	}
	return spans
}

// orders returns an order of each kind that an origin has, each for something new.
func (s *stock) orders(o *origin) []order {
	g := s.day.registryOf(o)
	if g == nil {
		whole, part := s.model(), s.model()
		return []order{modelOrder(whole), modelOrder(part, s.spans(part, 1)...)}
	}
	one, several, file := s.image(g, s.size()), s.image(g, s.size()), s.content(s.size())
	return []order{
		imageOrder(s.image(g, s.size(), 1+s.rng.Int64N(64<<10))),
		rangeOrder(one, s.spans(one.layers[0].content, 1)...),
		rangeOrder(several, s.spans(several.layers[0].content, 3)...),
		fileOrder(g.addFile(file), file, s.spans(file, s.rng.Int64N(2))...),
	}
}

func (d *day) origins() []*origin {
	return []*origin{&d.registries[0].origin, &d.registries[1].origin, &d.hubFront}
}

// registryOf returns the registry behind an origin, or nil for the hub.
func (d *day) registryOf(o *origin) *registry {
	for _, g := range d.registries {
		if o == &g.origin {
			return g
		}
	}
	return nil
}
