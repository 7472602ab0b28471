//go:build linux

package bench

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// layer is a large blob at a registry, for pulls through new nodes.
type layer struct {
	net  harness.Network
	path string
	size int64
}

// serveLayer serves a layer of 1 GiB, or of MESHD_BENCH_MIB.
func serveLayer(b *testing.B) layer {
	harness.NeedPrograms(b, "curl")
	l := layer{net: harness.NewNetwork(b), size: gib}
	if text := os.Getenv("MESHD_BENCH_MIB"); text != "" {
		mib, err := strconv.ParseInt(text, 10, 64)
		harness.Must(b, err)
		l.size = mib * harness.MiB
	}
	l.path = serveStamped(b, l.net.Host(200)+":5000", newStamped(l.size))
	return l
}

// startNodes starts nodes of a program, today's meshd if that is "", with more environment variables.
// They read the registry that serveStamped has started in n.
func startNodes(b *testing.B, n harness.Network, count int, program string, env ...string) (nodes []*harness.Node, stop func()) {
	return startMesh(b, &harness.Mesh{Net: n, Env: env}, count, program)
}

// startMesh is startNodes for a mesh with other settings.
func startMesh(b testing.TB, m *harness.Mesh, count int, program string) (nodes []*harness.Node, stop func()) {
	m.Origin, m.Dir = "http://"+m.Net.Host(200)+":5000", b.TempDir()
	m.Start(b, slices.Repeat([]harness.NodeSpec{{Zone: "bench", Binary: program}}, count)...)
	return m.Nodes, func() {
		for _, node := range m.Nodes {
			node.Kill()
			harness.Must(b, os.RemoveAll(node.Dir))
		}
	}
}

// pull pulls the layer through the first of the nodes. It returns how long that took, and the
// processor time of all nodes until the layer is stored, in seconds.
func (l layer) pull(b *testing.B, nodes ...*harness.Node) (seconds, cpu float64) {
	useMemoryFor(b, nodes[0].Mesh.Dir, l.size)
	before := nodeSeconds(b, nodes)
	seconds = curl(b, "http://"+nodes[0].Mirror()+l.path)
	testkit.Eventually(b, "the blob to be stored", func() bool { return nodes[0].Status(b).Pulls.N == 0 })
	return seconds, nodeSeconds(b, nodes) - before
}

func nodeSeconds(b *testing.B, nodes []*harness.Node) (sum float64) {
	for _, node := range nodes {
		sum += cpuSeconds(b, node.Process)
	}
	return sum
}

// figures has the value of each round, by name.
type figures map[string][]float64

func (f figures) note(name string, value float64) { f[name] = append(f[name], value) }

// inTurns measures today's meshd in each round, and then the program that MESHD_BENCH_PROGRAM names,
// if any. It adds the medians to the table as the given rows. measure notes them by Row.What.
func inTurns(b *testing.B, rows []table.Row, measure func(program string, f figures)) {
	ours, theirs, other := figures{}, figures{}, os.Getenv("MESHD_BENCH_PROGRAM")
	for b.Loop() {
		if measure("", ours); other != "" {
			measure(other, theirs)
		}
	}
	b.ReportMetric(0, "ns/op")
	for _, row := range rows {
		if len(ours[row.What]) == 0 {
			b.Fatalf("no round has measured this: %s", row.What)
		}
		b.Logf("%s: %.2f %s; other program %.2f", row.What, ours[row.What], row.Unit, theirs[row.What])
		if row.Ours = table.Median(ours[row.What]); other != "" {
			// With a reference, a goal would be one for the ratio.
			row.Reference, row.ReferenceName, row.Goal = table.Median(theirs[row.What]), filepath.Base(other), table.Goal{}
		}
		table.Add(row)
	}
}

