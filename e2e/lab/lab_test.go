package lab

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// labScenario has two zones, each with a seed and another host. Their links are so slow that a
// pull of the 16 MiB takes some seconds. The registry is in zone a. It is no faster than the peers,
// so it wins no race.
const labScenario = `
name: two-by-two
host: {up: 50Mbit/s, down: 50Mbit/s}
seed_host: {up: 100Mbit/s, down: 100Mbit/s}
network: {overhead: 4.6%}
wan: {rtt: 20ms, out: 50Mbit/s, in: 50Mbit/s}
origin: {egress: 50Mbit/s, rtt: 10ms}
zones:
  - {name: a, hosts: 1, seeds: 1, rtt: 100us}
  - {name: b, hosts: 1, seeds: 1, rtt: 100us}
layers: [{size: 8MiB, count: 2}]
`

// needLab skips or fails the test (see harness.SkipOrFail) if this process cannot make network
// namespaces.
func needLab(t *testing.T) {
	t.Helper()
	harness.SkipIfShort(t)
	if os.Geteuid() != 0 {
		harness.SkipOrFail(t, "the lab needs root")
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		harness.SkipOrFail(t, "the lab needs TUN devices: "+err.Error())
	}
	if out, err := exec.Command("unshare", "-n", "true").CombinedOutput(); err != nil {
		harness.SkipOrFail(t, "the lab needs network namespaces: "+string(out))
	}
}

// labRun is a run of `meshd sim lab`. It remembers what checkGone needs to find anything that the
// run leaves behind.
type labRun struct {
	*exec.Cmd
	tmp   string   // its TMPDIR
	links []string // network interfaces before it started

	progress bytes.Buffer // what it has written to standard error, once result has returned
}

func newLabRun(t *testing.T, scenario string, args ...string) *labRun {
	t.Helper()
	file := filepath.Join(t.TempDir(), "two.yaml")
	harness.Must(t, os.WriteFile(file, []byte(scenario), 0o600))
	r := &labRun{Cmd: exec.Command(harness.Meshd(t), append(append([]string{"sim", "lab"}, args...), file)...), tmp: t.TempDir(), links: links(t)}
	r.Env = append(os.Environ(), "TMPDIR="+r.tmp)
	return r
}

// result runs the lab and returns its result. The run needs the flag --json.
func (r *labRun) result(t *testing.T) labResult {
	t.Helper()
	r.Stderr = &r.progress
	out, err := r.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &r.progress)
	}
	var got labResult
	harness.Must(t, json.Unmarshal(out, &got))
	return got
}

func links(t *testing.T) []string {
	t.Helper()
	all, err := net.Interfaces()
	harness.Must(t, err)
	var names []string
	for _, i := range all {
		names = append(names, i.Name)
	}
	return names
}

// checkGone checks that the lab has left behind no processes and no network interfaces. If files
// is set, no files may be left either.
func (r *labRun) checkGone(t *testing.T, files bool) {
	t.Helper()
	deadline := time.Now().Add(time.Minute) // children end a little after their killed parent
	for len(r.processes()) > 0 && time.Now().Before(deadline) {
		time.Sleep(20 * time.Millisecond)
	}
	if left := r.processes(); len(left) > 0 {
		t.Errorf("processes left: %v", left)
	}
	if now := links(t); !slices.Equal(now, r.links) {
		t.Errorf("network interfaces are %v, were %v", now, r.links)
	}
	if entries, err := os.ReadDir(r.tmp); files && (err != nil || len(entries) > 0) {
		t.Errorf("files left: %v, %v", entries, err)
	}
}

// processes returns the path of /proc/PID/environ for each process of the run. All inherit its TMPDIR.
func (r *labRun) processes() []string {
	var found []string
	files, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, f := range files {
		if data, err := os.ReadFile(f); err == nil && bytes.Contains(data, []byte(r.tmp+"\x00")) {
			found = append(found, f)
		}
	}
	return found
}

