//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// vitals are figures of a node's process that would grow if it leaked something.
type vitals struct {
	goroutines, descriptors int
	rss, peak               int64 // bytes
}

func (v vitals) String() string {
	return fmt.Sprintf("%d goroutines, %d descriptors, %d MiB (peak %d)", v.goroutines, v.descriptors, v.rss/harness.MiB, v.peak/harness.MiB)
}

// vitals reads the figures of the node's current process.
func (n *chaosNode) vitals() (v vitals, err error) {
	resp, err := n.get("/metrics")
	if err != nil {
		return v, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return v, fmt.Errorf("/metrics: %s: %w", resp.Status, err)
	}
	for line := range strings.Lines(string(body)) {
		var f float64
		if _, err := fmt.Sscanf(line, "go_goroutines %g", &f); err == nil {
			v.goroutines = int(f)
		}
	}
	of, err := vitalsOf(n.Cmd.Process.Pid)
	of.goroutines = v.goroutines
	return of, err
}

// vitalsOf reads from /proc all figures of a process except the number of goroutines.
func vitalsOf(pid int) (v vitals, err error) {
	proc := fmt.Sprintf("/proc/%d", pid)
	entries, err := os.ReadDir(proc + "/fd")
	if err != nil {
		return v, err
	}
	v.descriptors = len(entries)
	status, err := os.ReadFile(proc + "/status")
	for line := range strings.Lines(string(status)) {
		var kib int64
		if _, err := fmt.Sscanf(line, "VmRSS: %d kB", &kib); err == nil {
			v.rss = kib << 10
		}
		if _, err := fmt.Sscanf(line, "VmHWM: %d kB", &kib); err == nil {
			v.peak = kib << 10
		}
	}
	return v, err
}

// status returns what /v1/status says, and the peers that the node has in quarantine.
func (n *chaosNode) status() (s harness.Status, quarantined []struct{ Peer, Why string }, err error) {
	resp, err := n.get("/v1/status")
	if err != nil {
		return s, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return s, nil, err
	}
	var q struct {
		Quarantined []struct {
			Peer string `json:"peer"`
			Why  string `json:"why"`
		} `json:"quarantined"`
	}
	if err := json.Unmarshal(body, &q); err != nil {
		return s, nil, err
	}
	for _, one := range q.Quarantined {
		quarantined = append(quarantined, struct{ Peer, Why string }{one.Peer, one.Why})
	}
	return s, quarantined, json.Unmarshal(body, &s)
}

// measure returns the highest value of each figure among all nodes. Call it while no client pulls.
func (r *chaosRun) measure() (most vitals) {
	for _, n := range r.nodes {
		v, err := n.vitals()
		harness.Must(r.t, err)
		most.goroutines = max(most.goroutines, v.goroutines)
		most.descriptors = max(most.descriptors, v.descriptors)
		most.rss, most.peak = max(most.rss, v.rss), max(most.peak, v.peak)
	}
	return most
}

// until calls check again and again for the first node until it returns nil, then for the next
// node, and so on. If that takes longer than limit in total, or the node has ended, the error is
// recorded as a failure of the run.
func (r *chaosRun) until(limit time.Duration, check func(*chaosNode) error) {
	deadline := time.Now().Add(limit)
	for _, n := range r.nodes {
		for {
			err := check(n)
			if err == nil {
				break
			}
			if !n.Running() || time.Now().After(deadline) {
				r.fail("%s: %v", n.Name, err)
				break
			}
			time.Sleep(200 * time.Millisecond)
		}
	}
}

// awaitWhole waits until all nodes are connected with each other.
func (r *chaosRun) awaitWhole() {
	r.until(2*time.Minute, func(n *chaosNode) error {
		s, _, err := n.status()
		if err == nil && s.Peers.N < len(r.nodes)-1 {
			err = fmt.Errorf("has %d peers of %d", s.Peers.N, len(r.nodes)-1)
		}
		return err
	})
}

// checkPulls records a failure of the run for each pull that got wrong bytes or failed without an
// excuse.
func (r *chaosRun) checkPulls() {
	for _, what := range slices.Concat(r.pulls.wrong, r.pulls.failed) {
		r.fail("%s", what)
	}
	if r.pulls.right == 0 {
		r.fail("no pull succeeded: nothing was tested")
	}
}

