//go:build linux

package bench

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/e2e/harness"
)

// BenchmarkGet downloads a file to several hosts at the same time from a server that sends 40
// MiB/s in all. It does so with `meshd get`, which uses the mesh, and for comparison with curl. It
// reports the seconds and how many copies the server sent. MESHD_GET_HOSTS is the number of hosts
// (default 8), MESHD_GET_MIB the size of the file (default 256).
func BenchmarkGet(b *testing.B) {
	harness.NeedPrograms(b, "curl")
	hosts, size := setting("MESHD_GET_HOSTS", 8), setting("MESHD_GET_MIB", 256)*harness.MiB
	const link = 40 * harness.MiB
	for _, way := range []string{"meshd get", "curl"} {
		b.Run(way, func(b *testing.B) {
			var specs []harness.NodeSpec
			for i := range hosts {
				specs = append(specs, harness.NodeSpec{Zone: "east", Seed: i == 0})
			}
			m, s := harness.NewFilesMesh(b, size, specs...)
			s.Line = rate.NewLimiter(link, harness.MiB)
			var took, worst []float64
			for b.Loop() {
				file := "/etag/file" + strconv.Itoa(len(took)) // a new file in each round
				var gets []func() error
				for i, n := range m.Nodes {
					if way == "curl" {
						gets = append(gets, func() error {
							out := filepath.Join(n.Dir, "curled")
							defer os.Remove(out)
							_, err := harness.RunWithin(harness.ClientTimeout+4*time.Duration(hosts*size/link)*time.Second, nil, "curl", "-sS", "-f", "-o", out, s.URL("/etag/"+strconv.Itoa(i)))
							return err
						})
						continue
					}
					gets = append(gets, func() error { return n.GetFile(b, s, file) })
				}
				began := time.Now()
				copies := s.Copies(func() { harness.Concurrently(b, gets...) })
				took, worst = append(took, time.Since(began).Seconds()), append(worst, copies)
			}
			b.ReportMetric(median(took), "s")
			b.ReportMetric(slices.Max(worst), "copies-at-most")
		})
	}
}

// setting returns the number in an environment variable, or a default if there is none.
func setting(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil && n > 0 {
		return n
	}
	return otherwise
}
