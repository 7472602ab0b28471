//go:build linux

package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// Limits of a chaos run. They are high enough for a slow machine.
const (
	chaosClients = 20
	attemptLimit = 3 * time.Minute // for one try of a client
	pullPatience = 4 * time.Minute // from the last fault until all pulls have succeeded
	returnLimit  = time.Minute     // from the start of a node until it is ready
	originGrace  = 6 * time.Second // pulls may fail after a registry fault: seeds cache it for 5 s

	chaosCacheMiB = 48
	chaosFreeMiB  = 16  // --min-free
	chaosDiskMiB  = 128 // size of each node's disk, if the test runs as root
)

// chaosNodes describes seven nodes in three zones. One zone has no seed.
var chaosNodes = []harness.NodeSpec{
	harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("east"), harness.SeedIn("west"), harness.NodeIn("west"), harness.NodeIn("south"), harness.NodeIn("south"),
}

// chaosRun is a run of TestChaos: a mesh, a registry, clients and faults.
type chaosRun struct {
	t      *testing.T
	seed   uint64
	length time.Duration
	began  time.Time
	dir    string
	crane  string

	field    *field
	registry *harness.Registry
	nodes    []*chaosNode
	images   []*chaosImage
	excuses  excuses
	pulls    pullCounts
	rotten   int            // arriving files that were damaged
	returns  sync.WaitGroup // done when all nodes that were started are ready

	mu     sync.Mutex
	story  []string // what happened when, for the log of a failed run
	broken []string // failures of the run
}

// chaosNode is a node that faults may end and start again. Process is the process that was started
// last for it.
type chaosNode struct {
	*harness.Process
	run  *chaosRun
	i    int
	spec harness.NodeSpec
	spot *spot
	log  string
	end  func()        // called when the node works again and pulls may not fail any more
	over chan struct{} // closed when a fault ends the current process
}

// Random faults hit the nodes, their network and the registry while clients pull. A pull may fail
// only if its node or the registry had a fault, no client may get wrong bytes, and afterwards the
// mesh has to be healthy. To replay a run, set MESHD_CHAOS_SEED and MESHD_CHAOS_TIME to the seed
// and the time that it logged.
func TestChaos(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "docker-registry", "curl")
	length := chaosTime(t, 10*time.Second)
	build := func() { harness.Meshd(t); harness.Crane(t) }
	if !harness.Isolated(t, length+20*time.Minute, 0, build) {
		return
	}
	seed := harness.Seed(t)
	r := &chaosRun{t: t, seed: seed, length: length, dir: t.TempDir(), crane: harness.Crane(t)}
	r.pulls.byHow, r.pulls.excused = map[string]int{}, map[string]int{}
	t.Logf("replay with: make chaos CHAOS_TESTS=TestChaos CHAOS_SEED=%d CHAOS_TIME=%v", seed, length)
	if os.Geteuid() != 0 {
		t.Log("NOT TESTED: cut networks and full disks, which need root")
	}
	r.build()
	before := r.measure()
	r.play()
	r.checkPulls()
	r.checkHealth(before)
	r.report()
}

// build starts the network, the registry with its images, and the nodes, and waits until all nodes
// are connected.
func (r *chaosRun) build() {
	r.field = newField(r.t, len(chaosNodes))
	r.registry = harness.StartRegistry(r.t, r.field.net)
	for i := range 12 {
		r.images = append(r.images, r.pushChaosImage(i))
	}
	key, err := exec.Command(harness.Meshd(r.t), "key", "new").Output()
	harness.Must(r.t, err)
	harness.Must(r.t, os.WriteFile(filepath.Join(r.dir, "mesh.key"), key, 0o600))
	var ways strings.Builder
	for i, spec := range chaosNodes {
		n := &chaosNode{run: r, i: i, spec: spec, spot: r.field.spots[i], log: filepath.Join(r.dir, fmt.Sprintf("node-%d.log", i+1))}
		r.nodes = append(r.nodes, n)
		fmt.Fprintf(&ways, "/ip4/%s/tcp/65003\n", n.spot.addr)
	}
	harness.Must(r.t, os.WriteFile(filepath.Join(r.dir, "bootstrap"), []byte(ways.String()), 0o600))
	r.began = time.Now()
	for _, n := range r.nodes {
		n.end = r.excuses.begin(n.i, "start", 0)
		n.start()
	}
	r.t.Cleanup(func() {
		for _, n := range r.nodes {
			n.Kill()
		}
		if r.t.Failed() {
			r.showLogs()
		}
	})
	r.returns.Wait()
	r.awaitWhole()
}

