package mesh

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The registry redirects to a storage. A lazy puller's reads use that link, and get a new one when
// the storage refuses it.
func TestRangesUseTheRegistrysLinkWhileItWorks(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	b := m.Registry.PushBlob(t, "library/linked", 4, 16*harness.MiB)
	var refuseNext atomic.Bool
	files := http.FileServer(http.Dir(filepath.Join(m.Registry.Dir, "data")))
	l, err := net.Listen("tcp", m.Net.Host(210)+":0")
	harness.Must(t, err)
	storage := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && refuseNext.Swap(false) {
			http.Error(w, "expired", http.StatusForbidden)
			return
		}
		files.ServeHTTP(w, r)
	})}}
	storage.Start()
	defer storage.Close()
	registry := m.Registry.StartSecond(t, m.Net, "middleware:\n  storage:\n    - name: redirect\n      options:\n        baseurl: "+storage.URL+"\n")
	m.Origin = registry.URL()
	n := m.StartStandalone(t)

	for i := range 16 {
		refuseNext.Store(i == 8)
		from := i * harness.MiB
		status, _, body, err := harness.RawGet(n.Mirror(), "/v2/"+b.Repo+"/blobs/"+b.Hash.String(), fmt.Sprintf("Range: bytes=%d-%d", from, from+49_999))
		harness.Must(t, err)
		if status != http.StatusPartialContent || body != string(b.Data[from:from+50_000]) {
			t.Fatalf("read %d: %d with %d bytes", i, status, len(body))
		}
	}
	if c := registry.Proxy.Counts(); c.BlobRequests != 2 || c.BlobBytes != 0 {
		t.Errorf("the registry has answered %d requests with %d bytes, want two redirects", c.BlobRequests, c.BlobBytes)
	}
	if strings.Contains(n.Output(), "/docker/registry/") {
		t.Error("the log has a link")
	}
}
