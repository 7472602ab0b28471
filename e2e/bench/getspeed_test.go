//go:build linux

package bench

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/harness"
)

// BenchmarkGetBesideCurl has `meshd get` and curl write a file that their node has in its cache. It
// reports the time of `meshd get` as a multiple of curl's. Unlike `meshd get`, curl does not wait
// for the disk, so a second ratio adds an fsync to curl's time. MESHD_GET_MIB is the size of the
// file (default 1024).
func BenchmarkGetBesideCurl(b *testing.B) {
	harness.NeedPrograms(b, "curl", "sync")
	m, s := harness.NewFilesMesh(b, setting("MESHD_GET_MIB", 1024)*harness.MiB, harness.SeedIn("east"))
	n, url, out := m.Nodes[0], s.URL("/etag/file"), filepath.Join(b.TempDir(), "out")
	sum := digest.FromBytes(s.Data).String()
	for _, row := range []struct {
		name      string
		get, curl []string
	}{
		{"plain", nil, nil},
		{"digest", []string{"--digest", sum}, []string{"-H", "Meshd-Digest: " + sum}},
	} {
		b.Run(row.name, func(b *testing.B) {
			seconds := func(cmd *exec.Cmd) float64 {
				began := time.Now()
				if text, err := cmd.CombinedOutput(); err != nil {
					b.Fatalf("%v: %v\n%s", cmd, err, text)
				}
				return time.Since(began).Seconds()
			}
			get := func() float64 {
				defer os.Remove(out)
				return seconds(n.GetCommand(b.Context(), b, append(row.get, "-o", out, url)...))
			}
			get() // fills the cache
			var got, curled, synced []float64
			for b.Loop() {
				got = append(got, get())
				took := seconds(exec.Command("curl", append(row.curl, "-sSf", "-o", out, "http://"+n.Mirror()+"/mesh/"+url)...))
				curled, synced = append(curled, took), append(synced, took+seconds(exec.Command("sync", out)))
				harness.Must(b, os.Remove(out))
			}
			b.ReportMetric(median(got), "s")
			b.ReportMetric(median(got)/median(curled), "x-curl")
			b.ReportMetric(median(got)/median(synced), "x-curl+fsync")
		})
	}
}
