package get

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror/hub"
)

func TestModelOutlivesNode(t *testing.T) {
	const files = "a.bin=0123456789 b.bin=abcde"
	for _, row := range []struct {
		name    string
		diesAt  string // part of "METHOD PATH"
		sends   string // of a.bin, before it dies
		downFor int32  // requests
		fromHub int64  // bytes of both files
	}{
		{"dies during the list", "/tree/", "", 1000, 15},
		{"dies in a file", "GET /hf/org", "0123", 1000, 11},
		{"dies between files", "b.bin", "", 1000, 5},
		{"restarts in a file", "GET /hf/org", "0123", 3, 0},
		{"is back after the list", "/tree/", "", 1, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			m, content := newTestModel(t, files), parseFiles(files)
			at, err := url.Parse(m.server.URL)
			must(t, err)
			var died atomic.Bool
			var down atomic.Int32
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set(hub.URLHeader, m.server.URL)
				switch {
				case down.Add(-1) >= 0:
					panic(http.ErrAbortHandler)
				case strings.Contains(r.Method+" "+r.URL.Path, row.diesAt) && !died.Swap(true):
					down.Store(row.downFor)
					if row.sends != "" {
						_, _ = w.Write([]byte(row.sends))
						w.(http.Flusher).Flush()
					}
					panic(http.ErrAbortHandler)
				case strings.Contains(r.URL.Path, "/resolve/"):
					http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content[path.Base(r.URL.Path)]))
				default:
					http.StripPrefix(hub.Prefix, httputil.NewSingleHostReverseProxy(at)).ServeHTTP(w, r)
				}
			}))
			defer node.Close()
			other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				t.Error("a request went to a hub that the node does not use")
			}))
			defer other.Close()
			m.Node, m.hub, m.server.Siblings = node.Listener.Addr().String(), other.URL, 1
			m.oneByOne = true
			must(t, m.Run(t.Context()))
			m.expect(files)
			if sent := m.server.Sent(content["a.bin"]) + m.server.Sent(content["b.bin"]); sent != row.fromHub || !died.Load() {
				t.Errorf("the hub sent %d bytes, want %d; the node died: %v", sent, row.fromHub, died.Load())
			}
		})
	}
}

func TestTokenStaysWithNodeThatNamesNoHub(t *testing.T) {
	m := newTestModel(t, "a.bin=0123456789")
	at, err := url.Parse(m.server.URL)
	must(t, err)
	var died atomic.Bool // the node keeps its port, because another test could take a closed one
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if died.Load() {
			panic(http.ErrAbortHandler)
		}
		http.StripPrefix(hub.Prefix, httputil.NewSingleHostReverseProxy(at)).ServeHTTP(w, r)
	}))
	defer node.Close()
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a request went to a hub that the node does not use")
	}))
	defer other.Close()
	m.Node, m.hub = node.Listener.Addr().String(), other.URL
	s := m.newSource()
	if _, _, err := s.list(t.Context(), "models/org/missing", "main", "Bearer secret"); err == nil {
		t.Fatal("a missing repository was listed")
	}
	died.Store(true)
	if _, err := s.Open(t.Context(), File{URL: "/org/missing/resolve/main/a.bin"}, 0, ""); !noResponse(err) {
		t.Errorf("a file without the node: %v", err)
	}
}
