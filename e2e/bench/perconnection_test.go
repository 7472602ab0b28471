//go:build linux

package bench

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// BenchmarkLimitedConnections compares a pull of 160 MiB through a node without peers with a pull from the
// registry itself, which sends at most 2 MB/s over each connection. The client has one connection.
func BenchmarkLimitedConnections(b *testing.B) {
	harness.NeedPrograms(b, "docker-registry", "curl")
	n := harness.NewNetwork(b)
	r := harness.StartRegistry(b, n)
	addr := limitConnections(b, r, 2e6)
	var direct, through []float64
	host := 1
	for b.Loop() {
		x := r.PushBlob(b, "library/layer", int64(host), 160*harness.MiB)
		direct = append(direct, curl(b, "http://"+addr+"/v2/"+x.Repo+"/blobs/"+x.Hash.String()))
		node := standalone(b, r, addr, n, host)
		host++
		through = append(through, curl(b, node.BlobURL(x)))
		node.Kill()
	}
	b.ReportMetric(median(direct), "direct-s")
	b.ReportMetric(median(through), "meshd-s")
	table.Add(table.Row{
		What: "registry with limited connections, time", Unit: "s", Ours: table.Median(through), Reference: table.Median(direct), ReferenceName: "curl from the registry",
	})
}

// limitConnections serves a registry at another address, and sends each answer at no more than some bytes a
// second.
func limitConnections(b *testing.B, r *harness.Registry, speed int) (addr string) {
	b.Helper()
	to, err := url.Parse(r.URL())
	harness.Must(b, err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		proxy.ServeHTTP(&limitedWriter{w, rate.NewLimiter(rate.Limit(speed), speed/10), req}, req)
	}))
	b.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// limitedWriter sends the body of an answer at a limited speed.
type limitedWriter struct {
	http.ResponseWriter
	limit *rate.Limiter
	req   *http.Request
}

func (w *limitedWriter) Write(p []byte) (sent int, err error) {
	for len(p) > 0 && err == nil {
		n := min(len(p), w.limit.Burst())
		if err = w.limit.WaitN(w.req.Context(), n); err == nil {
			n, err = w.ResponseWriter.Write(p[:n])
			sent, p = sent+n, p[n:]
		}
	}
	return sent, err
}
