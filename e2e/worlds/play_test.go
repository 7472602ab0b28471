//go:build linux

package worlds

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/exchange/store"
)

// record is what has happened in a step.
type record struct {
	results   []result // of its pulls
	responses []response
	before    []hostState // after the step's event
	after     []hostState
	busy      bool // the mesh did not become idle
}

// hostState is what a node says about itself.
type hostState struct {
	OriginBytes map[string]int64 `json:"origin_bytes"` // by reason
	Store       struct{ Bytes int64 }
	Quarantined []struct {
		Why   string
		Until time.Time
	}
	at       time.Time
	stored   map[*blob]int64 // bytes
	complete map[*blob]bool
	evicted  map[*blob]int64 // bytes, since the node's start
}

// game is a world that is being played.
type game struct {
	world
	t       *testing.T
	images  *catalog
	sources *sources
	mesh    *harness.Mesh
	disk    *disk            // of the host with a small disk; nil if there is none
	named   map[string]*blob // files without a digest, by the names that caches have listed
}

// play starts the sources and nodes of a world, and runs its steps.
func play(t *testing.T, w world, images *catalog) (records []record) {
	n := harness.NewNetwork(t)
	g := &game{world: w, t: t, images: images, sources: startSources(t, n, w, images), named: map[string]*blob{}}
	g.mesh = &harness.Mesh{Net: n, Origin: "http://" + g.sources.nowhere, Dir: t.TempDir(), Env: harness.IgnoreHost(t)}
	var specs []harness.NodeSpec
	var flags [][]string
	for i, h := range w.hosts {
		spec := harness.NodeSpec{Zone: h.zone, Seed: h.seed}
		if h.smallDisk {
			g.disk = mountDisk(t, filepath.Join(g.mesh.Dir, "disk"))
			spec.Parent = g.disk.dir
		}
		specs = append(specs, spec)
		flags = append(flags, g.prepareHost(h, filepath.Join(g.mesh.Dir, fmt.Sprint("host-", i+1))))
	}
	g.mesh.FlagsOf = func(n *harness.Node) []string { return flags[slices.Index(g.mesh.Nodes, n)] }
	g.mesh.Start(t, specs...)
	for i := range w.steps {
		r := g.playStep(i)
		records = append(records, r)
		if r.busy || slices.ContainsFunc(r.results, func(r result) bool { return errors.Is(errors.Join(r.failures...), errGaveUp) }) {
			break // further steps would take as long
		}
	}
	return records
}

// prepareHost writes the files that a host has apart from meshd's own, and returns the node's flags.
func (g *game) prepareHost(h host, dir string) []string {
	write := func(name string, data []byte) string {
		name = filepath.Join(dir, name)
		harness.Must(g.t, os.MkdirAll(filepath.Dir(name), 0o700))
		harness.Must(g.t, os.WriteFile(name, data, 0o600))
		return name
	}
	s := g.sources
	registry := s.registry + "=https://" + s.registry + ",ca=" + s.ca
	hub := "huggingface.co=http://" + s.hub
	if h.password != "" {
		hub += ",credentials=" + write("token", []byte(h.password))
		registry += ",credentials=" + write("credentials", []byte(harness.User+":"+h.password))
	}
	if h.seed && g.registry == storageOfSeed {
		registry += ",cert=" + s.cert + ",key=" + s.key
	}
	flags := []string{"--registry", registry, "--default-registry", s.registry, "--mirrors-from", filepath.Join(dir, "certs.d")}
	flags = append(flags, "--registry", hub, "--gateway-allow", s.files, "--gateway-allow", s.storage)
	if g.seedsReadFiles {
		flags = append(flags, "--files-allow", s.files, "--files-allow", s.storage)
	}
	if h.smallDisk {
		flags = append(flags, "--min-free", fmt.Sprint(diskMinFree))
	}
	if h.mirror {
		write("certs.d/_default/hosts.toml", fmt.Appendf(nil, "[host.%q]\n[host.%q]\n", "http://127.0.0.1:65001", "http://"+s.mirror))
	}
	if h.cache > 0 {
		flags = append(flags, "--cache-size", fmt.Sprint(h.cache))
	}
	if h.diskFull {
		flags = append(flags, "--min-free", "1000TiB")
	}
	if h.containerd != "" {
		for i, layer := range g.images.latest[h.containerd].layers {
			data := layer.data
			if i == 0 && h.damaged {
				data = bytes.Clone(data)
				data[len(data)/3] ^= 1
			}
			write("content/blobs/"+strings.Replace(layer.digest, ":", "/", 1), data)
		}
		flags = append(flags, "--containerd-content", filepath.Join(dir, "content"))
	}
	return flags
}

