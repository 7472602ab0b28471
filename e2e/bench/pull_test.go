//go:build linux

package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// Times depend on the machine, so the benchmarks compare a pull through meshd with a reference,
// such as a pull from the registry itself. Each round measures both, and the medians of all rounds
// are reported. `make bench` does three rounds.

const gib = 1 << 30

// curl downloads a URL with curl, discards the content and returns the time in seconds. by is a
// command that starts curl, such as taskset with its arguments.
func curl(b *testing.B, url string, by ...string) float64 {
	b.Helper()
	args := append(by, "curl", "-sS", "--fail", "-o", "/dev/null", "-w", "%{time_total}", url)
	out, err := harness.Run(args[0], args[1:]...)
	harness.Must(b, err)
	seconds, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
	harness.Must(b, err)
	return seconds
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}

// standalone starts a node without peers. origin is the address of the registry, or of its proxy,
// from which the node reads.
func standalone(b *testing.B, r *harness.Registry, origin string, n harness.Network, host int, flags ...string) *harness.Node {
	b.Helper()
	m := &harness.Mesh{Net: harness.Network{Prefix: n.Prefix}, Registry: r, Origin: "http://" + origin, Dir: b.TempDir(), Standalone: true, Flags: flags}
	node := &harness.Node{Mesh: m, Host: n.Host(host), Zone: "bench", Dir: filepath.Join(m.Dir, "node")}
	node.Start(b)
	return node
}

// cpuSeconds returns the processor time that a process and its children have used.
func cpuSeconds(t testing.TB, p *harness.Process) float64 {
	t.Helper()
	var sum float64
	for _, pid := range processTree(t, p) {
		var used unix.Timespec
		err := unix.ClockGettime(int32(^pid<<3|2), &used) // the clock that clock_getcpuclockid(3) returns
		if err != nil && pid != p.Cmd.Process.Pid {
			continue // a child that has ended
		}
		harness.Must(t, err)
		sum += float64(used.Nano()) / 1e9
	}
	return sum
}

// memory returns a figure of /proc/PID/status in MiB. key is VmHWM for the greatest resident
// memory so far, or VmRSS for the present one.
func memory(t testing.TB, p *harness.Process, key string) float64 {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	harness.Must(t, err)
	for line := range strings.Lines(string(data)) {
		if rest, ok := strings.CutPrefix(line, key+":"); ok {
			kib, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			harness.Must(t, err)
			return kib / 1024
		}
	}
	t.Fatalf("no %s", key)
	return 0
}

// BenchmarkCold1GiB compares a pull of 1 GiB through a node that does not have the blob with a
// pull from the registry itself, both by curl. Everything runs on this machine, so processor time
// limits both, and meshd also computes two hashes and writes to disk. Goals: at most 1.1 times as
// long, and 120 MiB of memory.
func BenchmarkCold1GiB(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry", "curl")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	coldGiB(b, n, r, r.Addr)
}

// BenchmarkCold1GiBAtGigabit is BenchmarkCold1GiB with a registry that sends only 125 MB/s, as
// over a link of 1 Gbit/s.
func BenchmarkCold1GiBAtGigabit(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry", "curl")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	r.Proxy.SetBehaviour(harness.Behaviour{Rate: 125e6})
	coldGiB(b, n, r, r.Proxy.Addr)
}

