package compare

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// at applies hook to the requests with this method whose path contains part. An empty method means
// GET and HEAD.
func at(method, part string, hook origintest.Hook) func(http.Handler) http.Handler {
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, part) && (method == "" || r.Method == method) {
				hook(w, r, next)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
}

// answer returns a hook that answers with a status and pairs of header names and values.
func answer(status int, header ...string) origintest.Hook {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.WriteHeader(status)
	}
}

// without returns a hook that leaves headers out of the answer.
func without(names ...string) origintest.Hook {
	return origintest.EditHeader(func(h http.Header) {
		for _, name := range names {
			h.Del(name)
		}
	})
}

// refuseRanges returns a hook that answers requests for ranges with a status.
func refuseRanges(status int) origintest.Hook {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Range") != "" {
			w.WriteHeader(status)
			return
		}
		next.ServeHTTP(w, r)
	}
}

// Registries that support only part of the API, or answer some requests wrongly. Clients that send
// plain GETs do not notice.
func TestOddRegistries(t *testing.T) {
	t.Parallel()
	const head, blobs, manifests = http.MethodHead, "/blobs/", "/manifests/"
	rows := []struct {
		name  string
		front func(http.Handler) http.Handler
	}{
		{"no-heads", at(head, "", answer(http.StatusMethodNotAllowed))},
		{"blob-heads-401", at(head, blobs, answer(http.StatusUnauthorized))},
		{"blob-heads-403", at(head, blobs, answer(http.StatusForbidden))},
		{"blob-heads-404", at(head, blobs, answer(http.StatusNotFound))},
		{"blob-heads-500", at(head, blobs, answer(http.StatusInternalServerError))},
		{"blob-heads-empty", at(head, blobs, answer(http.StatusOK, "Content-Length", "0"))},
		{"blob-heads-page", at(head, blobs, answer(http.StatusOK, "Content-Length", "70"))},
		{"manifest-heads-401", at(head, manifests, answer(http.StatusUnauthorized))},
		{"manifest-heads-403", at(head, manifests, answer(http.StatusForbidden))},
		{"manifest-heads-404", at(head, manifests, answer(http.StatusNotFound))},
		{"manifest-heads-empty", at(head, manifests, answer(http.StatusOK, "Content-Length", "0"))},
		{"no-digests", at("", manifests, without("Docker-Content-Digest"))},
		{"no-types", at("", manifests, without("Content-Type"))},
		{"vague-types", at("", manifests, origintest.EditHeader(func(h http.Header) { h.Set("Content-Type", "application/json") }))},
		{"no-lengths", at("", "", without("Content-Length"))},
		{"ranges-400", at("", blobs, refuseRanges(http.StatusBadRequest))},
		{"ranges-403", at("", blobs, refuseRanges(http.StatusForbidden))},
		{"ranges-416", at("", blobs, refuseRanges(http.StatusRequestedRangeNotSatisfiable))},
		{"ranges-501", at("", blobs, refuseRanges(http.StatusNotImplemented))},
		{"ranges-ignored", at("", blobs, origintest.NoRanges)},
	}
	m := harness.PrepareMesh(t)
	images := make([]*harness.Image, len(rows))
	fronts := make([]*front, len(rows))
	for i, row := range rows {
		images[i] = m.Registry.PushImage(t, "team/"+row.name, int64(i), 300_000, 1000)
		fronts[i] = startFront(t, m, fmt.Sprint(m.Net.Host(212), ":", 5000+i), row.front)
		m.Flags = append(m.Flags, "--registry", row.name+".test=http://"+fronts[i].addr)
	}
	node := m.StartStandalone(t)
	for i, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			img := *images[i]
			harness.Must(t, harness.HTTPPull(t.Context(), fronts[i].addr, &img))
			img.Repo = row.name + ".test/" + img.Repo
			fronts[i].reset()
			if err := harness.HTTPPull(t.Context(), node.Mirror(), &img); err != nil {
				t.Errorf("through meshd: %v\nrequests: %q", err, fronts[i].reset())
			}
		})
	}
}