func (g *game) playStep(number int) record {
	s := g.steps[number]
	if s.event != noEvent {
		n := g.mesh.Nodes[s.eventAt]
		if s.event == restart {
			harness.Must(g.t, n.Terminate(g.t, time.Minute))
		}
		n.Kill()
		n.Start(g.t)
		g.mesh.WaitJoined(g.t)
	}
	r := record{before: g.states(), results: make([]result, len(s.pulls))}
	g.sources.beginStep(number)
	var clients []func() error
	for i, p := range s.pulls {
		c := &client{
			pull: p, t: g.t, node: g.mesh.Nodes[p.host], sources: g.sources, disk: g.disk, content: g.content[p.repo],
			image: g.imageOf(p, g.images), private: slices.Contains(g.private, p.repo),
		}
		clients = append(clients, func() error { r.results[i] = c.run(); return nil })
	}
	harness.Concurrently(g.t, clients...)
	r.busy = !g.waitUntilIdle()
	if g.disk != nil {
		harness.Must(g.t, g.disk.free())
	}
	r.after, r.responses = g.states(), g.sources.endStep()
	return r
}

// waitUntilIdle waits for what goes on after the clients have left, such as the copies of a seed.
// Those begin a moment later, so the mesh has to be idle twice in a row. It returns false if a
// minute passes first.
func (g *game) waitUntilIdle() bool {
	deadline := time.Now().Add(time.Minute)
	for idle := 0; idle < 2; {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(100 * time.Millisecond)
		idle++
		if !g.sources.idle() || slices.ContainsFunc(g.mesh.Nodes, func(n *harness.Node) bool { return n.Status(g.t).Pulls.N > 0 }) {
			idle = 0
		}
	}
	return true
}

func (g *game) states() (all []hostState) {
	for _, n := range g.mesh.Nodes {
		s := hostState{at: time.Now(), stored: map[*blob]int64{}, complete: map[*blob]bool{}}
		g.ask(n, "/v1/status", &s)
		var cache struct {
			Blobs []struct {
				Name     string
				Size     int64
				Bytes    int64
				Complete bool
			}
		}
		g.ask(n, "/v1/cache", &cache)
		for _, listed := range cache.Blobs {
			if store.IsFile(digest.Digest(listed.Name)) {
				g.named[listed.Name] = g.images.layerOfSize(listed.Size)
			}
			if b := g.layerNamed(listed.Name); b != nil {
				s.stored[b] += listed.Bytes
				s.complete[b] = s.complete[b] || listed.Complete
			}
		}
		s.evicted = g.evictions(n)
		all = append(all, s)
	}
	return all
}

// layerNamed returns the layer that has this name in a cache, or nil.
func (g *game) layerNamed(name string) *blob {
	content, _ := store.Content(digest.Digest(name))
	if b := g.images.blobs[content.String()]; b != nil && b != b.of.config {
		return b
	}
	return g.named[name]
}

var evictionLine = regexp.MustCompile(`blob evicted\s+\{"blob": "([^"]+)", "bytes": (\d+)`)

// evictions returns how many bytes of each layer a node has evicted. Only its log names the layers.
func (g *game) evictions(n *harness.Node) map[*blob]int64 {
	evicted := map[*blob]int64{}
	for _, line := range evictionLine.FindAllStringSubmatch(n.Output(), -1) {
		size, err := strconv.ParseInt(line[2], 10, 64)
		harness.Must(g.t, err)
		if b := g.layerNamed(line[1]); b != nil {
			evicted[b] += size
		}
	}
	return evicted
}

// ask reads from a node's admin API, with the token that it takes to see private blobs.
func (g *game) ask(n *harness.Node, path string, into any) {
	token, err := os.ReadFile(filepath.Join(n.Dir, "admin.token"))
	harness.Must(g.t, err)
	req, err := http.NewRequest(http.MethodGet, "http://"+n.Admin()+path, nil)
	harness.Must(g.t, err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := harness.HTTPClient.Do(req)
	harness.Must(g.t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		g.t.Fatalf("%s of %s: %s", path, n.Name, resp.Status)
	}
	harness.Must(g.t, json.NewDecoder(resp.Body).Decode(into))
}

func (r record) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nstep of %v\n", r.after[0].at.Sub(r.before[0].at).Round(time.Millisecond))
	for _, p := range r.results {
		fmt.Fprintf(&b, "  pull: done %v, waited %v, failures %q\n", p.done, p.waited, p.failures)
	}
	for _, s := range r.responses {
		fmt.Fprintf(&b, "  GET %v %s: %d bytes, complete %v, bad %v, from the mirror %v\n", s.layer, s.asked, s.sent, s.complete, s.bad, s.fromMirror)
	}
	for i, h := range r.after {
		fmt.Fprintf(&b, "  host %d has %v, has evicted %v, and has read %v\n", i+1, h.stored, h.evicted, h.OriginBytes)
	}
	return b.String()
}