// BenchmarkPasses measures the processor time of pulls from the registry, a peer and the disk in passes of
// SHA-256 over the blob, which no system that verifies it can avoid. Each round measures its own pass,
// so the figures of different machines can be compared.
func BenchmarkPasses(b *testing.B) {
	const passes = "passes of SHA-256"
	var (
		pass       = table.Row{What: "a pass of SHA-256, CPU", Unit: "s/GiB"}
		coldCPU    = table.Row{What: "cold pull, CPU of the node", Unit: passes, Goal: table.Goal{AtMost: 2.2}}
		coldSpeed  = table.Row{What: "cold pull, speed", Unit: "MB/s"}
		peerCPU    = table.Row{What: "pull from a peer, CPU of both nodes", Unit: passes, Goal: table.Goal{AtMost: 4}}
		senderCPU  = table.Row{What: "pull from a peer, CPU of the sender", Unit: passes}
		peerSpeed  = table.Row{What: "pull from a peer, speed", Unit: "MB/s"}
		diskCPU    = table.Row{What: "first pull from disk, CPU", Unit: passes}
		diskSpeed  = table.Row{What: "first pull from disk, speed", Unit: "MB/s"}
		againCPU   = table.Row{What: "next pull from disk, CPU", Unit: passes}
		againSpeed = table.Row{What: "next pull from disk, speed", Unit: "MB/s"}
	)
	l := serveLayer(b)
	size := float64(l.size)
	inTurns(b, []table.Row{pass, coldCPU, coldSpeed, peerCPU, senderCPU, peerSpeed, diskCPU, diskSpeed, againCPU, againSpeed}, func(program string, f figures) {
		nodes, stop := startNodes(b, l.net, 2, program)
		defer stop()
		one := passSeconds(b, l.size)
		f.note(pass.What, one*gib/size)
		seconds, cpu := l.pull(b, nodes[0])
		f.note(coldCPU.What, cpu/one)
		f.note(coldSpeed.What, size/1e6/seconds)
		sender := nodeSeconds(b, nodes[:1])
		if seconds, cpu = l.pull(b, nodes[1], nodes[0]); usedPeerOnly(b, nodes[1]) {
			f.note(peerCPU.What, cpu/one)
			f.note(senderCPU.What, (nodeSeconds(b, nodes[:1])-sender)/one)
			f.note(peerSpeed.What, size/1e6/seconds)
		}
		for _, rows := range [][2]table.Row{{diskCPU, diskSpeed}, {againCPU, againSpeed}} {
			seconds, cpu = l.pull(b, nodes[1])
			f.note(rows[0].What, cpu/one)
			f.note(rows[1].What, size/1e6/seconds)
		}
	})
}

// BenchmarkPassesWithoutSHA is BenchmarkPasses for nodes that do not use the processor's SHA
// instructions. Its figures are in seconds, because this process still uses them.
func BenchmarkPassesWithoutSHA(b *testing.B) {
	var (
		cold = table.Row{What: "cold pull without SHA instructions, CPU of the node", Unit: "s/GiB"}
		peer = table.Row{What: "pull from a peer without SHA instructions, CPU of both nodes", Unit: "s/GiB", Goal: table.Goal{AtMost: 5.5}}
	)
	l := serveLayer(b)
	inTurns(b, []table.Row{cold, peer}, func(program string, f figures) {
		nodes, stop := startNodes(b, l.net, 2, program, "GODEBUG=cpu.sha=off")
		defer stop()
		_, cpu := l.pull(b, nodes[0])
		f.note(cold.What, cpu*gib/float64(l.size))
		if _, cpu = l.pull(b, nodes[1], nodes[0]); usedPeerOnly(b, nodes[1]) {
			f.note(peer.What, cpu*gib/float64(l.size))
		}
	})
}

// usedPeerOnly reports whether a node has read nothing from the registry.
func usedPeerOnly(b *testing.B, n *harness.Node) bool {
	in := n.Status(b).BytesIn
	if in.Origin > 0 {
		b.Logf("pull from the peer ignored, the node read from the registry: %+v", in)
	}
	return in.Origin == 0
}

// passSeconds returns the processor time that SHA-256 needs for size bytes.
func passSeconds(b *testing.B, size int64) float64 {
	h, piece := sha256.New(), make([]byte, harness.MiB)
	before := selfSeconds(b)
	for range size / harness.MiB {
		_, _ = h.Write(piece)
	}
	return selfSeconds(b) - before
}