// labResult is the part of what `meshd sim lab --json` prints that the tests read.
type labResult struct {
	Lab struct {
		System       string             `json:"system"`
		Completed    int                `json:"completed"`
		Failed       int                `json:"failed"`
		Killed       int                `json:"killed"`
		WrongBytes   int64              `json:"wrong_bytes"`
		LastS        float64            `json:"last_s"`
		BoundS       float64            `json:"bound_s"`
		OriginCopies float64            `json:"origin_copies"`
		Bytes        int64              `json:"bytes"`
		Races        harness.Races      `json:"race_bytes"`
		IntoZone     map[string]float64 `json:"into_zone"`
		Wire         map[string]float64 `json:"into_zone_wire"`
		Congestion   string             `json:"tcp_congestion_control"`
		CPUS         float64            `json:"cpu_s"`
		Links        []struct {
			In  float64 `json:"in_copies"`
			Out float64 `json:"out_copies"`
		} `json:"links"`
	} `json:"lab"`
	Proxies struct {
		Completed    int     `json:"completed"`
		OriginCopies float64 `json:"origin_copies"`
	} `json:"proxies"`
	Chain struct {
		Completed    int     `json:"completed"`
		OriginCopies float64 `json:"origin_copies"`
		LastS        float64 `json:"last_s"`
		CPUS         float64 `json:"cpu_s"`
	} `json:"chain"`
	Direct struct {
		Completed     int     `json:"completed"`
		OriginCopies  float64 `json:"origin_copies"`
		CrossedCopies float64 `json:"crossed_copies"`
	} `json:"direct"`
	Simulator struct {
		OriginCopies float64 `json:"origin_copies"`
		LastS        float64 `json:"last_s"`
	} `json:"simulator"`
}

// lost returns how many copies of the image these races excuse.
func (r labResult) lost(races harness.Races) float64 {
	return float64(races.Lost(r.Lab.Bytes)) / float64(r.Lab.Bytes)
}

// The hosts of the lab pull an image through the mesh, the chain of proxies, a proxy in each zone,
// and directly. With the mesh, the registry sends each byte once, and each byte enters the other
// zone once, also while other work keeps a processor busy. No link is faster than the scenario
// says, and nothing is left afterwards but the logs that the test asked for.
func TestLab(t *testing.T) {
	t.Parallel()
	needLab(t)
	logs := t.TempDir()
	r := newLabRun(t, labScenario+"busy: 1\n", "--json", "--sims", "1", "--proxies", "--direct", "--logs", logs)
	got := r.result(t)
	l := got.Lab
	t.Logf("last %.2f s, bound %.2f s, simulated %.2f s, origin %.4f, into b %.3f, with headers %.3f",
		l.LastS, l.BoundS, got.Simulator.LastS, l.OriginCopies, l.IntoZone["b"], l.Wire["b"])
	if l.System != "lab" || l.Completed != 2 || l.Failed != 0 || l.WrongBytes != 0 || l.Congestion != "cubic" {
		t.Errorf("got %+v", l)
	}
	if l.OriginCopies < 1 || l.OriginCopies > harness.MaxCopies+got.lost(l.Races) {
		t.Errorf("the registry sent %.4f copies; races: %v", l.OriginCopies, l.Races)
	}
	// Control messages, TLS and TCP retransmissions may add 5 % to the pieces. On the wire, IP
	// and TCP headers add to that.
	lost := got.lost(harness.Races{"b": l.Races["b"]})
	if in, wire := l.IntoZone["b"], l.Wire["b"]; in < 1 || in > 1.05+lost || wire < in*1.03 || wire > 1.15+lost {
		t.Errorf("%.3f copies came into zone b, %.3f with headers", in, wire)
	}
	if c := got.Chain; c.Completed != 2 || c.OriginCopies != 1 || c.LastS < l.BoundS || c.CPUS == 0 || l.CPUS == 0 {
		t.Errorf("the chain of proxies got %+v, the mesh took %.1f s of CPU", c, l.CPUS)
	}
	if p := got.Proxies; p.Completed != 2 || p.OriginCopies != 2 {
		t.Errorf("a proxy in each zone got %+v", p)
	}
	if links := l.Links; len(links) != 2 || links[0].Out < 1 || links[1].In < 1 {
		t.Errorf("the links carried %+v, want a copy from zone a to zone b", links)
	}
	if d := got.Direct; d.Completed != 2 || d.OriginCopies != 2 || d.CrossedCopies < 1 || d.CrossedCopies > 1.05 {
		t.Errorf("direct pulls got %+v", d)
	}
	if l.LastS < l.BoundS { // the bound is the time that the slowest link needs for the content
		t.Errorf("the last host finished after %.2f s, the bound is %.2f s: links are not limited", l.LastS, l.BoundS)
	}
	r.checkGone(t, true)
	log, err := os.ReadFile(filepath.Join(logs, "two-by-two-1", "b-1.log"))
	if err != nil || !bytes.Contains(log, []byte("DEBUG")) {
		t.Errorf("the log of b-1: %v, %d bytes", err, len(log))
	}
}

