// Package ollama lets `ollama pull` use the mirror.
//
// Ollama asks for the manifest, and for the size of each layer. Then it requests the whole layer
// without reading it, only to learn from the Location header where the layer is. From that
// location it gets the layer in ranges, with another User-Agent. So a response has a Location even
// if it has the status 200.
//
// Through the proxy, versions up to 0.17 get the ranges from this node too. Later ones, such as
// 0.40, get them from the registry itself, whatever proxy is set. So a request for the whole layer
// that comes through the proxy does not start a fetch.
//
// For some models newer versions use a second downloader, ollama-transfer/1.0. It gets each layer with a plain
// GET and needs no Location.
//
// Ollama's model names have no room for both this node's address and a registry. So the registry
// is always Ollama's own.
package ollama

import (
	"net/http"
	"net/url"
	"strings"
)

// Registry is where models without a registry in their name come from.
const Registry = "registry.ollama.ai"

// Match reports whether a request comes from Ollama and is for a model.
func Match(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/v2/") && (strings.HasPrefix(r.UserAgent(), "ollama/") || isTransfer(r))
}

func isTransfer(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "ollama-transfer/") }

// Handler returns a handler that prepares requests that Match for next, the mirror.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		at := url.URL{Path: r.URL.Path}
		proxied := r.URL.Query().Has("ns")
		r = r.Clone(r.Context())
		if !proxied {
			at.RawQuery = url.Values{"ns": {Registry}}.Encode()
			r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+at.RawQuery, "&")
		}
		if !isTransfer(r) && r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			w.Header().Set("Location", at.String())
			if proxied {
				r.Method = http.MethodHead
			}
		}
		next.ServeHTTP(w, r)
	})
}
