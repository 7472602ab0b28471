package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/meshd-project/meshd/node/config"
)

// Each request on the mirror's port is answered by the first kind of client that it matches.
func TestClientsGetTheirKindOfAnswer(t *testing.T) {
	says := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, name, " ", r.URL) })
	}
	for _, row := range []struct {
		name, path, agent string
		gateway           bool // --gateway-allow is set
		want              string
	}{
		{"image", "/v2/a/manifests/latest", "docker/27", true, "images /v2/a/manifests/latest"},
		{"model", "/hf/a/b/resolve/main/x", "docker/27", true, "models /hf/a/b/resolve/main/x"},
		{"model, without /hf", "/a/b/resolve/main/x", "curl/8", true, "models /a/b/resolve/main/x"},
		{"file", "/mesh/http://a/b", "curl/8", true, "files /mesh/http://a/b"},
		{"file, switched off", "/mesh/http://a/b", "curl/8", false, "images /mesh/http://a/b"},
		{"Ollama", "/v2/a/manifests/latest", "ollama/0.12", true, "images /v2/a/manifests/latest?ns=registry.ollama.ai"},
		{"anything else", "/", "curl/8", true, "images /"},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := newProcess(config.Default())
			port := &port{pulled: p.pulled, metrics: p.clients, traces: newLateParts().traces}
			port.kinds = new(front).clientKinds(says("models"), says("files"), says("images"), row.gateway)
			r := httptest.NewRequest(http.MethodGet, row.path, nil)
			r.Header.Set("User-Agent", row.agent)
			w := httptest.NewRecorder()
			port.ServeHTTP(w, r)
			if got := w.Body.String(); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}
