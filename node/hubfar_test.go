package node

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror/origin/file"
)

// rangeFrom requests the rest of a file from byte off on, or its last bytes if off is negative, and compares
// it with data.
func (n *testNode) rangeFrom(t *testing.T, path string, off int, data []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.mirrorURL(path), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Range", fmt.Sprintf("bytes=%d-", off))
	want := data[max(off, 0):]
	if off < 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d", off))
		want = data[len(data)+off:]
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusPartialContent || !bytes.Equal(got, want) {
		t.Errorf("%s from %d: %d, %d bytes, %v", path, off, resp.StatusCode, len(got), err)
	}
}

// TestRangeBeginsWhereItBegins: the end of a file comes although its server never sends the start.
func TestRangeBeginsWhereItBegins(t *testing.T) {
	fromStart := func(r *http.Request) bool {
		return r.Method == http.MethodGet && (r.Header.Get("Range") == "" || strings.HasPrefix(r.Header.Get("Range"), "bytes=0-"))
	}
	h, commit, files := newHub(t)
	h.Slow = func(r *http.Request) {
		if strings.Contains(r.URL.RawQuery, "Signature") && fromStart(r) {
			<-t.Context().Done()
		}
	}
	weights := files["weights/model.safetensors"]
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fromStart(r) {
			<-t.Context().Done()
		}
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(weights))
	}))
	t.Cleanup(plain.Close)
	c := hubConfigFor(t, h, "")
	c.Files.Gateway = []file.Host{(&fileSite{Server: plain}).host(t)}
	n := launch(t, c, nil)
	for _, path := range []string{"/hf/Org/Model/resolve/" + commit + "/weights/model.safetensors", "/mesh/" + plain.URL + "/x"} {
		n.rangeFrom(t, path, -64<<10, weights)
		n.rangeFrom(t, path, len(weights)*7/8, weights)
	}
}

// TestSmallFileArrivesAsItComes: a client gets the start of a file without SHA-256 while the hub still sends
// it, and the file is compared with its name in git at the end.
func TestSmallFileArrivesAsItComes(t *testing.T) {
	h, _, _ := newHub(t)
	h.Large = 16 << 20
	tokenizer := bytes.Repeat([]byte("0123456789abcdef"), 3<<16)
	commit := h.Commit("models/Org/Model", "main", map[string][]byte{"tokenizer.json": tokenizer})
	began := make(chan struct{})
	h.Sending = func(sent int64) {
		if sent > 2<<20 {
			<-began
		}
	}
	n := launch(t, hubConfigFor(t, h, ""), nil)
	resp, err := http.Get(n.mirrorURL("/hf/Org/Model/resolve/" + commit + "/tokenizer.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	got := make([]byte, len(tokenizer))
	if _, err := io.ReadFull(resp.Body, got[:1]); err != nil {
		t.Fatal(err)
	}
	close(began)
	if _, err := io.ReadFull(resp.Body, got[1:]); err != nil || !bytes.Equal(got, tokenizer) {
		t.Error("the file is not right: ", err)
	}
}

// TestOneFileCostsOneFile: a file of a repository with many costs the hub no more than its client would: a
// question about it, and the file, with one redirect in all.
func TestOneFileCostsOneFile(t *testing.T) {
	h, _, _ := newHub(t)
	files := map[string][]byte{}
	for i := range 40 {
		files[fmt.Sprint(i)] = []byte(fmt.Sprint("content ", i))
	}
	commit := h.Commit("models/Org/Model", "main", files)
	n := launch(t, hubConfigFor(t, h, ""), nil)
	before := h.Requests()
	n.askHub(t, http.MethodHead, "/Org/Model/resolve/main/7", "")
	if resp, body := n.askHub(t, http.MethodGet, "/Org/Model/resolve/"+commit+"/7", ""); string(body) != "content 7" {
		t.Errorf("%d %s", resp.StatusCode, body)
	}
	if after := h.Requests(); after["resolve"]-before["resolve"] != 3 || after["api"] != before["api"] {
		t.Errorf("the hub was asked %d times for files and %d times else", after["resolve"]-before["resolve"], after["api"]-before["api"])
	}
}

// TestHubRefusesFile: if the hub limits requests, a client hears it at once, in the hub's words, and the hub
// is not asked again before the client asks.
func TestHubRefusesFile(t *testing.T) {
	h, commit, files := newHub(t)
	n := launch(t, hubConfigFor(t, h, ""), nil)
	n.askHub(t, http.MethodGet, "/api/models/Org/Model/revision/main", "")
	h.Limit(0, 1e12)
	for name := range files {
		before := h.Requests()["refused"]
		resp, body := n.askHub(t, http.MethodGet, "/Org/Model/resolve/"+commit+"/"+name, "")
		if resp.StatusCode != http.StatusTooManyRequests || !strings.Contains(resp.Header.Get("RateLimit"), "r=0;t=") {
			t.Errorf("%s: %d %v %s", name, resp.StatusCode, resp.Header, body)
		}
		if asked := h.Requests()["refused"] - before; asked != 1 {
			t.Errorf("%s: the hub was asked %d times", name, asked)
		}
	}
}

// TestETagOfCache: a cache of the hub names small files by the SHA-1 of their content, as git does not. They
// are read once all the same.
func TestETagOfCache(t *testing.T) {
	h, commit, files := newHub(t)
	h.ContentNames, h.Brief = true, true
	n := launch(t, hubConfigFor(t, h, ""), nil)
	for range 2 {
		if resp, body := n.askHub(t, http.MethodGet, "/Org/Model/resolve/"+commit+"/config.json", ""); !bytes.Equal(body, files["config.json"]) {
			t.Errorf("%d %s", resp.StatusCode, body)
		}
	}
	if sent := h.Sent(files["config.json"]); sent != int64(len(files["config.json"])) {
		t.Errorf("the hub sent %d bytes", sent)
	}
}

// TestSignedLinksExpire: each node has a link of its own to a file, which is good for one request. All get the
// file.
func TestSignedLinksExpire(t *testing.T) {
	if testing.Short() {
		t.Skip("three nodes")
	}
	s := newFileSite(t, 20<<20)
	var mu sync.Mutex
	used := make(map[string]bool)
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if used[r.URL.RawQuery] {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		used[r.URL.RawQuery] = true
		mu.Unlock()
		defer mu.Lock()
		s.ServeHTTP(w, r)
	})
	_, a, b := startFileMesh(t, s, false)
	var both sync.WaitGroup
	for i, n := range []*testNode{a, b} {
		both.Go(func() {
			resp, body, err := n.getFile(t, http.MethodGet, s.URL+"/a.tar?X-Amz-Expires="+fmt.Sprint(i), "Meshd-Filter", "X-Amz-Expires")
			if err != nil || resp.StatusCode != http.StatusOK || !bytes.Equal(body, s.data) {
				t.Errorf("node %d: %v, %d bytes, %v", i, resp, len(body), err)
			}
		})
	}
	both.Wait()
	if len(used) != 2 {
		t.Errorf("%d links", len(used))
	}
}
