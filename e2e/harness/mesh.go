package harness

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/testbed"
)

// Mesh is a group of nodes that share a mesh key and a registry.
type Mesh struct {
	Net        Network
	Registry   *Registry // nil if the mesh reads from another server
	Guarded    *Registry // has the content of Registry, but wants tokens; may be nil
	Origin     string    // URL from which the nodes read images of RegistryHost
	Dir        string
	Nodes      []*Node
	Flags      []string               // more flags for all nodes
	Env        []string               // more environment variables for all nodes, as NAME=VALUE
	FlagsOf    func(n *Node) []string // more flags for one node; may be nil
	Standalone bool                   // nodes get no mesh key and no bootstrap file, as in a mesh of one
}

// NodeSpec says in which zone a node starts, whether it is a seed, and which program it runs:
// today's meshd unless Binary is set.
type NodeSpec struct {
	Zone   string
	Seed   bool
	Binary string
	Parent string // of its data directory; "" means Mesh.Dir
}

// NodeIn returns the NodeSpec of an ordinary node in a zone.
func NodeIn(zone string) NodeSpec { return NodeSpec{Zone: zone} }

// SeedIn returns the NodeSpec of a seed in a zone.
func SeedIn(zone string) NodeSpec { return NodeSpec{Zone: zone, Seed: true} }

// NewMesh starts a registry and nodes, and waits until every node knows all others.
func NewMesh(t testing.TB, specs ...NodeSpec) *Mesh {
	t.Helper()
	m := PrepareMesh(t)
	m.Start(t, specs...)
	return m
}

// PrepareMesh starts a registry and returns a mesh without nodes, which the test may configure
// before it calls Start. flags are for all nodes.
func PrepareMesh(t testing.TB, flags ...string) *Mesh {
	t.Helper()
	n := NewNetwork(t)
	r := StartRegistry(t, n)
	return &Mesh{Net: n, Registry: r, Origin: r.URL(), Dir: t.TempDir(), Flags: flags}
}

// IgnoreHost returns environment variables with which nodes read nothing that `meshd setup` or a
// container runtime has left in this machine's /etc.
func IgnoreHost(t testing.TB) []string {
	empty := t.TempDir()
	return []string{"MESHD_SETUP_DIR=" + empty, "MESHD_MIRRORS_FROM=" + empty}
}

// Start makes a mesh key, starts nodes and waits until every node knows all others. A single node
// gets no mesh key: it would first look for others for some seconds.
func (m *Mesh) Start(t testing.TB, specs ...NodeSpec) {
	t.Helper()
	var nodes []*testbed.Node
	for i, s := range specs {
		dir := filepath.Join(cmp.Or(s.Parent, m.Dir), fmt.Sprint("node-", i+1))
		n := &Node{Mesh: m, Host: m.Net.Host(i + 1), Zone: s.Zone, seed: s.Seed, Binary: s.Binary, Dir: dir}
		m.Nodes = append(m.Nodes, n)
		nodes = append(nodes, n.bed())
	}
	if m.Standalone = m.Standalone || len(specs) == 1; m.Standalone {
		for _, n := range m.Nodes {
			n.Start(t)
		}
		return
	}
	meshd := Meshd(t) // may take minutes to build
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	Must(t, testbed.StartMesh(ctx, meshd, m.Dir, nodes, func(i int) (*testbed.Process, error) {
		m.Nodes[i].launch(t)
		return m.Nodes[i].Process.Process, nil
	}))
}

// startTimeout is how long the nodes of a mesh may take to find each other.
const startTimeout = 2 * time.Minute

// StartStandalone starts one node, which has no peers.
func (m *Mesh) StartStandalone(t testing.TB) *Node {
	t.Helper()
	m.Start(t, NodeIn("one"))
	return m.Nodes[0]
}

// BootstrapFile returns the path of the file with the addresses that nodes contact first.
func (m *Mesh) BootstrapFile() string { return filepath.Join(m.Dir, "bootstrap") }

// WaitJoined waits until every node is ready and knows all others.
func (m *Mesh) WaitJoined(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	var nodes []*testbed.Node
	for _, n := range m.Nodes {
		nodes = append(nodes, n.bed())
	}
	Must(t, testbed.WaitJoined(ctx, nodes))
}

// BytesIn returns how many bytes all running nodes together have taken in from each source.
func (m *Mesh) BytesIn(t testing.TB) testbed.Source {
	t.Helper()
	var sum testbed.Source
	for _, n := range m.Nodes {
		if n.Running() {
			sum = sum.Plus(n.Status(t).BytesIn)
		}
	}
	return sum
}

// MaxCopies is how many copies of an image the registry may send: one, and 1 % more for answers
// that a node did not read to the end.
const MaxCopies = 1.01

// TwoZones describes four nodes in two zones with a seed in each.
var TwoZones = []NodeSpec{SeedIn("east"), NodeIn("east"), SeedIn("west"), NodeIn("west")}

// CheckCopies fails the test unless the registry has sent at least size bytes of blobs, and at
// most limit times as many. size is the size of what the nodes pulled. On a machine that makes the
// pull slow, lost races may come on top.
func (m *Mesh) CheckCopies(t testing.TB, size int64, limit float64) {
	t.Helper()
	c := m.Registry.Proxy.Counts()
	copies := float64(c.BlobBytes) / float64(size)
	t.Logf("origin copies %.4f (%d bytes in %d requests, content %d)", copies, c.BlobBytes, c.BlobRequests, size)
	if copies > limit {
		races := m.Races(t)
		t.Logf("bytes read in races, by zone: %v", races)
		if float64(c.BlobBytes-races.Lost(size)) > limit*float64(size) {
			t.Errorf("the registry sent %.3f copies, want at most %.2f", copies, limit)
		}
	}
	if copies < 1 {
		t.Errorf("the registry sent %.3f copies: not all bytes were counted", copies)
	}
}

// LogZones logs how many bytes entered each zone, from the registry or from another zone, as a
// multiple of size, which is the size of what the nodes pulled. It also logs the counters of each
// running node.
func (m *Mesh) LogZones(t testing.TB, size int64) {
	t.Helper()
	for _, n := range m.Nodes {
		if n.Running() {
			in := n.Status(t)
			t.Logf("%s %s seed=%v: in %+v, duplicate %d, origin requests %d", n.Name, n.Zone, n.seed, in.BytesIn, in.DuplicateBytes, in.OriginRequests)
		}
	}
	for zone, n := range m.BytesIntoZones(t) {
		t.Logf("copies into %s: %.3f", zone, float64(n)/float64(size))
	}
}

// WaitSent waits until the registry has sent at least this many bytes of blobs since it was
// started. It returns an error if ctx ends first.
func (m *Mesh) WaitSent(ctx context.Context, t testing.TB, bytes int64) error {
	for m.Registry.Proxy.Counts().BlobBytes < bytes {
		select {
		case <-ctx.Done():
			return fmt.Errorf("the registry has not sent %d bytes: %w", bytes, ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// BytesIntoZones returns how many bytes the running nodes of each zone got from the registry or from
// another zone.
func (m *Mesh) BytesIntoZones(t testing.TB) map[string]int64 {
	t.Helper()
	zones := map[string]int64{}
	for _, n := range m.Nodes {
		if n.Running() {
			in := n.Status(t).BytesIn
			zones[n.Zone] += in.OtherZone + in.Origin
		}
	}
	return zones
}