func coldGiB(b *testing.B, n harness.Network, r *harness.Registry, origin string) {
	x := r.PushBlob(b, "library/cold", 20, gib)
	path := "/v2/" + x.Repo + "/blobs/" + x.Hash.String()
	x.Data = nil
	curl(b, "http://"+r.Addr+path) // puts the blob into the page cache, so that neither pull waits for the disk
	var direct, through, cpu, peak []float64
	host := 1
	for b.Loop() {
		direct = append(direct, curl(b, "http://"+origin+path))
		node := standalone(b, r, origin, n, host)
		host++
		before := cpuSeconds(b, node.Process)
		through = append(through, curl(b, "http://"+node.Mirror()+path))
		cpu = append(cpu, cpuSeconds(b, node.Process)-before)
		peak = append(peak, memory(b, node.Process, "VmHWM"))
		node.Kill()
		harness.Must(b, os.RemoveAll(node.Dir))
	}
	b.Logf("direct %.2f s, through meshd %.2f s", direct, through)
	b.ReportMetric(median(direct), "direct-s")
	b.ReportMetric(median(through), "meshd-s")
	b.ReportMetric(median(through)/median(direct), "x-direct")
	b.ReportMetric(median(cpu), "cpu-s")
	b.ReportMetric(slices.Max(peak), "peak-MiB")
	table.Add(table.Row{
		What: b.Name()[len("Benchmark"):] + ", time", Unit: "s", Ours: table.Median(through), Reference: table.Median(direct), ReferenceName: "curl from the registry",
	})
}

// BenchmarkWarm1GiB compares a pull of 1 GiB from a node that has the blob on disk with a download
// of the same file from nginx. It measures once with server and client on different cores and once
// with both on the same core; cores_test.go says why.
func BenchmarkWarm1GiB(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry", "curl", "nginx", "taskset")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	x := r.PushBlob(b, "library/warm", 21, gib)
	dir := b.TempDir()
	harness.Must(b, os.Chmod(dir, 0o755))
	harness.Must(b, os.WriteFile(filepath.Join(dir, "blob"), x.Data, 0o644))
	x.Data = nil
	nginx, server := startNginx(b, n.Host(210)+":8080", dir)
	node := standalone(b, r, r.Addr, n, 1)
	sides := []warmSide{
		{node.Process, node.BlobURL(x)},
		{server, "http://" + nginx + "/blob"},
	}
	for _, s := range sides {
		curl(b, s.url)
	}
	all := cores(b)
	places := map[string][2]int{"on one core": {all[0], all[0]}}
	if len(all) > 1 {
		places["on cores of their own"] = [2]int{all[0], all[1]}
	}
	took, cpu := make(map[string][2][]float64), make(map[string][2][]float64)
	for b.Loop() {
		for name, at := range places {
			t, c := took[name], cpu[name]
			for i, s := range sides {
				seconds, used := s.pull(b, at[0], at[1])
				t[i], c[i] = append(t[i], seconds), append(c[i], used)
			}
			took[name], cpu[name] = t, c
		}
	}
	b.ReportMetric(0, "ns/op")
	for name := range places {
		t, c := took[name], cpu[name]
		b.Logf("%s: meshd %.2f s, CPU %.3f s; nginx %.2f s, CPU %.3f s", name, t[0], c[0], t[1], c[1])
		table.Add(table.Row{
			What: "warm pull, speed, server and client " + name, Unit: "MB/s", Ours: gib / 1e6 / table.Median(t[0]),
			Reference: gib / 1e6 / table.Median(t[1]), ReferenceName: "nginx", Goal: table.Goal{AtLeast: 1},
		})
		table.Add(table.Row{
			What: "warm pull, CPU of the server, server and client " + name, Unit: "s/GiB", Ours: table.Median(c[0]),
			Reference: table.Median(c[1]), ReferenceName: "nginx", Goal: table.Goal{AtMost: 1.1},
		})
	}
}

// warmSide is one of the two servers that BenchmarkWarm1GiB compares, and the URL of the blob
// there.
type warmSide struct {
	*harness.Process
	url string
}

// pull downloads the blob while server and client are bound to the given cores. It returns the
// time of one download and the processor time that the server needed for it, both in seconds.
// These are means of several downloads.
func (s warmSide) pull(b *testing.B, server, client int) (seconds, cpu float64) {
	b.Helper()
	const pulls = 3
	pids := processTree(b, s.Process)
	pin(b, []int{server}, pids...)
	defer pin(b, cores(b), pids...)
	before := cpuSeconds(b, s.Process)
	for range pulls {
		seconds += curl(b, s.url, "taskset", "-c", strconv.Itoa(client))
	}
	return seconds / pulls, (cpuSeconds(b, s.Process) - before) / pulls
}

