//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// badUplink is the upload limit of the peer that is slow and damaged. A piece takes seconds.
const badUplink = "400KB/s"

// day is a run of TestMixedDay. Its origins and nodes stay from one episode to the next.
type day struct {
	t    *testing.T
	seed uint64

	registries [2]*registry
	hub        *hubtest.Hub
	hubFront   origin
	giant      *image // at the first registry

	mesh     *harness.Mesh
	seedNode *harness.Node
	hosts    []*harness.Node
	bad      *harness.Node // the peer that is slow and damaged
	badIDs   []string      // all peer ids that it has had
	logs     logReader

	models []string // repositories of the hub, oldest first
	counts counts
}

// A mesh with default settings goes through a day of episodes. In each, one origin or peer has a
// fault, clients pull from it and from the others, and an operator gives commands and interrupts
// them. The fault lasts until all pulls that have nothing to do with it have ended. A round has
// each kind of episode once, and rounds follow each other until MESHD_CHAOS_TIME has passed.
// docs/dev/testing.md lists what must hold.
func TestMixedDay(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	length, seed := chaosTime(t, 0), harness.Seed(t)
	t.Logf("replay with: make chaos CHAOS_TESTS=TestMixedDay CHAOS_SEED=%d CHAOS_TIME=%v", seed, length)
	d := &day{t: t, seed: seed, logs: logReader{}}
	d.startOrigins()
	d.startMesh()
	began := time.Now()
	for round := 1; round == 1 || time.Since(began) < length && !t.Failed(); round++ {
		d.playRound(round)
	}
	t.Log(d.counts.String())
	if d.counts.of(damagedEpisodes) > 0 && d.counts.of(damagedReads) == 0 {
		t.Error("no node read from the damaged peer: that was not tested")
	}
}

// dayNodes are a seed, three hosts and the bad peer.
var dayNodes = []harness.NodeSpec{
	harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"),
}

func (d *day) startOrigins() {
	var nodes []string
	for i := range dayNodes {
		nodes = append(nodes, fmt.Sprint("node-", i+1))
	}
	d.registries = [2]*registry{startRegistry(d.t, "one.test", nodes), startRegistry(d.t, "two.test", nodes)}
	d.giant = d.registries[0].addImage("giant", newLayer(giant, giantDigest))

	h, err := hubtest.New()
	harness.Must(d.t, err)
	d.t.Cleanup(h.Close)
	d.hub, d.hubFront.name = h, "huggingface.co"
	d.hubFront.isContent = func(r *http.Request) bool { return "http://"+r.Host == h.Storage }
	h.Front, h.Distance, h.Signed = d.hubFront.serve, 10*time.Millisecond, time.Hour
	h.Limit(1<<30, time.Hour) // all nodes have one address
}

func (d *day) startMesh() {
	// `meshd doctor` asks the default registry too, so that is a server of the test.
	m := &harness.Mesh{Net: harness.NewNetwork(d.t), Origin: d.registries[0].filesURL, Dir: d.t.TempDir()}
	m.FlagsOf = func(n *harness.Node) []string {
		flags := []string{"--registry", d.hubFront.name + "=" + d.hub.URL}
		for _, g := range d.registries {
			files := strings.TrimPrefix(g.filesURL, "http://")
			flags = append(flags, "--registry", g.name+"="+g.urls[filepath.Base(n.Dir)], "--files-allow", files, "--gateway-allow", files)
		}
		if n == m.Nodes[len(dayNodes)-1] {
			flags = append(flags, "--upload-limit", badUplink)
		}
		return flags
	}
	m.Start(d.t, dayNodes...)
	last := len(m.Nodes) - 1
	d.mesh, d.seedNode, d.hosts, d.bad = m, m.Nodes[0], m.Nodes[1:last], m.Nodes[last]
	d.badIDs = []string{d.bad.Status(d.t).PeerID}

	// Any node may be replaced by one with another peer id, so the file must name none.
	var addrs strings.Builder
	for _, n := range m.Nodes {
		fmt.Fprintf(&addrs, "/ip4/%s/tcp/65003\n", n.Host)
	}
	harness.Must(d.t, os.WriteFile(m.BootstrapFile(), []byte(addrs.String()), 0o600))
}

// playRound plays each story once, in a random order. The operator does each chore once.
func (d *day) playRound(round int) {
	if round > 1 {
		d.replaceBadPeer()
	}
	rng := rand.New(rand.NewPCG(d.seed, uint64(round)))
	left := shuffled(rng, chores)
	for i, s := range shuffled(rng, stories) {
		name, own := fmt.Sprintf("%d-%s", round, s.name), fork(rng)
		share := len(left) / (len(stories) - i)
		todo := left[:share]
		left = left[share:]
		d.t.Run(name, func(t *testing.T) { d.playEpisode(t, name, own, s, todo) })
		d.replaceCrashed()
		d.freeSpace()
	}
}

// replaceCrashed replaces the nodes that have ended, so that the other episodes can be played.
func (d *day) replaceCrashed() {
	for _, n := range d.mesh.Nodes {
		if !n.Running() {
			d.replace(n)
		}
	}
}

// replaceBadPeer gives the bad peer a new identity. The others would avoid the old one for longer
// and longer.
func (d *day) replaceBadPeer() {
	if err := d.bad.Terminate(d.t, time.Minute); err != nil {
		d.t.Errorf("%s ended after SIGTERM with %v\n%s", d.bad.Name, err, d.bad.Tail(3000))
	}
	d.replace(d.bad)
}

// replace starts a new node with an empty disk in the place of one that has ended.
func (d *day) replace(n *harness.Node) {
	harness.Must(d.t, os.RemoveAll(n.Dir))
	n.Start(d.t)
	if n == d.bad {
		d.badIDs = append(d.badIDs, n.Status(d.t).PeerID)
	}
	if !slices.ContainsFunc(d.mesh.Nodes, func(n *harness.Node) bool { return !n.Running() }) {
		d.mesh.WaitJoined(d.t)
	}
}

// shuffled returns a copy of list in a random order.
func shuffled[T any](rng *rand.Rand, list []T) []T {
	list = slices.Clone(list)
	rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func oneOf[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

// fork returns a generator for another goroutine or episode. What that draws has no effect on rng.
func fork(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), rng.Uint64())) }

// counts says how often things have happened in a day.
type counts struct {
	mu sync.Mutex
	n  map[string]int
}

func (c *counts) add(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n == nil {
		c.n = map[string]int{}
	}
	c.n[what]++
}

func (c *counts) of(what string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.n[what]
}

func (c *counts) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return listCounts(c.n)
}
