package node

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// completeBlobs returns how many blobs are complete on the node's disk.
func (n *testNode) completeBlobs() (count int) {
	for _, info := range n.disk.store.List() {
		if info.Complete {
			count++
		}
	}
	return count
}

func TestDigestInTheHeadersOfAFile(t *testing.T) {
	t.Parallel()
	s := newFileSite(t, 300<<10)
	d := digest.FromBytes(s.data)
	wrong := slices.Clone(s.data)
	wrong[0]++
	var spoil atomic.Bool
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/silent" {
			w.Header().Set("X-Checksum-Sha256", d.Encoded())
		}
		bad := r.URL.Path == "/once" && r.Method == http.MethodGet && spoil.Swap(false)
		if bad || r.URL.Path == "/pretends" || r.URL.Path == "/silent" {
			w.Header().Set("ETag", `"v1"`)
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(wrong))
			return
		}
		s.ServeHTTP(w, r)
	})
	_, a, b := startFileMesh(t, s, false)
	get := func(n *testNode, path string, headers ...string) []byte {
		resp, body, err := n.getFile(t, http.MethodGet, s.URL+path, headers...)
		if err != nil || resp.StatusCode != http.StatusOK {
			return nil
		}
		if got := resp.Header.Get(gateway.DigestHeader); got != d.String() {
			t.Errorf("%s: the client is told the digest %q", path, got)
		}
		return body
	}

	t.Run("hosts in turn cost one copy", func(t *testing.T) {
		for i, n := range []*testNode{a, b} {
			if !bytes.Equal(get(n, "/f"), s.data) || s.sent.Load() != int64(len(s.data)) {
				t.Fatalf("host %d: wrong bytes, or the server has sent %d", i, s.sent.Load())
			}
			eventually(t, "the file on disk", func() bool { return n.completeBlobs() == 1 })
		}
	})
	t.Run("a bad response reaches nobody", func(t *testing.T) {
		spoil.Store(true)
		if bytes.Equal(get(a, "/once"), wrong) {
			t.Error("the first client has got the wrong byte")
		}
		for _, n := range []*testNode{b, a} {
			if !bytes.Equal(get(n, "/once"), s.data) {
				t.Error("a later client has not got the file")
			}
		}
	})
	t.Run("a digest does not open the file of another URL", func(t *testing.T) {
		if get(b, "/pretends") != nil {
			t.Error("a server has got a file by naming its digest")
		}
		if get(b, "/silent", gateway.DigestHeader, d.String()) != nil {
			t.Error("a client has got a file by naming its digest")
		}
	})
}

func TestSeedReadsAFileWithADigestUnlessItIsPersonal(t *testing.T) {
	t.Parallel()
	s := newFileSite(t, 300<<10)
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Checksum-Sha256", digest.FromBytes(s.data).Encoded())
		w.Header().Set("Cache-Control", r.URL.RawQuery)
		s.ServeHTTP(w, r)
	})
	seed, a, b := startFileMesh(t, s, true)
	size := int64(len(s.data))
	for i, control := range []string{"private", "public"} {
		before, races := s.sent.Load(), watchRaces(a, b)
		for _, n := range []*testNode{a, b} {
			if resp, body, err := n.getFile(t, http.MethodGet, s.URL+"/f?"+control); err != nil || !bytes.Equal(body, s.data) {
				t.Fatalf("%s: %v, %v", control, resp, err)
			}
			eventually(t, "the file on disk", func() bool { return n.completeBlobs() == i+1 })
		}
		eventually(t, "the seed to have only the public file", func() bool { return seed.completeBlobs() == i })
		if sent := races.without(t, s.sent.Load()-before, size); sent != size {
			t.Errorf("%s: the server has sent %d bytes", control, sent)
		}
	}
}

// The server holds back the end of its bad response until the client has the wrong start.
func TestClientWithAWrongStartCannotResume(t *testing.T) {
	t.Parallel()
	s := newFileSite(t, 4<<20)
	wrong := slices.Clone(s.data)
	wrong[0]++
	var spoiled atomic.Bool
	started := make(chan struct{})
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Checksum-Sha256", digest.FromBytes(s.data).Encoded())
		w.Header().Set("ETag", `"v1"`)
		if r.Method != http.MethodGet || spoiled.Swap(true) {
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.data))
			return
		}
		w.Header().Set("Content-Length", fmt.Sprint(len(wrong)))
		_, _ = w.Write(wrong[:2<<20])
		select {
		case <-started:
		case <-r.Context().Done():
		}
		_, _ = w.Write(wrong[2<<20:])
	})
	c := testConfig(t, newKey(t))
	c.Files.Gateway = []file.Host{s.host(t)}
	n := launch(t, c, nil)
	first, err := http.Get(n.mirrorURL("/mesh/" + s.URL + "/f"))
	close(started)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Body.Close()
	start, err := io.ReadAll(first.Body)
	if err == nil || !bytes.HasPrefix(wrong, start) || len(start) == 0 {
		t.Fatalf("the first response was not cut after a wrong start: %d bytes, %v", len(start), err)
	}
	resp, body, err := n.getFile(t, http.MethodGet, s.URL+"/f",
		"Range", fmt.Sprintf("bytes=%d-", len(start)), "If-Range", first.Header.Get("ETag"))
	if err != nil || resp.StatusCode != http.StatusOK || !bytes.Equal(body, s.data) {
		t.Errorf("the client does not start over: %v, %v", resp, err)
	}
}