// pushChaosImage pushes an image with one to three layers of up to 8 MiB.
func (r *chaosRun) pushChaosImage(i int) *chaosImage {
	rng := rand.New(rand.NewPCG(r.seed, 1000+uint64(i)))
	var sizes []int64
	for range 1 + rng.IntN(3) {
		sizes = append(sizes, 64<<10+rng.Int64N(8*harness.MiB))
	}
	img, about := harness.NewImage(r.t, fmt.Sprintf("library/chaos-%d", i), int64(r.seed)<<8+int64(i), sizes...)
	ref, err := name.NewTag(r.registry.Addr+"/"+about.Repo+":"+about.Tag, name.Insecure)
	harness.Must(r.t, err)
	harness.Must(r.t, remote.Write(ref, img))
	c := &chaosImage{Image: about}
	layers, err := img.Layers()
	harness.Must(r.t, err)
	for _, l := range layers {
		rc, err := l.Compressed()
		harness.Must(r.t, err)
		data, err := io.ReadAll(rc)
		harness.Must(r.t, err)
		c.layers = append(c.layers, data)
	}
	return c
}

// start starts a process for the node. Once it is ready, pulls through the node may no longer
// fail.
func (n *chaosNode) start() {
	args := []string{
		"run", "--data-dir", filepath.Join(n.spot.dir, "data"), "--zone", n.spec.Zone,
		"--cache-size", fmt.Sprintf("%dMiB", chaosCacheMiB), "--min-free", fmt.Sprintf("%dMiB", chaosFreeMiB),
		"--mirror-addr", n.spot.addr + ":65001", "--admin-addr", n.spot.admin + ":65002",
		"--p2p-addr", "/ip4/" + n.spot.addr + "/tcp/65003", "--data-addr", n.spot.addr + ":65004",
		"--registry", harness.RegistryHost + "=" + n.run.registry.URL(),
		"--mesh-key", filepath.Join(n.run.dir, "mesh.key"), "--bootstrap", "file:" + filepath.Join(n.run.dir, "bootstrap"),
	}
	if n.spec.Seed {
		args = append(args, "--seed")
	}
	file, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	harness.Must(n.run.t, err)
	fmt.Fprintf(file, "---- started %.2fs into the run\n", time.Since(n.run.began).Seconds())
	harness.Must(n.run.t, file.Close())
	p := &harness.Process{}
	harness.Must(n.run.t, n.spot.do(func() error {
		p.Process, err = testbed.Start(fmt.Sprint("node-", n.i+1), n.log, exec.Command(harness.Meshd(n.run.t), args...))
		return err
	}))
	n.Process, n.over = p, make(chan struct{})
	end, over := n.end, n.over
	n.run.returns.Go(func() {
		if err := n.awaitReady(p, over); err != nil {
			n.run.fail("%s did not become ready: %v", p.Name, err)
		}
		end()
	})
}

// awaitReady waits until the process is ready. It returns an error if the process ends or needs
// too long, unless a fault has ended it (over is closed).
func (n *chaosNode) awaitReady(p *harness.Process, over <-chan struct{}) error {
	for deadline := time.Now().Add(returnLimit); ; {
		resp, err := n.get("/readyz")
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return nil
			}
			err = errors.New(resp.Status)
		}
		select {
		case <-over:
			return nil
		case <-p.Ended:
			select {
			case <-over:
				return nil
			default:
				return fmt.Errorf("ended: %w", p.Err)
			}
		case <-time.After(50 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v: %w", returnLimit, err)
		}
	}
}

func (n *chaosNode) get(path string) (*http.Response, error) {
	return n.spot.http.Get("http://" + n.spot.admin + ":65002" + path)
}

// play runs the clients and the faults, and returns when all of them have finished.
func (r *chaosRun) play() {
	faults := schedule(r.seed, r.length, len(r.nodes), r.field.root)
	ctx, cancel := context.WithTimeout(r.t.Context(), r.length+pullPatience)
	defer cancel()
	stop := make(chan struct{})
	var clients sync.WaitGroup
	r.began = time.Now()
	for i := range chaosClients {
		clients.Go(func() { r.client(ctx, i, stop) })
	}
	r.carryOut(faults)
	close(stop)
	clients.Wait()
	r.t.Logf("%d faults: %s; %d arriving files damaged", len(faults), tally(faults), r.rotten)
}

// step is something to do at a certain time of the run: start or end a fault. do returns a line
// for chaosRun.story, or "" for none.
type step struct {
	at time.Duration
	do func() string
}

// carryOut starts and ends each fault at its time, and returns when the run is over and all nodes
// are ready.
func (r *chaosRun) carryOut(faults []fault) {
	var steps []step
	for _, f := range faults {
		undo := func() string { return "" }
		steps = append(steps,
			step{f.at, func() (what string) { what, undo = r.apply(f); return what }},
			step{f.at + f.lasts, func() string { return undo() }})
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	for _, s := range steps {
		time.Sleep(time.Until(r.began.Add(s.at)))
		if what := s.do(); what != "" {
			r.logf("%7.2fs %s", time.Since(r.began).Seconds(), what)
		}
	}
	time.Sleep(time.Until(r.began.Add(r.length)))
	r.returns.Wait()
}

// logf adds a line to the story of the run.
func (r *chaosRun) logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.story = append(r.story, fmt.Sprintf(format, args...))
}

