package bench

import (
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/harness"
)

// BenchmarkInterfaces measures the ways into a node other than a pull from its mirror.
func BenchmarkInterfaces(b *testing.B) {
	kib := [2]int{4, 64 << 10}
	runJobs(b, []job{
		{name: "Proxy", what: "proxy with TLS, cached blobs of %d KiB", sizes: kib, run: throughProxy, reference: "nginx"},
		{name: "Push", what: "pushes of %d KiB", sizes: kib, run: pushBlobs, reference: "nginx"},
		{name: "ColdGateway", what: "gateway, new files of %d KiB", sizes: kib, run: coldGateway, reference: "nginx"},
		{name: "WarmGateway", what: "gateway, cached files of %d KiB", sizes: kib, run: warmGateway, reference: "nginx"},
		{name: "ColdModel", what: "a new model of %d small files", sizes: [2]int{100, 1000}, run: coldModel, reference: "nginx"},
		{name: "WarmModel", what: "a cached model of %d small files", sizes: [2]int{100, 1000}, run: warmModel, reference: "nginx"},
		{name: "GetWarmModel", what: "meshd get of %d cached files, the command alone", sizes: [2]int{100, 1000}, run: getWarmModel, reference: "curl"},
		{name: "PreheatImage", what: "preheat of %d tiny layers", sizes: [2]int{100, 1000}, run: preheatImage, reference: "a pull through nginx"},
		{name: "PreheatModel", what: "preheat of %d small files from a far hub", sizes: [2]int{20, 200}, run: preheatModel, reference: "eight connections", byClock: true},
		{name: "Monitoring", what: "20 times /metrics and /v1/status, with %d blobs", sizes: [2]int{500, 5000}, run: monitoring, reference: "an empty cache"},
		{name: "CacheList", what: "/v1/cache with %d blobs", sizes: [2]int{500, 5000}, run: cacheList, reference: "ls -lR"},
	})
}

// transfers returns how many blobs or files of a size make a round: at most 128 MiB.
func transfers(kib int) int { return min(requests, (128<<10)/kib) }

func throughProxy(g *rig, kib int) {
	img := g.newImage(1, kib<<10)
	g.meshd, g.nginx = g.meshdTLS, g.nginxTLS
	g.fill(g.meshd, img)
	g.warm(func(s server) error {
		return repeat(transfers(kib), func() error { return s.get(img.blobs[0]) })
	})
}

func pushBlobs(g *rig, kib int) {
	data := randomBytes(kib << 10)
	d := digest.FromBytes(data)
	g.warm(func(s server) error {
		return repeat(transfers(kib), func() error { return s.push(data, d) })
	})
}

func coldGateway(g *rig, kib int) {
	for g.b.Loop() {
		files := g.newFiles(transfers(kib), kib<<10)
		g.both(func(s server) error { return each(1, files, s.get) })
		g.files.Clear()
	}
}

func warmGateway(g *rig, kib int) {
	files := g.newFiles(transfers(kib), kib<<10)
	work := func(s server) error { return each(1, files, s.get) }
	harness.Must(g.b, work(g.meshd)) // a file without a digest is served from the cache after two reads
	g.warm(work)
}

func coldModel(g *rig, count int) {
	for g.b.Loop() {
		_, files := g.newModel(count)
		g.both(func(s server) error { return s.download("/hf", files) })
	}
}

func warmModel(g *rig, count int) {
	_, files := g.newModel(count)
	g.warm(func(s server) error { return s.download("/hf", files) })
}

// getWarmModel compares `meshd get` with curl, which neither verifies nor syncs. Both read the node.
func getWarmModel(g *rig, count int) {
	harness.NeedPrograms(g.b, "curl")
	name, files := g.newModel(count)
	g.get("hf://" + name)
	args := []string{"-sSf", "--parallel", "--parallel-max", "8", "--remote-name-all"}
	for _, f := range files {
		args = append(args, g.meshd.url+"/hf"+f.path)
	}
	for g.b.Loop() {
		curl := exec.Command("curl", args...)
		curl.Dir = g.b.TempDir()
		g.note(g.get("hf://"+name), g.command(curl))
	}
}

// preheat returns what it costs the node to preheat an image or a model.
func (g *rig) preheat(what string) cost {
	return g.measure(g.meshd, func(server) error {
		if j := g.nodes[0].Preheat(g.b, what, "--scope", "all"); j.State != "succeeded" {
			return errors.New(j.Reason)
		}
		return nil
	})
}

func preheatImage(g *rig, layers int) {
	for g.b.Loop() {
		img := g.newImage(layers, tiny)
		g.note(g.preheat(img.ref()), g.measure(g.nginx, func(s server) error { return s.pull(img) }))
	}
}

func preheatModel(g *rig, count int) {
	g.hub.Distance = hubDistance
	for g.b.Loop() {
		name, files := g.newModel(count)
		g.note(g.preheat("hf://"+name), g.downloadFromHub(name, files))
	}
}

// fillCache pulls images of ten blobs each, their manifests included.
func (g *rig) fillCache(blobs int) { g.fill(g.meshd, g.newImages(blobs/10, 8, tiny)...) }

func monitoring(g *rig, blobs int) {
	poll := func(g *rig) cost {
		admin := g.meshd
		admin.url = "http://" + g.nodes[0].Admin()
		return g.measure(admin, func(s server) error {
			return repeat(20, func() error { return each(1, []resource{{"/metrics", -1}, {"/v1/status", -1}}, s.get) })
		})
	}
	empty := startRig(g.b, 1)
	g.fillCache(blobs)
	for g.b.Loop() {
		g.note(poll(g), poll(empty))
	}
}

func cacheList(g *rig, blobs int) {
	g.fillCache(blobs)
	node := g.nodes[0]
	for g.b.Loop() {
		listed := g.measure(g.meshd, func(server) error { return node.GetWithToken("/v1/cache", new(json.RawMessage)) })
		g.note(listed, g.command(exec.Command("ls", "-lR", filepath.Join(node.Dir, "blobs"))))
	}
}
