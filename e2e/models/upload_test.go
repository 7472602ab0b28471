package models

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// uploads is the part of a hub that takes uploads: small files in the commit, large ones by Xet.
type uploads struct {
	xet     string       // the address of the server that takes large files
	stored  atomic.Int64 // bytes at that server
	commits atomic.Int64
}

// routes returns the hub's routes for uploads to the repository org/tuned.
func (u *uploads) routes() *http.ServeMux {
	const (
		api  = "/api/models/org/tuned"
		page = "https://huggingface.co/org/tuned" // whichever address the client has used
	)
	type object = map[string]any
	mux := http.NewServeMux()
	handle := func(pattern string, answer func(h http.Header, question object) object) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "Bearer hf_writer" {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			var question object
			_ = json.NewDecoder(r.Body).Decode(&question) // a GET has none
			_ = json.NewEncoder(w).Encode(answer(w.Header(), question))
		})
	}
	handle("POST /api/repos/create", func(http.Header, object) object { return object{"url": page} })
	handle("POST "+api+"/preupload/main", func(_ http.Header, question object) object {
		for _, f := range question["files"].([]any) {
			file := f.(object)
			file["uploadMode"], file["shouldIgnore"] = "regular", false
			if file["size"].(float64) >= harness.MiB {
				file["uploadMode"] = "lfs"
			}
		}
		return question
	})
	handle("POST /org/tuned.git/info/lfs/objects/batch", func(_ http.Header, question object) object {
		return object{"transfer": "xet", "objects": question["objects"]}
	})
	handle("GET "+api+"/xet-write-token/main", func(h http.Header, _ object) object {
		until := time.Now().Add(time.Hour).Unix()
		h.Set("X-Xet-Cas-Url", u.xet)
		h.Set("X-Xet-Access-Token", "short-lived")
		h.Set("X-Xet-Token-Expiration", fmt.Sprint(until))
		return object{"casUrl": u.xet, "accessToken": "short-lived", "exp": until}
	})
	handle("POST "+api+"/commit/main", func(http.Header, object) object {
		oid := fmt.Sprintf("%040d", u.commits.Add(1))
		return object{"commitOid": oid, "commitUrl": page + "/commit/" + oid}
	})
	return mux
}

// serveXet takes the pieces of large files. It has none of them yet, and only the first version of
// the protocol.
func (u *uploads) serveXet(w http.ResponseWriter, r *http.Request) {
	n, _ := io.Copy(io.Discard, r.Body)
	if r.Method == http.MethodGet || strings.Contains(r.URL.Path, "/v2/") {
		http.NotFound(w, r)
		return
	}
	u.stored.Add(n)
	_, _ = io.WriteString(w, `{"was_inserted": true, "result": 1}`)
}

// With HF_ENDPOINT set to a node, the Python client creates a repository and uploads to it.
func TestUpload(t *testing.T) {
	t.Parallel()
	clients := pythons(t)
	u := new(uploads)
	xet := httptest.NewServer(http.HandlerFunc(u.serveXet))
	defer xet.Close()
	u.xet = xet.URL
	m, h := prepareMesh(t)
	routes := u.routes()
	h.Front = func(w http.ResponseWriter, r *http.Request, _ http.Handler) { routes.ServeHTTP(w, r) }
	endpoint := endpointOf(m.StartStandalone(t))
	for _, p := range clients {
		t.Run(p.version, func(t *testing.T) {
			const size = 2 * harness.MiB
			name, err := p.run(t, endpoint, "hf_writer", nil, "upload.py", "org/tuned", strconv.Itoa(size))
			harness.Must(t, err)
			if stored, commits := u.stored.Swap(0), u.commits.Swap(0); name != "org/tuned" || stored < size || commits != 2 {
				t.Errorf("%d bytes by Xet and %d commits to %s", stored, commits, name)
			}
		})
	}
}
