//go:build linux

package chaos

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// errWrong is the error for an answer that ended as if it were complete, but had wrong bytes. This
// must never happen.
var errWrong = errors.New("WRONG BYTES")

// trouble is a period in which pulls through a node may fail, because the node or the registry has
// a fault.
type trouble struct {
	node     int // -1 is all nodes
	why      string
	from, to time.Time // to is zero while it lasts
}

// excuses has all troubles of a run so far. A pull may fail only because of one of them.
type excuses struct {
	mu  sync.Mutex
	all []*trouble
}

// begin records that a trouble starts now. Call the function returned when the fault is over: the
// trouble then ends after the time grace.
func (e *excuses) begin(node int, why string, grace time.Duration) (end func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	one := &trouble{node: node, why: why, from: time.Now()}
	e.all = append(e.all, one)
	return sync.OnceFunc(func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		one.to = time.Now().Add(grace)
	})
}

// troublePasses is how long pulls may still fail because of a trouble that has ended. A node lets a
// client wait 20 s for a byte, and retries if the registry closed the connection.
const troublePasses = 30 * time.Second

// inexcusable matches errors that no trouble allows: a fault of a process, a network or a registry
// must not make a blob unknown, a client unauthorized, a request invalid, or a node answer 500.
var inexcusable = regexp.MustCompile(`(?i)(status|code|error):? (400|401|403|404|405|416|500)\b|_UNKNOWN|_INVALID|DENIED|UNAUTHORIZED|UNSUPPORTED`)