func startNginx(b *testing.B, addr, root string) (string, *harness.Process) {
	b.Helper()
	dir := b.TempDir()
	config := filepath.Join(dir, "nginx.conf")
	text := fmt.Sprintf("daemon off; pid %[1]s/pid; error_log stderr; user root;\nevents {}\nhttp { access_log off; sendfile on; tcp_nopush on;\n"+
		"client_body_temp_path %[1]s/b; proxy_temp_path %[1]s/p; fastcgi_temp_path %[1]s/f; uwsgi_temp_path %[1]s/u; scgi_temp_path %[1]s/s;\n"+
		"server { listen %[2]s; root %[3]s; } }\n", dir, addr, root)
	harness.Must(b, os.WriteFile(config, []byte(text), 0o644))
	p := harness.StartProcess(b, "nginx", exec.Command("nginx", "-c", config))
	b.Cleanup(func() { p.Terminate(b, 10*time.Second) }) // SIGKILL would leave its workers running
	p.WaitFor(b, "answer", 10*time.Second, func() error {
		resp, err := harness.HTTPClient.Head("http://" + addr + "/blob")
		if err == nil {
			resp.Body.Close()
		}
		return err
	})
	return addr, p
}

// BenchmarkColdSmallBlobs pulls an image of 121 small blobs as clients do: first the manifest,
// then three blobs at a time. It compares a pull through a node without the image with a pull from
// the registry itself. Goal: at most 1.5 times as long.
func BenchmarkColdSmallBlobs(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	var sizes []int64
	for i := range int64(120) {
		sizes = append(sizes, 1<<10+i*i*8)
	}
	img := r.PushImage(b, "library/small", 1000, sizes...)
	pull := func(addr string) float64 {
		start := time.Now()
		base := "http://" + addr + "/v2/" + img.Repo
		_, err := harness.Fetch(context.Background(), base+"/manifests/"+img.Tag, img.Digest)
		harness.Must(b, err)
		var g errgroup.Group
		g.SetLimit(3)
		for _, x := range img.Blobs() {
			g.Go(func() error {
				_, err := harness.Fetch(context.Background(), base+"/blobs/"+x.Digest.String(), x.Digest)
				return err
			})
		}
		harness.Must(b, g.Wait())
		return time.Since(start).Seconds()
	}
	pull(r.Addr)
	var direct, through []float64
	host := 1
	for b.Loop() {
		node := standalone(b, r, r.Addr, n, host)
		host++
		direct = append(direct, pull(r.Addr))
		through = append(through, pull(node.Mirror()))
		node.Kill()
	}
	b.Logf("direct %.3f s, through meshd %.3f s", direct, through)
	b.ReportMetric(1000*median(direct), "direct-ms")
	b.ReportMetric(1000*median(through), "meshd-ms")
	b.ReportMetric(median(through)/median(direct), "x-direct")
}

// BenchmarkColdKiB measures how much longer a pull of 1 KiB takes through a node that does not
// have the blob than from the registry itself. Goal: at most 15 ms.
func BenchmarkColdKiB(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	node := standalone(b, r, r.Addr, n, 1)
	get := func(addr string, x harness.Blob) float64 {
		start := time.Now()
		_, err := harness.Fetch(context.Background(), "http://"+addr+"/v2/"+x.Repo+"/blobs/"+x.Hash.String(), x.Hash)
		harness.Must(b, err)
		return 1000 * time.Since(start).Seconds()
	}
	var direct, through []float64
	seed := int64(5000)
	for b.Loop() {
		for range 30 {
			seed++
			x := r.PushBlob(b, "library/tiny", seed, 1<<10)
			direct = append(direct, get(r.Addr, x))
			through = append(through, get(node.Mirror(), x))
		}
	}
	b.ReportMetric(median(direct), "direct-ms")
	b.ReportMetric(median(through), "meshd-ms")
	b.ReportMetric(median(through)-median(direct), "added-ms")
	b.ReportMetric(through[len(through)*9/10]-direct[len(direct)*9/10], "added-p90-ms")
}

