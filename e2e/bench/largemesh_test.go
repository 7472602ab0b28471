//go:build linux

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/crowd"
	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkLargeMesh measures a real host and a real seed among light members in three zones. The mesh
// without light members is the reference for the pull.
func BenchmarkLargeMesh(b *testing.B) {
	for _, members := range []int{300, 1000, 5000} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			m := harness.PrepareMesh(b, "--scrub-rate", "0")
			m.Start(b, harness.SeedIn("a"), harness.NodeIn("a"))
			l := largeMesh{b: b, Mesh: m, seed: m.Nodes[0], host: m.Nodes[1], members: members}
			alone := l.pullFromSeed(0)
			harness.Must(b, l.host.Terminate(b, time.Minute))
			l.crowd = crowd.Start(b, crowd.Config{
				Members: members, Zones: []string{"a", "b", "c"}, IP: m.Net.Host(100), MeshKey: filepath.Join(m.Dir, "mesh.key"),
			})
			l.join()
			l.startHost()
			l.idle()
			table.Add(table.Row{What: l.name("pull of 64 MiB from the seed"), Unit: "s", Ours: l.pullFromSeed(100), Reference: alone, ReferenceName: "two nodes alone"})
			l.report("host, peak memory with pulls", "MiB", memory(b, l.host.Process, "VmHWM"), 0)
			l.report("seed, peak memory", "MiB", memory(b, l.seed.Process, "VmHWM"), 0)
			if n := l.crowd.ConnectedTo(l.seed.Peer(b).ID); n != members {
				b.Errorf("the seed has dropped %d of %d members", members-n, members)
			}
		})
	}
}

type largeMesh struct {
	*harness.Mesh
	b          *testing.B
	seed, host *harness.Node
	crowd      *crowd.Crowd
	members    int
}

func (l largeMesh) name(what string) string { return fmt.Sprintf("%d members: %s", l.members, what) }

func (l largeMesh) report(what, unit string, value, atMost float64) {
	table.Add(table.Row{What: l.name(what), Unit: unit, Ours: value, Goal: table.Goal{AtMost: atMost}})
}

func (l largeMesh) traffic(n *harness.Node) float64 {
	return ioBytes(l.b, "rchar", n) + ioBytes(l.b, "wchar", n)
}

func (l largeMesh) join() {
	cpu := cpuSeconds(l.b, l.seed.Process)
	harness.Must(l.b, l.crowd.Join(l.b.Context(), l.seed.Peer(l.b), 32))
	l.report("seed, CPU until all have joined", "s", cpuSeconds(l.b, l.seed.Process)-cpu, 0)
}

// startHost starts the host with 250 blobs, and waits until it has placed their records.
func (l largeMesh) startHost() {
	const blobs = 250
	b, most := l.b, 0
	harness.Must(b, os.RemoveAll(filepath.Join(l.host.Dir, "blobs"))) // reading them would count as traffic
	harness.Must(b, os.MkdirAll(filepath.Join(l.host.Dir, "blobs", "blobs", "sha512"), 0o700))
	plantBlobs(b, l.host, blobs)
	l.host.Start(b)
	id := l.host.Peer(b).ID
	l.host.WaitFor(b, "records", 10*time.Minute, func() error {
		most = max(most, l.crowd.ConnectedTo(id))
		if n := l.crowd.Records(id); n < 2*blobs {
			return fmt.Errorf("%d of %d", n, 2*blobs)
		}
		return nil
	})
	l.report("host, most connections during its start", "", float64(most), 300)
	l.report("host, CPU for its start", "s", cpuSeconds(b, l.host.Process), 0)
	l.report("host, traffic for its start", "MB", l.traffic(l.host)/1e6, 0)
}

// idle measures a minute between two rounds of the DHT.
func (l largeMesh) idle() {
	b, nodes := l.b, []*harness.Node{l.host, l.seed}
	time.Sleep(90 * time.Second) // both adapt their routing tables, and ping less often
	var cpu, bytes []float64
	for _, n := range nodes {
		cpu, bytes = append(cpu, cpuSeconds(b, n.Process)), append(bytes, l.traffic(n))
	}
	time.Sleep(time.Minute)
	for i, name := range []string{"host", "seed"} {
		n := nodes[i]
		l.report(name+", idle CPU", "s/min", cpuSeconds(b, n.Process)-cpu[i], 0)
		l.report(name+", idle traffic", "kB/s", (l.traffic(n)-bytes[i])/60e3, 0)
		l.report(name+", idle memory", "MiB", memory(b, n.Process, "VmRSS"), 0)
		l.report(name+", idle connections", "", float64(l.crowd.ConnectedTo(n.Peer(b).ID)+1), 0)
	}
}

const pullsFromSeed = 5

// pullFromSeed returns the median seconds in which the host pulls a new blob that the seed has.
func (l largeMesh) pullFromSeed(first int64) float64 {
	b := l.b
	var took []float64
	for i := range int64(pullsFromSeed) {
		blob := l.Registry.PushBlob(b, "library/app", first+i, 64*harness.MiB)
		harness.Must(b, l.seed.PullBlob(blob))
		began := time.Now()
		_, err := harness.Fetch(b.Context(), l.host.BlobURL(blob), blob.Hash)
		harness.Must(b, err)
		took = append(took, time.Since(began).Seconds())
	}
	if in := l.host.Status(b).BytesIn; in.Origin > 0 {
		b.Errorf("the host has read %d bytes from the registry", in.Origin)
	}
	return median(took)
}
