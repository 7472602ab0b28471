//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkOldNode measures what a node costs that has many blobs and 5000 pulls behind it, in a
// mesh of four.
func BenchmarkOldNode(b *testing.B) {
	for _, row := range []struct {
		blobs  int
		memory float64 // goal in MiB
	}{{2000, 128}, {20_000, 128}, {100_000, 256}} {
		b.Run(fmt.Sprint(row.blobs), func(b *testing.B) {
			m := madeUpMesh(b, 4)
			o := oldNode{b: b, Node: m.Nodes[3], blobs: row.blobs}
			m.FlagsOf = func(*harness.Node) []string {
				return []string{"--cache-size", fmt.Sprint((row.blobs + 8) * madeUpSize)}
			}
			o.stop()
			plantBlobs(b, o.Node, row.blobs)
			plantPulls(b, o.Node, 5000)
			o.firstStart(row.memory)
			o.restart()
			o.idle()
			o.pullFromCache()
			o.evict()
			o.report("peak memory after the restart", "MiB", memory(b, o.Process, "VmHWM"), row.memory)
		})
	}
}

// oldNode has the steps of BenchmarkOldNode.
type oldNode struct {
	*harness.Node
	b     *testing.B
	blobs int
}

func (o oldNode) report(what, unit string, value, atMost float64) {
	table.Add(table.Row{What: fmt.Sprintf("%d blobs: %s", o.blobs, what), Unit: unit, Ours: value, Goal: table.Goal{AtMost: atMost}})
}

func (o oldNode) stop() { harness.Must(o.b, o.Terminate(o.b, time.Minute)) }

// firstStart lets the node find the planted blobs and announce them.
func (o oldNode) firstStart(memoryGoal float64) {
	others := o.Mesh.Nodes[:3]
	before := ioBytes(o.b, "rchar", others...)
	o.Mesh.Flags = []string{"--scrub-rate", "0"}
	startAndAnnounce(o.b, o.Node, o.blobs)
	o.report("announcing a blob, received by each other node", "B", (ioBytes(o.b, "rchar", others...)-before)/3/float64(o.blobs), 0)
	o.report("peak memory of a start without index", "MiB", memory(o.b, o.Process, "VmHWM"), memoryGoal)
}

// restart starts the node three times: without the search for damage, with it, and once more.
func (o oldNode) restart() {
	start := func(flags ...string) float64 {
		o.stop()
		o.Mesh.Flags = flags
		startAndAnnounce(o.b, o.Node, o.blobs)
		if flags == nil {
			waitForMetric(o.b, o.Node, "meshd_scrub_due", 0)
		}
		return cpuSeconds(o.b, o.Process)
	}
	without, with := start("--scrub-rate", "0"), start()
	o.report("checking a blob for damage, CPU", "ms", (with-without)*1000/float64(o.blobs), 0)
	o.report("a restart, CPU", "s", start(), 0)
	o.report("a restart, share of the cache that is read again", "%", 100*o.Metric(o.b, "meshd_scrub_blobs_total")/float64(o.blobs), 1)
	o.report("a restart, goroutines", "", o.Metric(o.b, "go_goroutines"), 0)
}

func (o oldNode) idle() {
	bytes, cpu := idleMinute(o.b, o.Mesh)
	o.report("idle mesh, traffic", "MB/min", bytes/1e6, 1)
	o.report("idle mesh, CPU", "s/min", cpu, 1)
	o.report("idle, live heap", "MiB", liveHeap(o.b, o.Node), 0)
}

// pullFromCache pulls an image every 11 s, so that each is a pull of its own in the history.
func (o oldNode) pullFromCache() {
	const pulls = 3
	pull := func() {
		harness.Must(o.b, pullImage(o.Node, "cached"))
		time.Sleep(11 * time.Second)
	}
	pull()
	before := ioBytes(o.b, "wchar", o.Node)
	for range pulls {
		pull()
	}
	o.report("a pull from the cache, written to files and sockets", "kB", (ioBytes(o.b, "wchar", o.Node)-before)/pulls/1000, 100)
}

func (o oldNode) evict() {
	cpu, start := cpuSeconds(o.b, o.Process), time.Now()
	harness.Must(o.b, pullImage(o.Node, "evicts"))
	o.report("a pull that evicts a tenth", "s", time.Since(start).Seconds(), 0)
	o.report("a pull that evicts a tenth, CPU meanwhile", "s", cpuSeconds(o.b, o.Process)-cpu, 0)
	evicted := o.Metric(o.b, "meshd_store_evicted_blobs_total")
	o.WaitFor(o.b, "the deletion of the files", 10*time.Minute, func() error {
		if n := strings.Count(o.Output(), "blob evicted"); n == 0 || float64(n) < evicted {
			time.Sleep(time.Second)
			return fmt.Errorf("%d of %.0f", n, evicted)
		}
		return nil
	})
	o.report("evicting a blob, CPU", "ms", (cpuSeconds(o.b, o.Process)-cpu)*1000/evicted, 0)
}