// checkHealth checks the nodes after all faults: each has to be connected with all others, serve
// pulls, and use hardly more memory, goroutines and descriptors than before the faults.
func (r *chaosRun) checkHealth(before vitals) {
	r.awaitWhole()
	for i, n := range r.nodes {
		for k := range 3 {
			img := r.images[(i+4*k)%len(r.images)]
			ctx, cancel := context.WithTimeout(r.t.Context(), attemptLimit)
			if _, err := wholeImage(ctx, n.spot.addr+":65001", pull{image: img, rate: 1 << 40}); err != nil {
				r.fail("after all faults: %s of %s: %v", img.Repo, n.Name, err)
			}
			cancel()
		}
	}
	harness.HTTPClient.CloseIdleConnections()
	r.until(2*time.Minute, func(n *chaosNode) error {
		s, quarantined, err := n.status()
		if err != nil {
			return err
		}
		if s.Pulls.N > 0 {
			return fmt.Errorf("still has %d pulls", s.Pulls.N)
		}
		for _, q := range quarantined { // logged only: all nodes are honest, but may have been slow
			r.logf("in quarantine at %s: %s: %s", n.Name, q.Peer, q.Why)
		}
		v, err := n.vitals()
		if err != nil {
			return err
		}
		if v.goroutines > before.goroutines+150 || v.descriptors > before.descriptors+60 || v.rss > before.rss+250*harness.MiB {
			return fmt.Errorf("%v, before %v", v, before)
		}
		r.logf("%s at the end: %v (the most at the start: %v)", n.Name, v, before)
		return nil
	})
	for _, n := range r.nodes {
		r.checkLog(n)
	}
	r.until(time.Minute, checkFiles)
}

// crashWords are what the Go runtime prints when a program has a bug.
var crashWords = []string{"panic:", "fatal error:", "DATA RACE"}

// checkLog records a failure of the run for each message in the node's log that must not occur in
// a mesh of honest nodes.
func (r *chaosRun) checkLog(n *chaosNode) {
	data, err := os.ReadFile(n.log)
	harness.Must(r.t, err)
	for line := range strings.Lines(string(data)) {
		for _, bad := range append([]string{"piece rejected", "attested"}, crashWords...) {
			if strings.Contains(line, bad) {
				r.fail("%s logs: %s", n.Name, strings.TrimSpace(line))
			}
		}
	}
}

// checkFiles returns an error if a node has temporary files left or exceeds its cache size. Both
// happen for a moment while the node updates its small files, so the caller has to try again.
func checkFiles(n *chaosNode) error {
	var bytes int64
	var left []string
	data := filepath.Join(n.spot.dir, "data")
	err := filepath.WalkDir(data, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name := d.Name()
		if strings.HasPrefix(name, ".") || strings.HasSuffix(name, ".tmp") || strings.Contains(path, "/trash/") || strings.Contains(name, "spool") {
			left = append(left, path)
		}
		if info, err := d.Info(); err == nil && strings.Contains(path, "/blobs/") {
			bytes += min(info.Size(), info.Sys().(*syscall.Stat_t).Blocks*512) // partial blobs have holes
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case len(left) > 0:
		return fmt.Errorf("temporary files left: %v", left)
	case bytes > (chaosCacheMiB+1)<<20:
		return fmt.Errorf("stores %d bytes of blobs, --cache-size is %d MiB", bytes, chaosCacheMiB)
	}
	return nil
}

// report logs the figures of the run. If anything went wrong, it fails the test and also logs the
// story of the run.
func (r *chaosRun) report() {
	c := r.registry.Proxy.Counts()
	var content int64
	for _, img := range r.images {
		content += img.Size
	}
	p := &r.pulls
	r.t.Logf("pulls %d (%s), %d MiB to clients; wrong bytes = %d; failures without an excuse = %d; 504 answers without an excuse %d; retries %d (excused: %s)",
		p.right, listCounts(p.byHow), p.bytes/harness.MiB, len(p.wrong), len(p.failed), p.late, p.retries, listCounts(p.excused))
	r.t.Logf("slowest pull: %s", p.slowestWas)
	r.t.Logf("origin: %d MiB of blobs in %d requests, %.1f copies of %d MiB of content", c.BlobBytes/harness.MiB, c.BlobRequests, float64(c.BlobBytes)/float64(content), content/harness.MiB)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, what := range r.broken {
		r.t.Error(what)
	}
	if r.t.Failed() {
		r.t.Logf("replay with: make chaos CHAOS_TESTS=TestChaos CHAOS_SEED=%d CHAOS_TIME=%v\n%s", r.seed, r.length, strings.Join(r.story, "\n"))
	}
}

// showLogs logs the end of each node's log, or saves the complete logs if harness.LogsEnv is set.
func (r *chaosRun) showLogs() {
	if dir := os.Getenv(harness.LogsEnv); dir != "" {
		harness.Must(r.t, os.MkdirAll(dir, 0o755))
		for _, n := range r.nodes {
			data, _ := os.ReadFile(n.log)
			harness.Must(r.t, os.WriteFile(filepath.Join(dir, filepath.Base(n.log)), data, 0o600))
		}
		harness.Must(r.t, os.WriteFile(filepath.Join(dir, "story"), []byte(strings.Join(r.story, "\n")), 0o600))
		r.t.Logf("logs are in %s", dir)
		return
	}
	for _, n := range r.nodes {
		r.t.Logf("--- end of the log of %s\n%s", n.Name, n.Tail(3000))
	}
}
