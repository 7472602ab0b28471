package files

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// TestCompressedObjectBySignedLinks: three hosts in turn get an object that is stored compressed, in ranges and
// with a new signature for each. They get its bytes and its encoding. The object has no digest, so the
// bucket sends two copies.
func TestCompressedObjectBySignedLinks(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	network := harness.NewNetwork(t)
	s := harness.StartFileServer(t, network, 4*harness.MiB)
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		s.ServeHTTP(w, r)
	}))
	t.Cleanup(bucket.Close)
	m := &harness.Mesh{Net: network, Origin: bucket.URL, Dir: t.TempDir(), Flags: []string{"--gateway-allow", bucket.Listener.Addr().String()}}
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"))
	copies := s.Copies(func() {
		for i, n := range m.Nodes {
			for off := 0; off < len(s.Data); off += harness.MiB {
				link := fmt.Sprintf("/mesh/%s/etag/f?sig=%d-%d", bucket.URL, i, off)
				request := fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\nMeshd-Filter: sig\r\nRange: bytes=%d-%d\r\n\r\n", link, n.Mirror(), off, off+harness.MiB-1)
				status, header, body, err := harness.RawRequest(n.Mirror(), request)
				if err != nil || body != string(s.Data[off:][:harness.MiB]) || header.Get("Content-Encoding") != "gzip" {
					t.Fatalf("%s: %d, %v, %d bytes, %v", link, status, header, len(body), err)
				}
			}
		}
	})
	if copies < 2 || copies > 2.3 {
		t.Errorf("the bucket sent %.2f copies", copies)
	}
}