// BenchmarkIdle measures the memory and processor time that a node uses while it has nothing to
// do. Goal: at most 50 MiB.
func BenchmarkIdle(b *testing.B) {
	n := harness.NewNetwork(b)
	m := &harness.Mesh{Net: n, Origin: "http://" + n.Host(200) + ":5000", Dir: b.TempDir()}
	for b.Loop() {
		m.Nodes = nil
		m.Start(b, harness.NodeIn("idle"))
		node := m.Nodes[0]
		before := cpuSeconds(b, node.Process)
		time.Sleep(10 * time.Second) // the time over which an idle node is measured
		b.ReportMetric(memory(b, node.Process, "VmRSS"), "rss-MiB")
		b.ReportMetric(memory(b, node.Process, "RssAnon"), "own-MiB") // without pages of the binary's file
		b.ReportMetric(node.Metric(b, "go_goroutines"), "goroutines")
		b.ReportMetric((cpuSeconds(b, node.Process)-before)/10*100, "cpu-percent")
		node.Kill()
	}
}

// BenchmarkGate measures how long a node that has a private blob on disk takes to send the first
// byte. cold-ms is with new credentials, which the node has to check with the registry and its
// token server, and warm-ms with credentials that it has just checked. question-ms is one request
// to the registry itself, for comparison.
func BenchmarkGate(b *testing.B) {
	users := map[string]string{}
	for i := range 1000 {
		users[fmt.Sprint("user", i)] = harness.Password
	}
	m, auth := harness.NewGuardedMesh(b, users, []string{"team/app"}, harness.SeedIn("east"))
	img := harness.WithGuardedHost(m.Registry.PushImage(b, "team/app", 1, 1*harness.MiB))
	layer := img.Manifest.Layers[0].Digest.String()
	scope := "repository:team/app:pull"
	direct, err := auth.Sign("", []any{map[string]any{"type": "repository", "name": "team/app", "actions": []string{"pull"}}})
	harness.Must(b, err)
	get := func(method, url, authorization string) float64 {
		start := time.Now()
		req, err := http.NewRequest(method, url, nil)
		harness.Must(b, err)
		req.Header.Set("Authorization", authorization)
		req.Header.Set("Range", "bytes=0-0")
		resp, err := harness.HTTPClient.Do(req)
		harness.Must(b, err)
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if resp.StatusCode >= 300 {
			b.Fatalf("%s: %s", url, resp.Status)
		}
		return time.Since(start).Seconds() * 1000
	}
	mirror := "http://" + m.Nodes[0].Mirror()
	blob := mirror + "/v2/" + img.Repo + "/blobs/" + layer
	var cold, warm, origin []float64
	i := 0
	for b.Loop() {
		for range 10 {
			req, err := http.NewRequest(http.MethodGet, mirror+"/v2/token?scope="+strings.Replace(scope, "team/", harness.GuardedHost+"/team/", 1), nil)
			harness.Must(b, err)
			req.SetBasicAuth(fmt.Sprint("user", i%len(users)), harness.Password)
			i++
			resp, err := harness.HTTPClient.Do(req)
			harness.Must(b, err)
			var answer struct{ Token string }
			harness.Must(b, json.NewDecoder(resp.Body).Decode(&answer))
			resp.Body.Close()
			cold = append(cold, get(http.MethodGet, blob, "Bearer "+answer.Token))
			warm = append(warm, get(http.MethodGet, blob, "Bearer "+answer.Token))
			origin = append(origin, get(http.MethodHead, m.Guarded.URL()+"/v2/team/app/blobs/"+layer, "Bearer "+direct))
		}
	}
	b.ReportMetric(median(cold[1:]), "cold-ms") // the first one includes fetching the blob
	b.ReportMetric(median(warm), "warm-ms")
	b.ReportMetric(median(origin), "question-ms")
}