// fail records an error, which report passes to the test at the end.
func (r *chaosRun) fail(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.broken = append(r.broken, fmt.Sprintf(format, args...))
}

// apply starts a fault. It returns a description for the story and a function that ends the fault.
func (r *chaosRun) apply(f fault) (what string, undo func() string) {
	if f.node < 0 {
		return r.applyShared(f)
	}
	n := r.nodes[f.node]
	what = f.String()[9:]
	if slices.Contains(endings, f.kind) {
		return what, r.applyEnd(f, n)
	}
	switch f.kind {
	case faultPause:
		n.end = r.excuses.begin(f.node, "pause", time.Second)
		harness.Must(r.t, n.Cmd.Process.Signal(syscall.SIGSTOP))
		return what, func() string {
			harness.Must(r.t, n.Cmd.Process.Signal(syscall.SIGCONT))
			n.end()
			return n.Name + " continues"
		}
	case faultRot: // no excuse: the node has to fetch the pieces again
		stop := rot(filepath.Join(n.spot.dir, "data"), f.pick)
		return what, func() string {
			files := stop()
			r.rotten += files
			return fmt.Sprintf("%s had %d arriving files damaged", n.Name, files)
		}
	case faultFill:
		harness.Must(r.t, n.spot.fill())
		return what, func() string { harness.Must(r.t, n.spot.drain()); return n.Name + " has space again" }
	case faultNoWay:
		end := r.excuses.begin(f.node, "no way to the registry", originGrace)
		return what, r.cutPairs(f, [][2]int{{f.node, registrySpot}}, end)
	case faultCut:
		return what, r.cutPairs(f, [][2]int{{f.node, f.other}}, func() {})
	case faultLone:
		var pairs [][2]int
		for i := range r.nodes {
			if i != f.node {
				pairs = append(pairs, [2]int{f.node, i})
			}
		}
		return what, r.cutPairs(f, pairs, func() {})
	}
	panic(f.kind)
}

// applyEnd starts a fault that ends the node's process. The function returned starts the next
// process.
func (r *chaosRun) applyEnd(f fault, n *chaosNode) (undo func() string) {
	n.end = r.excuses.begin(f.node, string(f.kind), time.Second)
	close(n.over)
	if f.kind == faultRestart {
		_ = n.Cmd.Process.Signal(syscall.SIGTERM)
	} else {
		n.Kill()
	}
	return func() string {
		what := n.Name + " starts"
		select {
		case <-n.Ended:
		case <-time.After(30 * time.Second):
			r.fail("%s did not end within 30 s of SIGTERM", n.Name)
			n.Kill()
		}
		data := filepath.Join(n.spot.dir, "data")
		if f.kind == faultDamage {
			how, err := damage(data, f.pick)
			harness.Must(r.t, err)
			what += " with " + how
		}
		if f.kind == faultWipe {
			harness.Must(r.t, os.RemoveAll(data))
		}
		n.start()
		return what
	}
}

// cutPairs makes the network lose all packets from one spot of each pair to the other. f.pick
// chooses the direction. In a pair with the registry, it is always the packets to the registry
// that are lost. The function returned repairs the network and calls end.
func (r *chaosRun) cutPairs(f fault, pairs [][2]int, end func()) (undo func() string) {
	for i := range pairs {
		if f.pick>>i&1 == 1 && pairs[i][1] != registrySpot {
			pairs[i][0], pairs[i][1] = pairs[i][1], pairs[i][0]
		}
		harness.Must(r.t, r.field.cut(pairs[i][0], pairs[i][1]))
	}
	return func() string {
		for _, p := range pairs {
			harness.Must(r.t, r.field.mend(p[0], p[1]))
		}
		end()
		return fmt.Sprintf("mended: %s of %.2fs", f.kind, f.at.Seconds())
	}
}

// applyShared starts a fault that hits all nodes.
func (r *chaosRun) applyShared(f fault) (what string, undo func() string) {
	if f.kind == faultSplit {
		zone := []string{"east", "west", "south"}[f.pick%3]
		var pairs [][2]int
		for i, a := range r.nodes {
			for j, b := range r.nodes {
				if a.spec.Zone == zone && b.spec.Zone != zone {
					pairs = append(pairs, [2]int{i, j})
				}
			}
		}
		return f.String()[9:] + " of " + zone, r.cutPairs(f, pairs, func() {})
	}
	how := map[faultKind]harness.Behaviour{
		faultSlow: {Rate: 2 * harness.MiB}, faultError: {Status: http.StatusServiceUnavailable}, faultHang: {Hang: true}, faultBreak: {Break: true},
	}[f.kind]
	end := func() {}
	if f.kind != faultSlow {
		end = r.excuses.begin(-1, "registry: "+string(f.kind), originGrace)
	}
	r.registry.Proxy.SetBehaviour(how)
	return f.String()[9:], func() string {
		r.registry.Proxy.SetBehaviour(harness.Behaviour{})
		end()
		return "registry works again"
	}
}
