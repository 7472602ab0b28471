//go:build linux

package bench

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// steadyTimeEnv is an environment variable with the time for which BenchmarkSteadyHeap measures.
const steadyTimeEnv = "MESHD_STEADY_TIME"

// BenchmarkSteadyHeap lets two nodes with small caches pull a new image every second, so that they
// evict all the time. It fails if a heap is more than a tenth larger in the last quarter of the
// time than in the first.
func BenchmarkSteadyHeap(b *testing.B) {
	length, err := time.ParseDuration(cmp.Or(os.Getenv(steadyTimeEnv), "20s"))
	harness.Must(b, err)
	m := madeUpMesh(b, 2, "--cache-size", "512KiB")
	var images atomic.Int64
	pull := func() error {
		i := int(images.Add(1))
		repo := fmt.Sprint("app", i)
		return cmp.Or(pullImage(m.Nodes[i%2], repo), pullImage(m.Nodes[1-i%2], repo))
	}
	// Tables in memory grow until their limits. The mirror's has a permission for each of 65,536
	// layers, and 5000 images fill the others. A short run does not wait for that, and cannot fail.
	for i := range 1<<16/wideLayers + 1 {
		for _, n := range m.Nodes {
			harness.Must(b, pullManifest(n, fmt.Sprint("wide", i)))
		}
	}
	const full = 5000
	deadline := time.Now().Add(length)
	fill := func() (err error) {
		for err == nil && images.Load() < full && time.Now().Before(deadline) {
			err = pull()
		}
		return err
	}
	harness.Concurrently(b, fill, fill, fill, fill)
	filled := images.Load()
	b.Logf("%d images to fill the tables", filled)

	const samples = 20
	heaps := make([][]float64, len(m.Nodes))
	tick, start := time.NewTicker(time.Second), time.Now()
	defer tick.Stop()
	for s := range time.Duration(samples) {
		for time.Since(start) < length*(s+1)/samples {
			<-tick.C
			harness.Must(b, pull())
		}
		line := fmt.Sprintf("%v, %d images", time.Since(start).Round(time.Second), images.Load())
		for i, n := range m.Nodes {
			heaps[i] = append(heaps[i], liveHeap(b, n))
			line += fmt.Sprintf("; %s: heap %.1f MiB, %.0f goroutines, %.0f evicted",
				n.Name, heaps[i][s], n.Metric(b, "go_goroutines"), n.Metric(b, "meshd_store_evicted_blobs_total"))
		}
		fmt.Println(line) // b.Log would drop most lines
	}
	for i, n := range m.Nodes {
		row := table.Row{
			What: "steady pulls: heap of " + n.Name + " in the last quarter", Unit: "MiB", Ours: median(heaps[i][samples*3/4:]),
			Reference: median(heaps[i][:samples/4]), ReferenceName: "the first quarter", Goal: table.Goal{AtMost: 1.1},
		}
		if table.Add(row); !row.Met() && filled >= full {
			b.Errorf("the heap of %s has grown from %.1f to %.1f MiB", n.Name, row.Reference, row.Ours)
		}
	}
}

// liveHeap returns the MiB of a node's heap that are in use after a garbage collection.
func liveHeap(t testing.TB, n *harness.Node) float64 {
	t.Helper()
	token, err := os.ReadFile(filepath.Join(n.Dir, "admin.token"))
	harness.Must(t, err)
	q, err := http.NewRequest(http.MethodGet, "http://"+n.Admin()+"/debug/pprof/heap?gc=1&debug=1", nil)
	harness.Must(t, err)
	q.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	var text []byte
	for range 2 { // only the second collection frees what is in pools
		resp, err := harness.HTTPClient.Do(q)
		harness.Must(t, err)
		text, err = io.ReadAll(resp.Body)
		harness.Must(t, cmp.Or(err, resp.Body.Close()))
	}
	found := regexp.MustCompile(`# HeapAlloc = (\d+)`).FindSubmatch(text)
	if found == nil {
		t.Fatalf("no heap profile: %.100s", text)
	}
	bytes, err := strconv.ParseFloat(string(found[1]), 64)
	harness.Must(t, err)
	return bytes / harness.MiB
}