// BenchmarkIdleMesh measures what each host of an idle mesh uses if all have 1000 blobs.
func BenchmarkIdleMesh(b *testing.B) {
	for _, hosts := range []int{3, 30} {
		b.Run(fmt.Sprint(hosts), func(b *testing.B) {
			const blobs = 1000
			m := madeUpMesh(b, hosts, "--scrub-rate", "0")
			for _, n := range m.Nodes {
				harness.Must(b, n.Terminate(b, time.Minute))
				plantBlobs(b, n, blobs)
				n.Start(b)
			}
			for _, n := range m.Nodes {
				waitForMetric(b, n, "meshd_dht_announced", 2*blobs)
			}
			bytes, cpu := idleMinute(b, m)
			var resident []float64
			for _, n := range m.Nodes {
				resident = append(resident, memory(b, n.Process, "VmRSS"))
			}
			what := fmt.Sprintf("one of %d idle hosts: ", hosts)
			table.Add(table.Row{What: what + "traffic", Unit: "kB/min", Ours: bytes / 1000 / float64(hosts)})
			table.Add(table.Row{What: what + "CPU", Unit: "s/min", Ours: cpu / float64(hosts)})
			table.Add(table.Row{What: what + "memory", Unit: "MiB", Ours: median(resident)})
		})
	}
}

// plantBlobs puts blobs into the cache of a stopped node.
func plantBlobs(t testing.TB, n *harness.Node, count int) {
	t.Helper()
	for i := range count {
		data := madeUpBlob(n.Name, i)
		harness.Must(t, os.WriteFile(n.BlobFile(digest.FromBytes(data)), data, 0o600))
	}
}

// plantPulls gives a stopped node a history of pulls.
func plantPulls(t testing.TB, n *harness.Node, count int) {
	t.Helper()
	var text []byte
	for i := range count {
		text = fmt.Appendf(text, `{"id":%d,"image":"docker.io/library/app%d:v1","client":"containerd/1.7.0","started":%q,"result":"ok"}`+"\n",
			i+1, i, time.Now().Add(-time.Hour).Format(time.RFC3339))
	}
	harness.Must(t, os.WriteFile(filepath.Join(n.Dir, "pulls"), text, 0o600))
}

// startAndAnnounce starts a node, and waits until it has announced its blobs.
func startAndAnnounce(t testing.TB, n *harness.Node, blobs int) {
	t.Helper()
	n.StartWithin(t, 20*time.Minute)
	waitForMetric(t, n, "meshd_dht_announced", 2*blobs)
}

// waitForMetric waits until a metric has a value. It asks seldom, because that costs the node CPU.
func waitForMetric(t testing.TB, n *harness.Node, name string, want int) {
	t.Helper()
	n.WaitFor(t, name, 20*time.Minute, func() error {
		if got := n.Metric(t, name); got != float64(want) {
			time.Sleep(3 * time.Second)
			return fmt.Errorf("%.0f, want %d", got, want)
		}
		return nil
	})
}

// idleMinute lets a mesh settle, and returns the bytes that all its nodes then write in a minute,
// and their CPU seconds.
func idleMinute(t testing.TB, m *harness.Mesh) (bytes, cpu float64) {
	t.Helper()
	add := func(sign float64) {
		bytes += sign * ioBytes(t, "wchar", m.Nodes...)
		for _, n := range m.Nodes {
			cpu += sign * cpuSeconds(t, n.Process)
		}
	}
	time.Sleep(30 * time.Second)
	add(-1)
	time.Sleep(time.Minute)
	add(1)
	return bytes, cpu
}

// ioBytes returns the sum of a figure of /proc/PID/io: rchar for the bytes that nodes have read
// from files and sockets, wchar for those that they have written.
func ioBytes(t testing.TB, key string, nodes ...*harness.Node) (sum float64) {
	t.Helper()
	for _, n := range nodes {
		data, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", n.Cmd.Process.Pid))
		harness.Must(t, err)
		_, rest, _ := strings.Cut(string(data), key+":")
		var bytes float64
		_, err = fmt.Sscan(rest, &bytes)
		harness.Must(t, err)
		sum += bytes
	}
	return sum
}
