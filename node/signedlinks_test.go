package node

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/mirror/gateway"
)

func TestRangesOfSignedLinks(t *testing.T) {
	const size, part = 2 << 20, 1 << 20
	s := newFileSite(t, size)
	var uses atomic.Int64
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		// The second request for /refused is the first one of the mesh.
		if r.Method != http.MethodGet || r.FormValue("sig") == "bad" || r.URL.Path == "/refused" && uses.Add(1) == 2 {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		s.ServeHTTP(w, r)
	})
	_, a, b := startFileMesh(t, s, true)
	for i, row := range []struct {
		name, path   string
		node         *testNode
		lifetime     time.Duration
		filter       string
		off, n, sent int64 // sent by the origin, besides the byte that checks the link
	}{
		{"only the range is read", "/f", a, time.Hour, "sig,Expires", part, part, part},
		{"another host", "/f", b, time.Hour, "sig,Expires", part, part, 0},
		{"short-lived link, stored range", "/f", b, time.Second, "sig,Expires", part, 10, 10},
		{"short-lived link, new range", "/f", a, time.Second, "sig,Expires", 5, 10, 10},
		{"signature is part of the name", "/g", a, time.Hour, "", 5, 10, 10},
		{"the mesh is refused", "/refused", a, time.Hour, "sig,Expires", part, part, part},
	} {
		before := s.sent.Load()
		link := fmt.Sprintf("%s%s?sig=%d&Expires=%d", s.URL, row.path, i, time.Now().Add(row.lifetime).Unix())
		headers := []string{gateway.FilterHeader, row.filter, "Range", byterange.Request(row.off, row.n)}
		if row.path == "/f" { // without a digest, the second host would have to confirm the range
			headers = append(headers, gateway.DigestHeader, digest.FromBytes(s.data).String())
		}
		_, body, err := row.node.getFile(t, "GET", link, headers...)
		if sent := s.sent.Load() - before - 1; err != nil || !bytes.Equal(body, s.data[row.off:][:row.n]) || sent != row.sent {
			t.Errorf("%s: %d bytes, %v; the origin sent %d, want %d", row.name, len(body), err, sent, row.sent)
		}
	}
	resp, _, err := a.getFile(t, "GET", s.URL+"/f?sig=bad", gateway.FilterHeader, "sig", "Range", byterange.Request(part, 10))
	if err != nil || resp.StatusCode != http.StatusForbidden {
		t.Errorf("a stored range with a bad signature: %v, %v", resp, err)
	}
}

func TestSignedLinkLeavesNoResponseOpen(t *testing.T) {
	s := newFileSite(t, 0)
	var open atomic.Int64
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		open.Add(1)
		defer open.Add(-1)
		w.Header().Set("ETag", `"v1"`)
		w.Header().Set("Content-Length", "1000")
		w.(http.Flusher).Flush()
		select {
		case <-r.Context().Done():
		case <-t.Context().Done():
		}
	})
	_, a, _ := startFileMesh(t, s, false)
	for name, value := range map[string]string{"If-None-Match": "*", "If-Match": `"other"`, gateway.DigestHeader: "bad", "Range": "bytes=5000-"} {
		if _, _, err := a.getFile(t, "GET", s.URL+"/f?sig=1", name, value); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the response to end after "+name, func() bool { return open.Load() == 0 })
	}
}

func TestSignedRangeDoesNotWaitForWholeDownload(t *testing.T) {
	const size = 8 << 20
	s := newFileSite(t, size)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"v1"`)
		if r.Header.Get("Range") != "" {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.data))
			return
		}
		w.Header().Set("Content-Length", strconv.Itoa(size))
		_, _ = w.Write(s.data[:size/2])
		<-ctx.Done()
	})
	_, a, _ := startFileMesh(t, s, false)
	link := s.URL + "/f?sig=1"
	whole, err := http.Get(a.mirrorURL("/mesh/" + link))
	if err != nil || whole.StatusCode != http.StatusOK {
		t.Fatal(whole, err)
	}
	defer whole.Body.Close()
	for range 2 { // the second request shows that the client reuses its link
		if _, body, err := a.getFile(t, "GET", link, "Range", "bytes=-10"); err != nil || !bytes.Equal(body, s.data[size-10:]) {
			t.Fatalf("%d bytes, %v", len(body), err)
		}
	}
}
