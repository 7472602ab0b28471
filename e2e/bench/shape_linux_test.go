package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/netsim/lab"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// shape is a rollout in the lab: the hosts of one zone pull an image at once.
type shape struct {
	hosts, seeds   int
	layers         string // as in a scenario
	link, registry int    // rates in Mbit/s; link is that of each host, and the seed's uplink
	warm           bool   // the seed has the image already
	containerd     bool   // containerd pulls and unpacks, on one host
}

const unlimited = 25000 // Mbit/s

const shapeScenario = `
name: bench
host: {up: %[1]dMbit/s, down: %[1]dMbit/s}
seed_host: {up: %[1]dMbit/s, down: 25Gbit/s}
origin: {egress: %[2]dMbit/s, rtt: 1ms}
zones: [{name: a, hosts: %[3]d, seeds: %[4]d, rtt: 100us}]
layers: [%[5]s]
`

// The figures of a rollout. Each name is also the unit in the table.
const (
	wholeTime    = "s"
	cpuTime      = "CPU s" // of all nodes or proxies
	lowestLayer  = "of the time"
	hashedAgain  = "% of the bytes"
	originCopies = "copies from the registry"
)

// measure runs the rollout through the systems in turns, each time with new processes.
func (s shape) measure(b *testing.B, systems ...system) results {
	if os.Geteuid() != 0 {
		harness.SkipOrFail(b, "the lab needs root")
	}
	scenario, err := spec.Parse("bench.yaml", fmt.Appendf(nil, shapeScenario, s.link, s.registry, s.hosts, s.seeds, s.layers))
	harness.Must(b, err)
	image, err := lab.NewImage(scenario)
	harness.Must(b, err)
	var programs lab.Runtime
	if s.containerd {
		programs = lab.Runtime{Containerd: harness.Current.Program(b, "containerd"), CRIPull: harness.Tool(b, "./cripull")}
	}
	var all results
	for range systems {
		all = append(all, figures{})
	}
	for b.Loop() {
		for i, start := range systems {
			ctx, cancel := context.WithTimeout(b.Context(), 3*time.Minute)
			err := lab.WithStage(ctx, scenario, image, func(stage *lab.Stage) {
				t := &turn{Stage: stage, b: b, ctx: ctx, programs: programs, compared: len(systems) > 1}
				start(t)
				t.run(s, all[i])
			})
			cancel()
			harness.Must(b, err)
		}
	}
	b.ReportMetric(0, "ns/op")
	for _, name := range []string{wholeTime, cpuTime, lowestLayer, hashedAgain, originCopies} {
		var rounds [][]float64
		for _, f := range all {
			rounds = append(rounds, f[name])
		}
		b.Logf("%.2f %s", rounds, name)
	}
	return all
}

// turn is one rollout through one system. The seed is the last of its hosts.
type turn struct {
	*lab.Stage
	b        *testing.B
	ctx      context.Context
	programs lab.Runtime
	compared bool // its times are compared with those of another system
}

func (t *turn) run(s shape, f figures) {
	if s.warm {
		t.pullAtOnce(t.Hosts[s.hosts:])
	}
	t.settle()
	if t.compared {
		copies := s.hosts
		if s.containerd {
			copies += 3
		}
		useMemoryFor(t.b, os.TempDir(), int64(copies)*t.Image.Size)
	}
	hosts := t.Hosts[:s.hosts]
	cpu := t.CPU()
	sent := t.Registry.BlobBytes.Load()
	if s.containerd {
		took, err := t.Unpack(t.ctx, 0, t.programs, hosts[0].Mirror)
		harness.Must(t.b, err)
		f.note(wholeTime, took.Seconds())
	} else {
		seconds, lowest := t.pullAtOnce(hosts)
		f.note(wholeTime, seconds)
		f.note(lowestLayer, lowest)
	}
	t.settle()
	f.note(cpuTime, t.CPU()-cpu)
	size := float64(t.Image.Size)
	f.note(originCopies, float64(t.Registry.BlobBytes.Load()-sent)/size)
	if bytes, ok := meanOfMetric(hosts, "meshd_store_rehashed_bytes_total"); ok {
		f.note(hashedAgain, 100*bytes/size)
	}
}

// settle waits until the processes are idle. Nodes commit and announce a blob after its last byte.
func (t *turn) settle() {
	const step = 300 * time.Millisecond
	pulling := func(n *testbed.Node) bool {
		status, err := n.Status(t.ctx)
		return err == nil && status.Pulls.N > 0
	}
	for range 20 {
		before := t.CPU()
		time.Sleep(step)
		busy := (t.CPU() - before) / step.Seconds() / float64(len(t.Hosts))
		if busy < 0.03 && !slices.ContainsFunc(t.Hosts, pulling) {
			return
		}
	}
}

// pullAtOnce pulls the image on the hosts. It returns the time of the last host, and the median
// share of a host's time after which it had the lowest layer.
func (t *turn) pullAtOnce(hosts []*testbed.Node) (seconds, lowest float64) {
	times, shares := make([]float64, len(hosts)), make([]float64, len(hosts))
	var g errgroup.Group
	for i, host := range hosts {
		g.Go(func() error {
			layers, err := t.pull(host)
			if err != nil {
				return err
			}
			times[i] = slices.Max(layers)
			shares[i] = layers[0] / times[i]
			return nil
		})
	}
	harness.Must(t.b, g.Wait())
	return slices.Max(times), table.Median(shares)
}

// pull sends the requests of containerd, and returns after how many seconds each layer was complete.
func (t *turn) pull(host *testbed.Node) ([]float64, error) {
	began := time.Now()
	for _, r := range []struct{ method, path string }{
		{http.MethodHead, "/manifests/" + testbed.Tag},
		{http.MethodGet, "/manifests/" + t.Image.Digest.String()},
		{http.MethodGet, "/blobs/" + t.Image.Manifest.Config.Digest.String()},
	} {
		if err := t.request(host, r.method, r.path); err != nil {
			return nil, err
		}
	}
	seconds := make([]float64, len(t.Image.Manifest.Layers))
	var g errgroup.Group
	g.SetLimit(3)
	for i, l := range t.Image.Manifest.Layers {
		g.Go(func() error {
			err := t.request(host, http.MethodGet, "/blobs/"+l.Digest.String())
			seconds[i] = time.Since(began).Seconds()
			return err
		})
	}
	return seconds, g.Wait()
}

// request reads a response to its end. It checks no digest, which would take CPU from the nodes.
func (t *turn) request(host *testbed.Node, method, path string) error {
	req, err := http.NewRequestWithContext(t.ctx, method, "http://"+host.Mirror+"/v2/"+testbed.Repository+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", string(t.Image.Manifest.MediaType)+", */*")
	resp, err := host.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, req.URL, resp.Status)
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, resp.Body, make([]byte, 256<<10))
	return err
}

// meanOfMetric returns the mean of a metric without labels, or false if a host does not report it.
func meanOfMetric(hosts []*testbed.Node, name string) (mean float64, ok bool) {
	for _, host := range hosts {
		resp, err := host.HTTP.Get("http://" + host.Admin + "/metrics")
		if err != nil {
			return 0, false
		}
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		number, _, _ := strings.Cut(rest, "\n")
		value, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return 0, false
		}
		mean += value / float64(len(hosts))
	}
	return mean, true
}
