package node

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/gateway"
)

// serveWith makes a handler respond in place of the site.
func (s *fileSite) serveWith(t *testing.T, h http.HandlerFunc) {
	s.Server = httptest.NewServer(h)
	t.Cleanup(s.Close)
}

func TestFileKeepsItsHeaders(t *testing.T) {
	want := http.Header{
		"Content-Encoding": {"zstd", "br"}, "Content-Type": {"text/csv"}, "Content-Language": {"de"}, "Content-Disposition": {"attachment"},
		"Last-Modified": {"Fri, 01 Jan 2100 00:00:00 GMT"}, "X-Amz-Meta-Owner": {"a"}, "Cache-Control": {"max-age=9"},
	}
	s := newFileSite(t, 1000)
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/plain" || r.Method == http.MethodGet {
			maps.Copy(w.Header(), want)
		}
		w.Header().Set("Set-Cookie", "a=b")
		s.ServeHTTP(w, r)
	})
	_, a, b := startFileMesh(t, s, false)
	for _, row := range []struct {
		name, method, path, part string
		body                     []byte
	}{
		{"whole", "GET", "/f", "", s.data},
		{"HEAD", "HEAD", "/f", "", nil},
		{"signed", "GET", "/f?sig=1", "", s.data},
		{"range", "GET", "/f?sig=2", "bytes=5-9", s.data[5:10]},
		{"only the GET tells", "GET", "/plain", "", s.data},
	} {
		for _, n := range []*testNode{a, b} {
			resp, body, err := n.getFile(t, row.method, s.URL+row.path, "Range", row.part)
			if err != nil || !bytes.Equal(body, row.body) || len(resp.Cookies()) > 0 {
				t.Fatalf("%s: %d bytes, %v, %v", row.name, len(body), resp, err)
			}
			for name, values := range want {
				if !slices.Equal(resp.Header[name], values) {
					t.Errorf("%s: %s is %q, want %q", row.name, name, resp.Header[name], values)
				}
			}
		}
	}
	resp, _, err := a.getFile(t, "GET", s.URL+"/away?to=/f")
	if err != nil || resp.Header.Get("Cache-Control") != "" || resp.Header.Get("Content-Encoding") == "" {
		t.Errorf("after a redirect: %v, %v", resp, err)
	}
	resp, _, err = a.getFile(t, "GET", s.URL+"/f?sig=3", "Range", "bytes=5000-")
	if err != nil || resp.StatusCode != http.StatusRequestedRangeNotSatisfiable || resp.Header.Get("Content-Encoding") != "" {
		t.Errorf("an error: %v, %v", resp, err)
	}
}

func TestUnpackedCopyIsNotCalledCompressed(t *testing.T) {
	s := newFileSite(t, 1000)
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "packed" {
			s.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Encoding", "br")
		_, _ = io.WriteString(w, "fewer bytes")
	})
	_, a, _ := startFileMesh(t, s, false)
	d := digest.FromBytes(s.data)
	for _, path := range []string{"/f", "/f?packed"} {
		resp, body, err := a.getFile(t, "GET", s.URL+path, gateway.DigestHeader, d.String(), gateway.FilterHeader, "packed")
		if err != nil || !bytes.Equal(body, s.data) || resp.Header.Get("Content-Encoding") != "" {
			t.Fatalf("%s: %v, %v", path, resp, err)
		}
		eventually(t, "the file on disk", func() bool { return a.completeBlobs() == 1 })
	}
}
