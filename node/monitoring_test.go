package node

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// Every metric that the dashboard and the alerts use exists.
func TestDashboardMetricsExist(t *testing.T) {
	reg := origintest.Start(t)
	reg.Intercept(origintest.Manifests, origintest.Status(http.StatusForbidden))
	c := testConfig(t, "")
	c.Mirror.DefaultRegistry, c.Origin.Registries = "registry.test", []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	c.Admin.MetricsAddr = "127.0.0.1:0"
	n := launch(t, c, nil)
	// A pull that fails, because a metric with labels does not exist before its first value.
	for _, path := range []string{"/v2/app/manifests/x", "/v2/app/blobs/x"} {
		resp, err := http.Get("http://" + n.listeners.mirror.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	resp, err := http.Get("http://" + n.listeners.metrics.Addr().String() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{
		"meshd_client_first_byte_seconds": true, "meshd_client_pull_seconds": true, // after the first success, see package clientmetrics
		"meshd_seed_storage_readable": true, "meshd_seed_storage_writable": true, // with --seed-storage
	}
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+)`).FindAllSubmatch(text, -1) {
		known[string(m[1])] = true
	}
	files, err := filepath.Glob("../deploy/helm/meshd/monitoring/*")
	if err != nil || len(files) != 2 {
		t.Fatal(files, err)
	}
	used := regexp.MustCompile(`\b((?:meshd|process)_[a-z_]+?)(?:_bucket|_sum|_count)?[{\[ )]`)
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		names := used.FindAllSubmatch(data, -1)
		if len(names) < 5 {
			t.Errorf("%s uses only %d metrics", file, len(names))
		}
		for _, m := range names {
			if !known[string(m[1])] {
				t.Errorf("%s: there is no metric %s", file, m[1])
			}
		}
	}
}
