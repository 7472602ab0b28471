//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// liarKinds are the kinds of lies that the program e2e/liar can tell. If told is set, the program
// logs each lie of the kind, so that the test can count them.
var liarKinds = []struct {
	name string
	told bool
}{
	{"wrong-bytes", true},
	{"wrong-blocks", true},
	{"late-bytes", true},
	{"slow-bytes", true},
	{"wrong-hashes", true},
	{"false-haves", true},
	{"endless", true},
	{"absurd-lengths", true},
	{"garbage", true},
	{"gossip-flood", false},
	{"dht-flood", false},
}

// honestNodes describes seven nodes in two zones. With three liars they are 70 % of the mesh.
var honestNodes = []harness.NodeSpec{
	harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"), harness.SeedIn("west"), harness.NodeIn("west"), harness.NodeIn("west"),
}

// Limits for a node while liars are in the mesh. An idle node has 60 MiB.
const (
	liarRSS         = 350 * harness.MiB
	liarDescriptors = 600
	liarGoroutines  = 4000
)

const (
	liarRounds = 8 // after this many rounds of pulls, a node must have asked a liar for something
	liarTries  = 5 // how often a client tries a pull
)

// liarMesh is a mesh of honest nodes to which the tests add liars.
type liarMesh struct {
	*harness.Mesh
	blobs string // directory with the correct blobs, for the liars
	seed  int64  // from which the last blob was made
	next  int    // host number of the next liar
}

// Three of ten members lie in all ways together; in `make chaos` they first lie in one way, then in the
// next. Every pull through an honest node succeeds within five tries, as many as docker makes.
// (A try fails if wrong bytes with a signed hash have already gone to the client: the node can
// then only break off the answer.) No honest node is taken for a liar, and memory, descriptors and
// goroutines stay limited.
func TestLiars(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := &liarMesh{Mesh: harness.NewMesh(t, honestNodes...), blobs: t.TempDir(), seed: 7000, next: 100}
	var all []string
	for _, kind := range liarKinds {
		if kind.name != "slow-bytes" { // it breaks no rule, and would only make the other kinds slower
			all = append(all, kind.name)
		}
		if os.Getenv("MESHD_CHAOS_TIME") != "" {
			t.Run(kind.name, func(t *testing.T) { m.liars(t, kind.told, kind.name) })
		}
	}
	t.Run("all", func(t *testing.T) { m.liars(t, true, all...) })
}

// liars adds three liars to the mesh, pulls through all honest nodes, checks those nodes and ends
// the liars. If told is set, it repeats the pulls until a liar has told a lie, and fails the test
// if that does not happen in liarRounds rounds.
func (m *liarMesh) liars(t *testing.T, told bool, kinds ...string) {
	liars := m.join(t, []harness.NodeSpec{harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("west")}, kinds...)
	began := time.Now()
	rounds := 0
	var again atomic.Int64
	for rounds == 0 || told && lies(liars) == 0 && rounds < liarRounds {
		rounds++
		m.pullAll(t, &again)
	}
	t.Logf("%d rounds of %d pulls took %v; lies told: %d; tried again: %d", rounds, 2*len(m.Nodes), time.Since(began).Round(time.Millisecond), lies(liars), again.Load())
	if told && lies(liars) == 0 {
		t.Errorf("no node asked a liar for anything in %d rounds: nothing was tested", liarRounds)
	}
	m.checkHonest(t)
	for _, l := range liars {
		if !l.Running() {
			t.Errorf("%s ended: %v\n%s", l.Name, l.Err, l.Tail(1000))
		}
		l.Kill()
	}
}

// join starts liars and waits until every honest node is connected to them.
func (m *liarMesh) join(t *testing.T, specs []harness.NodeSpec, kinds ...string) (liars []*harness.Process) {
	t.Helper()
	for i, s := range specs {
		args := []string{"--mesh-key", filepath.Join(m.Dir, "mesh.key"), "--addr", m.Net.Host(m.next), "--zone", s.Zone, "--blobs", m.blobs, "--lies", strings.Join(kinds, ",")}
		args = append(args, "--registry", harness.RegistryHost)
		if s.Seed {
			args = append(args, "--seed")
		}
		m.next++
		cmd := exec.Command(harness.Program(t, "github.com/meshd-project/meshd/e2e/liar"), append(args, m.addrs(t)...)...)
		liars = append(liars, harness.StartProcess(t, fmt.Sprint("liar-", i+1), cmd))
	}
	for _, n := range m.Nodes {
		n.WaitFor(t, "liars among its peers", time.Minute, func() error {
			s, err := n.TryStatus()
			if err == nil && s.Peers.N < len(m.Nodes)-1+len(liars) {
				err = fmt.Errorf("%d peers", s.Peers.N)
			}
			return err
		})
	}
	return liars
}