// reason returns why a pull that has just failed was allowed to fail, such as "pause": the node or
// the registry had that trouble during the pull. It returns "" if there is no such excuse, or if
// failure is nil. began is when the pull started.
func (e *excuses) reason(node int, began time.Time, failure error) string {
	if failure == nil {
		return ""
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if strings.Contains(failure.Error(), "is another node's") && e.lives(node, began) > 2 {
		return "two restarts in a pull" // each restart makes the client's token invalid, and a client renews it only once
	}
	if inexcusable.MatchString(failure.Error()) {
		return ""
	}
	for _, o := range e.all {
		if (o.node == node || o.node < 0) && (o.to.IsZero() || o.to.After(began) && time.Since(o.to) < troublePasses) {
			return o.why
		}
	}
	return ""
}

// endings are the faults that end a node's process.
var endings = []faultKind{faultKill, faultRestart, faultDamage, faultWipe}

// lives returns how many processes the node has had since a certain time, including the one that
// ran then. The caller holds e.mu.
func (e *excuses) lives(node int, since time.Time) int {
	n := 1
	for _, o := range e.all {
		if o.node == node && o.from.After(since) && slices.Contains(endings, faultKind(o.why)) {
			n++
		}
	}
	return n
}

// chaosImage is an image together with the content of its layers, so that ranges of them can be
// checked.
type chaosImage struct {
	*harness.Image
	layers [][]byte
}

// pull describes one pull of a client. All fields follow from the random seed of the run.
type pull struct {
	node  int
	image *chaosImage
	how   string // "http", "curl", "crane" or "range"
	rate  int64  // bytes a second at which the client reads
	pick  uint64 // random number that chooses the layer and the range
}

// pullCounts has the results of all pulls of a run.
type pullCounts struct {
	mu             sync.Mutex
	right, retries int
	late           int // unexcused 504 answers that were followed by a success or another try
	bytes          int64
	wrong, failed  []string
	slowest        time.Duration
	slowestWas     string
	byHow          map[string]int
	excused        map[string]int
}

func (c *pullCounts) note(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// client makes one random pull after another until stop is closed. It still finishes the last one.
func (r *chaosRun) client(ctx context.Context, i int, stop <-chan struct{}) {
	rng := rand.New(rand.NewPCG(r.seed, 100+uint64(i)))
	for {
		select {
		case <-stop:
			return
		case <-ctx.Done():
			return
		default:
		}
		r.pullUntilDone(ctx, pull{
			node: rng.IntN(len(r.nodes)), image: r.images[rng.IntN(len(r.images))],
			how:  []string{"http", "http", "http", "curl", "crane", "range"}[rng.IntN(6)],
			rate: 1*harness.MiB + rng.Int64N(6*harness.MiB), pick: rng.Uint64(),
		})
	}
}

// pullUntilDone repeats a pull until it succeeds or ctx ends, which is pullPatience after the
// last fault. Both a failure without an excuse and a pull that never succeeds are counted as
// failed.
//
// A node answers 504 if no byte came within 20 s. That can happen on a slow machine, so only the
// third 504 in a row counts.
func (r *chaosRun) pullUntilDone(ctx context.Context, p pull) {
	late := 0
	for {
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, attemptLimit)
		n, err := r.attempt(attempt, p)
		cancel()
		took := time.Since(began)
		what := fmt.Sprintf("%s of %s at node-%d, after %.1fs and %d bytes, %.1fs into the run", p.how, p.image.Repo, p.node+1, took.Seconds(), n, time.Since(r.began).Seconds())
		excuse := r.excuses.reason(p.node, began, err)
		again := false
		if err != nil && excuse == "" && strings.Contains(err.Error(), "504") {
			late++
		} else {
			late = 0
		}
		r.pulls.note(func() {
			c := &r.pulls
			c.bytes += n
			switch {
			case err == nil:
				c.right++
				c.byHow[p.how]++
				if took > c.slowest {
					c.slowest, c.slowestWas = took, what
				}
			case errors.Is(err, errWrong):
				c.wrong = append(c.wrong, what+": "+err.Error())
			case ctx.Err() != nil:
				c.failed = append(c.failed, "NEVER SUCCEEDED: "+what+": "+err.Error())
			case late > 0 && late < 3:
				c.late++
				again = true
			case excuse == "":
				c.failed = append(c.failed, what+": "+err.Error())
				again = true
			default:
				c.excused[excuse]++
				again = true
			}
			if again {
				c.retries++
			}
		})
		if !again {
			return
		}
		select {
		case <-time.After(300 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

// attempt makes one try of a pull and returns the number of bytes received.
func (r *chaosRun) attempt(ctx context.Context, p pull) (int64, error) {
	mirror := r.field.spots[p.node].addr + ":65001"
	switch p.how {
	case "curl":
		return curlBlob(ctx, mirror, p)
	case "crane":
		return p.image.Size, r.craneImage(ctx, mirror, p)
	case "range":
		return rangeOfBlob(ctx, mirror, p)
	}
	return wholeImage(ctx, mirror, p)
}

// wholeImage gets the manifest, configuration and layers of an image and checks their digests.
func wholeImage(ctx context.Context, mirror string, p pull) (int64, error) {
	base := "http://" + mirror + "/v2/" + p.image.Repo
	sum, err := chaosGet(ctx, base+"/manifests/"+p.image.Tag, "", p.rate, p.image.Digest.Hex)
	for _, b := range p.image.Blobs() {
		if err != nil {
			break
		}
		var n int64
		n, err = chaosGet(ctx, base+"/blobs/"+b.Digest.String(), "", p.rate, b.Digest.Hex)
		sum += n
	}
	return sum, err
}

// rangeOfBlob gets a part of a layer and checks its content.
func rangeOfBlob(ctx context.Context, mirror string, p pull) (int64, error) {
	layer := p.image.layers[int(p.pick%uint64(len(p.image.layers)))]
	first := int64(p.pick>>8) & (1<<40 - 1) % int64(len(layer))
	last := min(first+256<<10, int64(len(layer))-1)
	sum := sha256.Sum256(layer[first : last+1])
	whole := sha256.Sum256(layer)
	url := "http://" + mirror + "/v2/" + p.image.Repo + "/blobs/sha256:" + hex.EncodeToString(whole[:])
	return chaosGet(ctx, url, fmt.Sprintf("bytes=%d-%d", first, last), p.rate, hex.EncodeToString(sum[:]))
}

// chaosGet gets a URL, or a range of it, and reads the answer at a limited rate. If the answer
// ends without an error, its SHA-256 must be want.
func chaosGet(ctx context.Context, url, ranges string, rate int64, want string) (int64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("Accept", "application/vnd.oci.image.manifest.v1+json, */*")
	status := http.StatusOK
	if ranges != "" {
		req.Header.Set("Range", ranges)
		status = http.StatusPartialContent
	}
	resp, err := harness.HTTPClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != status {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 300))
		return 0, fmt.Errorf("%w: %s: %s", testbed.ErrStatus, resp.Status, bytes.TrimSpace(body))
	}
	h := sha256.New()
	n, err := copyAt(ctx, h, resp.Body, rate)
	if err != nil {
		return n, fmt.Errorf("after %d bytes of %s: %w", n, url, err)
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != want {
		return n, fmt.Errorf("%w: %d bytes of %s %s have sha256:%s", errWrong, n, url, ranges, got)
	}
	return n, nil
}

// copyAt copies with at most rate bytes a second, like a client that unpacks what it reads.
func copyAt(ctx context.Context, w io.Writer, r io.Reader, rate int64) (n int64, err error) {
	began := time.Now()
	for {
		m, err := io.CopyN(w, r, 256<<10)
		n += m
		if errors.Is(err, io.EOF) {
			return n, nil
		}
		if err != nil {
			return n, err
		}
		select {
		case <-time.After(time.Until(began.Add(time.Duration(n * int64(time.Second) / rate)))):
		case <-ctx.Done():
			return n, ctx.Err()
		}
	}
}

// curlBlob gets a layer with curl and checks its digest.
func curlBlob(ctx context.Context, mirror string, p pull) (int64, error) {
	layers := p.image.Manifest.Layers
	b := layers[int(p.pick%uint64(len(layers)))]
	cmd := exec.CommandContext(ctx, "curl", "-sSf", "--limit-rate", fmt.Sprint(p.rate), "http://"+mirror+"/v2/"+p.image.Repo+"/blobs/"+b.Digest.String())
	h := sha256.New()
	var stderr strings.Builder
	counted := &countWriter{w: h}
	cmd.Stdout, cmd.Stderr = counted, &stderr
	if err := cmd.Run(); err != nil {
		return counted.n, fmt.Errorf("%w: %s", err, stderr.String())
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != b.Digest.Hex {
		return counted.n, fmt.Errorf("%w: curl got %d bytes of sha256:%s, want %v", errWrong, counted.n, got, b.Digest)
	}
	return counted.n, nil
}

// countWriter writes to w and counts the bytes.
type countWriter struct {
	w io.Writer
	n int64
}

func (c *countWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += int64(n)
	return n, err
}

// craneImage pulls an image with crane. Crane checks the digests, and craneImage checks those of
// the written files again.
func (r *chaosRun) craneImage(ctx context.Context, mirror string, p pull) error {
	dir, err := os.MkdirTemp(r.dir, "crane-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	out, err := exec.CommandContext(ctx, r.crane, "pull", "--insecure", "--format=oci", mirror+"/"+p.image.Repo+":"+p.image.Tag, dir).CombinedOutput()
	switch {
	case strings.Contains(string(out), "error verifying"):
		return fmt.Errorf("%w: crane: %s", errWrong, out)
	case err != nil:
		return fmt.Errorf("%w: %s", err, out)
	}
	for _, b := range p.image.Blobs() {
		if err := harness.CheckFile(filepath.Join(dir, "blobs", "sha256", b.Digest.Hex), b.Digest); err != nil {
			return fmt.Errorf("%w: crane: %w", errWrong, err)
		}
	}
	return nil
}

// listCounts formats a map as a sorted list of names with their numbers.
func listCounts(m map[string]int) string {
	var parts []string
	for k, n := range m {
		parts = append(parts, fmt.Sprintf("%s %d", k, n))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
