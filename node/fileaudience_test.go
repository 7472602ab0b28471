package node

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Each GET gets other bytes, with the same length and validators.
func TestPersonalFileIsNotShared(t *testing.T) {
	t.Parallel()
	var gets atomic.Int64
	s := newFileSite(t, 0)
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		if !q.Has("get-only") || r.Method == http.MethodGet {
			w.Header().Set("Cache-Control", q.Get("control"))
			w.Header().Set("Vary", q.Get("vary"))
		}
		if r.URL.Path == "/away" {
			http.Redirect(w, r, "/f", http.StatusFound)
			return
		}
		if r.Method == http.MethodGet {
			gets.Add(1)
		}
		w.Header().Set("ETag", `"v1"`)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(fmt.Sprintf("secret %04d", gets.Load())))
	})
	seed, a, b := startFileMesh(t, s, true)
	for name, path := range map[string]string{
		"private":            "/f?control=private",
		"no-store":           "/f?control=no-store",
		"varies by anything": "/f?vary=*",
		"signed":             "/f?control=private&sig=1",
		"redirect":           "/away?control=private",
		"only the GET tells": "/f?control=private&get-only",
	} {
		seen := map[string]bool{}
		for _, n := range []*testNode{a, b, a} {
			resp, body, err := n.getFile(t, http.MethodGet, s.URL+path)
			if err != nil || resp.StatusCode != http.StatusOK || seen[string(body)] {
				t.Fatalf("%s: got %q after %v: %v, %v", name, body, seen, resp, err)
			}
			seen[string(body)] = true
		}
		resp, body, err := b.getFile(t, http.MethodGet, s.URL+path, "Range", "bytes=1-5")
		if err != nil || resp.StatusCode != http.StatusPartialContent || string(body) != "ecret" {
			t.Errorf("%s: the range is %q: %v, %v", name, body, resp, err)
		}
	}
	for _, n := range []*testNode{seed, a, b} {
		if stored := n.disk.store.Usage(); stored.Bytes > 0 {
			t.Errorf("a node has stored a file: %+v", stored)
		}
	}
}

func TestVaryEntersTheNameOfAFile(t *testing.T) {
	t.Parallel()
	s := newFileSite(t, 0)
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"v1"`)
		w.Header().Set("Vary", "accept-language, Accept, Cookie")
		text := fmt.Sprintf("%2s %3s", r.Header.Get("Accept-Language"), r.Header.Get("Cookie"))
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(text))
	})
	_, a, b := startFileMesh(t, s, true)
	tags := map[string]string{}
	for _, n := range []*testNode{a, b} {
		for _, row := range []struct{ language, cookie string }{{"de", "a=1"}, {"fr", "a=1"}, {"de", "a=2"}, {"", "a=1"}} {
			want := fmt.Sprintf("%2s %3s", row.language, row.cookie)
			resp, body, err := n.getFile(t, http.MethodGet, s.URL+"/f",
				"Accept-Language", row.language, "Cookie", row.cookie, "User-Agent", fmt.Sprintf("%p", n))
			if err != nil || string(body) != want {
				t.Fatalf("got %q, want %q: %v", body, want, err)
			}
			version, _, _ := strings.Cut(resp.Header.Get("ETag"), "-") // the rest names the read
			tags[version] = want
		}
	}
	if len(tags) != 4 {
		t.Errorf("four variants have these ETags: %v", tags)
	}
}