// The seed beside the registry reads for both zones, so the image crosses the link in one direction.
// Seeds find out who is nearest by timing requests. The zones are 400 ms apart, because on a busy
// machine the lab's router delays packets by much more than the 20 ms of the other tests. For the
// same reason this test does not run beside them.
func TestLabNearestSeedReads(t *testing.T) {
	needLab(t)
	far := strings.Replace(labScenario, "wan: {rtt: 20ms", "wan: {rtt: 400ms", 1)
	r := newLabRun(t, far+"busy: 1\n", "--json", "--sims", "1")
	l := r.result(t).Lab
	if l.Completed != 2 || l.Failed != 0 || l.WrongBytes != 0 {
		t.Errorf("got %+v\n%s", l, &r.progress)
	}
	if len(l.Links) != 2 {
		t.Fatalf("got the links %+v, want one for each zone", l.Links)
	}
	a, b := l.Links[0], l.Links[1]
	if a.Out < 1 || b.In < 1 || a.In >= 1 {
		t.Errorf("the links carried %+v, want a copy from zone a to zone b, and none back", l.Links)
	}
	r.checkGone(t, true)
}

// During the pulls a host is killed, a zone is cut off for a second and a seed is stopped for a
// second. The other hosts still get the image.
func TestLabFaults(t *testing.T) {
	t.Parallel()
	needLab(t)
	faults := strings.Replace(labScenario, "b, hosts: 1", "b, hosts: 2", 1) + `
faults:
  - {at: 500ms, kill_hosts: 1}
  - {at: 1s, cut: b, for: 1s}
  - {at: 1s, stop_seeds: 1, for: 1s}
`
	r := newLabRun(t, faults, "--json", "--sims", "1")
	got := r.result(t)
	if l := got.Lab; l.Completed != 2 || l.Killed != 1 || l.Failed != 0 || l.WrongBytes != 0 || l.OriginCopies > harness.MaxCopies+got.lost(l.Races) {
		t.Errorf("got %+v\n%s", l, &r.progress)
	}
	r.checkGone(t, true)
}

// Ctrl-C ends the lab, both while it starts and while hosts pull, and nothing is left. If the lab
// is killed, only files are left.
func TestLabInterrupted(t *testing.T) {
	t.Parallel()
	needLab(t)
	slow := strings.ReplaceAll(labScenario, "50Mbit", "1Mbit")
	for _, row := range []struct {
		name, sign string
		signal     syscall.Signal
	}{
		{"Ctrl-C while it starts", "starting a registry", syscall.SIGINT},
		{"Ctrl-C while it pulls", "pulling", syscall.SIGINT},
		{"killed while it pulls", "pulling", syscall.SIGKILL},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := newLabRun(t, slow, "--sims", "1")
			progress, err := r.StderrPipe()
			harness.Must(t, err)
			harness.Must(t, r.Start())
			guard := time.AfterFunc(2*time.Minute, func() { _ = r.Process.Kill() })
			defer guard.Stop()
			var text strings.Builder
			for lines := bufio.NewScanner(progress); lines.Scan(); {
				text.WriteString(lines.Text() + "\n")
				if row.sign != "" && strings.Contains(lines.Text(), row.sign) {
					row.sign = ""
					harness.Must(t, r.Process.Signal(row.signal))
				}
			}
			var exit *exec.ExitError
			if err := r.Wait(); row.sign != "" || !errors.As(err, &exit) {
				t.Errorf("exit: %v\n%s", err, &text)
			}
			if row.signal == syscall.SIGINT && !strings.Contains(text.String(), "two-by-two: interrupted") {
				t.Errorf("it does not report the interruption:\n%s", &text)
			}
			r.checkGone(t, row.signal != syscall.SIGKILL)
		})
	}
}
