package bench

import (
	"crypto/sha256"
	"os"
	"strconv"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkPasses measures the processor time of a cold pull and of a pull from a peer in passes of
// SHA-256 over the blob, which no system that verifies it can avoid. Each round measures its own pass,
// so the figures of different machines can be compared. MESHD_BENCH_MIB sets the size of the blob,
// and MESHD_BENCH_PROGRAM names another meshd to measure.
func BenchmarkPasses(b *testing.B) {
	harness.NeedPrograms(b, "curl")
	size := int64(gib)
	if text := os.Getenv("MESHD_BENCH_MIB"); text != "" {
		mib, err := strconv.ParseInt(text, 10, 64)
		harness.Must(b, err)
		size = mib * harness.MiB
	}
	n := harness.NewNetwork(b)
	path := serveStamped(b, n.Host(200)+":5000", newStamped(size))
	spec := harness.NodeIn("bench")
	spec.Binary = os.Getenv("MESHD_BENCH_PROGRAM")
	figures := make(map[string][]float64)
	note := func(unit string, value float64) { figures[unit] = append(figures[unit], value) }
	for b.Loop() {
		pass := passSeconds(b, size)
		m := &harness.Mesh{Net: n, Origin: "http://" + n.Host(200) + ":5000", Dir: b.TempDir()}
		m.Start(b, spec, spec)
		first, second := m.Nodes[0], m.Nodes[1]
		cold, coldCPU := timedPull(b, path, size, first)
		fromPeer, peerCPU := timedPull(b, path, size, second, first)
		_, warmCPU := timedPull(b, path, size, first)
		note("warm-passes", warmCPU/pass)
		note("pass-s", pass)
		note("cold-s", cold)
		note("cold-passes", coldCPU/pass)
		if in := second.Status(b).BytesIn; in.Origin > 0 {
			b.Logf("pull from the peer ignored, the node read from the registry: %+v", in)
		} else {
			note("peer-s", fromPeer)
			note("peer-cpu-s", peerCPU)
			note("peer-passes", peerCPU/pass)
		}
		for _, node := range m.Nodes {
			node.Kill()
			harness.Must(b, os.RemoveAll(node.Dir))
		}
	}
	if len(figures["peer-s"]) == 0 {
		b.Fatal("every round read the registry: pulls from a peer were not measured")
	}
	b.ReportMetric(0, "ns/op")
	for unit, values := range figures {
		b.ReportMetric(median(values), unit)
	}
	table.Add(table.Row{
		What: "cold pull, CPU of the node", Unit: "passes of SHA-256", Ours: table.Median(figures["cold-passes"]), Goal: table.Goal{AtMost: 2.2},
	})
	table.Add(table.Row{
		What: "pull from a peer, CPU of both nodes", Unit: "passes of SHA-256", Ours: table.Median(figures["peer-passes"]), Goal: table.Goal{AtMost: 4},
	})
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

// timedPull pulls a blob through the first of the nodes. It returns how long that took, and the
// processor time of all nodes, in seconds.
func timedPull(b *testing.B, path string, size int64, nodes ...*harness.Node) (seconds, cpu float64) {
	used := func() (sum float64) {
		for _, node := range nodes {
			sum += cpuSeconds(b, node.Process)
		}
		return sum
	}
	useMemoryFor(b, nodes[0].Mesh.Dir, size)
	before := used()
	seconds = curl(b, "http://"+nodes[0].Mirror()+path)
	return seconds, used() - before
}
