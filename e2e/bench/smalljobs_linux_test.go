package bench

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	tiny        = 2 << 10 // bytes of a tiny layer or file
	requests    = 500     // in a round of a job that repeats a request
	hubDistance = 100 * time.Millisecond
)

// BenchmarkSmallJobs measures the work of a host that starts many pods, or gets many small files.
func BenchmarkSmallJobs(b *testing.B) {
	runJobs(b, []job{
		{name: "Manifest", what: "500 GETs of a cached manifest, layers: %d", sizes: [2]int{1, 10}, run: cachedManifest, reference: "nginx", atMost: 5},
		{name: "LongManifest", what: "500 GETs of a cached manifest, layers: %d", sizes: [2]int{127, 1270}, run: cachedManifest, reference: "nginx", atMost: 5},
		{name: "Burst", what: "%d images at once from a peer, both nodes", sizes: [2]int{20, 200}, run: burstFromPeer, reference: "nginx", atMost: 8, peers: 1},
		{name: "TinyLayers", what: "%d tiny layers from the registry", sizes: [2]int{127, 1270}, run: tinyLayers, reference: "nginx", atMost: 5},
		{name: "Tag", what: "500 HEADs of a tag, among %d images", sizes: [2]int{10, 100}, run: headOfTag, reference: "nginx", atMost: 5},
		{name: "GetModel", what: "meshd get of %d small files from a far hub", sizes: [2]int{20, 200}, run: getModel, reference: "eight connections", atMost: 1.2, byClock: true},
		{name: "GetImage", what: "meshd get of %d layers, the command alone", sizes: [2]int{100, 1000}, run: getImage, reference: "a tenth of the layers", atMost: 15},
	})
}

// fill pulls images through a server.
func (g *rig) fill(s server, images ...rigImage) { harness.Must(g.b, each(4, images, s.pull)) }

func cachedManifest(g *rig, layers int) {
	img := g.newImage(layers, tiny)
	g.fill(g.meshd, img)
	g.warm(func(s server) error {
		return repeat(requests, func() error { return s.get(img.manifest) })
	})
}

// burstFromPeer compares a node and its peer with one nginx that reads the registry.
func burstFromPeer(g *rig, count int) {
	peer := server{url: "http://" + g.nodes[1].Mirror(), client: g.meshd.client}
	for g.b.Loop() {
		images := g.newImages(count, 3, 20<<10)
		g.fill(peer, images...)
		g.both(func(s server) error { return each(count, images, s.pull) })
	}
}

func tinyLayers(g *rig, layers int) {
	for g.b.Loop() {
		img := g.newImage(layers, tiny)
		g.both(func(s server) error { return s.pull(img) })
	}
}

func headOfTag(g *rig, count int) {
	images := g.newImages(count, 3, tiny)
	g.fill(g.meshd, images...)
	g.warm(func(s server) error {
		return repeat(requests/count, func() error {
			return each(1, images, func(img rigImage) error { return s.head(img.tag()) })
		})
	})
}

func getModel(g *rig, count int) {
	g.hub.Distance = hubDistance
	for g.b.Loop() {
		name, files := g.newModel(count)
		g.note(g.get("hf://"+name), g.downloadFromHub(name, files))
	}
}

// downloadFromHub lists a model and downloads its files, without a node.
func (g *rig) downloadFromHub(name string, files []resource) cost {
	list := []resource{{"/api/models/" + name + "/revision/main", -1}, {"/api/models/" + name + "/tree/main?recursive=true", -1}}
	return g.measure(server{url: g.hub.URL, client: g.nginx.client}, func(s server) error {
		return errors.Join(each(1, list, s.get), s.download("", files))
	})
}

func getImage(g *rig, layers int) {
	many, few := g.newImage(layers, tiny), g.newImage(layers/10, tiny)
	g.fill(g.meshd, many, few)
	for g.b.Loop() {
		g.note(g.get("docker://"+many.ref()), g.get("docker://"+few.ref()))
	}
}

// get runs `meshd get` with a new target.
func (g *rig) get(what string) cost {
	return g.command(g.nodes[0].GetCommand(g.b.Context(), g.b, what, "-o", filepath.Join(g.b.TempDir(), "target")))
}
