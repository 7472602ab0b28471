package node

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// TestWholeBlobWithoutRange: some registries never answer a request for a range. A node that needs all
// of a blob sends the request that a client without meshd would send.
func TestWholeBlobWithoutRange(t *testing.T) {
	reg := origintest.Start(t)
	gets := make(chan string, 100) // the Range of each GET
	reg.Intercept(origintest.Blobs, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodGet {
			gets <- r.Header.Get("Range")
		}
		next.ServeHTTP(w, r)
	})
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	n := launch(t, c, nil)
	path, data := pushRandom(t, reg, 5<<20, 1)
	if status, body := get(t, n.mirrorURL(path)); status != http.StatusOK || !bytes.Equal(body, data) {
		t.Errorf("%d, %d bytes", status, len(body))
	}
	if first := <-gets; first != "" {
		t.Errorf("the first request is for %s", first)
	}
}