// lies returns how many lies the liars have told, according to their logs.
func lies(liars []*harness.Process) (n int) {
	for _, l := range liars {
		n += strings.Count(l.Output(), "lie ")
	}
	return n
}

// addrs returns the addresses of all honest nodes.
func (m *liarMesh) addrs(t *testing.T) (out []string) {
	for _, n := range m.Nodes {
		addr, err := os.ReadFile(filepath.Join(n.Dir, "peer.addr"))
		harness.Must(t, err)
		out = append(out, strings.TrimSpace(string(addr)))
	}
	return out
}

// pullAll pulls two new blobs through all honest nodes at the same time: one with many pieces and
// one with a single piece.
func (m *liarMesh) pullAll(t *testing.T, again *atomic.Int64) {
	t.Helper()
	var pulls []func() error
	for _, size := range []int64{6*harness.MiB + 123, 200_000} {
		m.seed++
		b := m.Registry.PushBlob(t, "library/truth", m.seed, size)
		harness.Must(t, os.WriteFile(filepath.Join(m.blobs, b.Hash.Hex), b.Data, 0o600))
		for _, n := range m.Nodes {
			pulls = append(pulls, func() error { return pullWithRetries(t, n, b, again) })
		}
	}
	harness.Concurrently(t, pulls...)
}

// pullWithRetries pulls a blob and repeats a failed pull after the same pauses as docker. If an
// answer is complete but has wrong bytes, it returns an error at once.
func pullWithRetries(t *testing.T, n *harness.Node, b harness.Blob, again *atomic.Int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	for try := 1; ; try++ {
		_, err := chaosGet(ctx, n.BlobURL(b), "", 1<<40, b.Hash.Hex)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errWrong) || try == liarTries:
			return fmt.Errorf("%s, try %d: %w", n.Name, try, err)
		}
		t.Logf("%s, try %d: %v", n.Name, try, err)
		again.Add(1)
		select {
		case <-time.After(time.Duration(try) * 5 * time.Second):
		case <-ctx.Done():
		}
	}
}

// checkHonest checks that the honest nodes do not take each other for liars, did not panic and
// stay within their limits.
func (m *liarMesh) checkHonest(t *testing.T) {
	honest := map[string]string{}
	for _, n := range m.Nodes {
		honest[n.Status(t).PeerID] = n.Name
	}
	blamed := map[string]int{}
	for _, n := range m.Nodes {
		var s struct {
			Quarantined []struct{ Peer, Why string }
			DHT         struct{ Records int }
		}
		harness.Must(t, harness.GetJSON("http://"+n.Admin()+"/v1/status", &s))
		for _, q := range s.Quarantined {
			blamed[q.Why]++
			switch who := honest[q.Peer]; {
			case who == "":
			case slices.Contains(harness.LieVerdicts, q.Why):
				t.Errorf("%s takes %s for a liar: %s", n.Name, who, q.Why)
			default: // a peer may be avoided for half a minute because it was slow
				t.Logf("%s avoids %s: %s", n.Name, who, q.Why)
			}
		}
		v, err := vitalsOf(n.Cmd.Process.Pid)
		harness.Must(t, err)
		v.goroutines = int(n.Metric(t, "go_goroutines"))
		t.Logf("%s: %v, %d provider records", n.Name, v, s.DHT.Records)
		if v.peak > liarRSS || v.descriptors > liarDescriptors || v.goroutines > liarGoroutines {
			t.Errorf("%s: %v, want at most %d MiB, %d descriptors and %d goroutines", n.Name, v, liarRSS/harness.MiB, liarDescriptors, liarGoroutines)
		}
		if out := n.Output(); strings.Contains(out, "panic:") {
			t.Errorf("%s panicked:\n%s", n.Name, n.Tail(4000))
		}
	}
	for _, why := range slices.Sorted(maps.Keys(blamed)) {
		t.Logf("in quarantine for %q: %d times", why, blamed[why])
	}
}
