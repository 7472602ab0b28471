//go:build linux

package bench

import (
	"os"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// BenchmarkModel4GiB compares a file of a model with a layer of the same bytes. A new node, which has
// neither, gets each for curl.
func BenchmarkModel4GiB(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry", "curl")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	x := r.PushBlob(b, "library/model", 21, 4*gib)
	h, err := hubtest.New()
	harness.Must(b, err)
	b.Cleanup(h.Close)
	h.Line = nil
	h.Add("models/org/model", hubtest.Repository{})
	commit := h.Commit("models/org/model", "main", map[string][]byte{"model.safetensors": x.Data})
	host := 1
	for _, row := range []struct{ name, path string }{
		{"layer", "/v2/" + x.Repo + "/blobs/" + x.Hash.String()},
		{"model", "/hf/org/model/resolve/" + commit + "/model.safetensors"},
	} {
		b.Run(row.name, func(b *testing.B) {
			var took, cpu, peak []float64
			for b.Loop() {
				node := standalone(b, r, r.Addr, n, host, "--registry", "huggingface.co="+h.URL)
				host++
				before := cpuSeconds(b, node.Process)
				took = append(took, curl(b, "http://"+node.Mirror()+row.path))
				cpu = append(cpu, cpuSeconds(b, node.Process)-before)
				peak = append(peak, memory(b, node.Process, "VmHWM"))
				node.Kill()
				harness.Must(b, os.RemoveAll(node.Dir))
			}
			b.ReportMetric(median(took), "s")
			b.ReportMetric(median(cpu), "cpu-s")
			b.ReportMetric(median(peak), "peak-MiB")
		})
	}
}
