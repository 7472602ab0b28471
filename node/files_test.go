package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

// fileSite serves one file under every path, with the ETag "v1", and counts the bytes that it
// sends.
type fileSite struct {
	*httptest.Server
	data []byte
	sent atomic.Int64
	etag atomic.Pointer[string]
	hold atomic.Pointer[chan struct{}] // if not nil, writes wait until it is closed
	held atomic.Int64                  // writes that have waited
	link *rate.Limiter                 // bytes a second to all clients; nil: no limit
}

func newFileSite(t *testing.T, size int) *fileSite {
	s := &fileSite{data: make([]byte, size)}
	_, _ = rand.NewChaCha8([32]byte{7}).Read(s.data)
	s.setTag(`"v1"`)
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	return s
}

func (s *fileSite) setTag(tag string) { s.etag.Store(&tag) }

func (s *fileSite) host(t *testing.T) file.Host {
	t.Helper()
	h, err := file.ParseHost(strings.TrimPrefix(s.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func (s *fileSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasPrefix(r.URL.Path, "/missing"):
		http.NotFound(w, r)
		return
	case strings.HasPrefix(r.URL.Path, "/private") && r.Header.Get("Authorization") != "Bearer secret":
		w.WriteHeader(http.StatusUnauthorized)
		return
	case strings.HasPrefix(r.URL.Path, "/away"):
		http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusFound)
		return
	case strings.HasPrefix(r.URL.Path, "/plain"):
		w.Header().Set("Content-Length", fmt.Sprint(len(s.data)))
	default:
		w.Header().Set("ETag", *s.etag.Load())
	}
	cw := &sentWriter{w, s}
	if strings.HasPrefix(r.URL.Path, "/plain") {
		if r.Method == http.MethodGet {
			cw.Write(s.data) //nolint:errcheck // the client has gone
		}
		return
	}
	http.ServeContent(cw, r, "", time.Time{}, bytes.NewReader(s.data))
}

type sentWriter struct {
	http.ResponseWriter
	s *fileSite
}

func (w *sentWriter) Write(p []byte) (int, error) {
	if hold := w.s.hold.Load(); hold != nil {
		w.s.held.Add(1)
		<-*hold
	}
	if w.s.link != nil {
		_ = w.s.link.WaitN(context.Background(), len(p))
	}
	w.s.sent.Add(int64(len(p))) // before the client can read it
	n, err := w.ResponseWriter.Write(p)
	w.s.sent.Add(int64(n - len(p)))
	return n, err
}

// getFile requests a file from the gateway of a node. headers are alternately names and values.
func (n *testNode) getFile(t testing.TB, method, url string, headers ...string) (*http.Response, []byte, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, n.mirrorURL("/mesh/"+url), nil)
	if err != nil {
		return nil, nil, err
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// startFileMesh starts a seed with the site in its --files-allow, and two nodes. If useSeed is
// true, the two nodes list the site as well, so that the seed reads the files for them.
func startFileMesh(t *testing.T, s *fileSite, useSeed bool) (seed, a, b *testNode) {
	t.Helper()
	key := newKey(t)
	conf := func(seed bool) config.Config {
		c := testConfig(t, key)
		c.Zone, c.Seed = "east", seed
		c.Files.Gateway = []file.Host{s.host(t)}
		if seed || useSeed {
			c.Files.Allow = c.Files.Gateway
		}
		return c
	}
	seed = launch(t, conf(true), nil)
	join := func() *testNode {
		c := conf(false)
		c.P2P.Bootstrap = []string{seed.peerAddr(t)}
		return launch(t, c, nil)
	}
	a, b = join(), join()
	for _, n := range []*testNode{seed, a, b} {
		eventually(t, "a mesh of three", func() bool { return n.zones() == "map[east:2]" })
	}
	return seed, a, b
}

func TestFilesThroughMesh(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("three nodes")
	}
	const size = 20 << 20
	s := newFileSite(t, size)
	s.link = rate.NewLimiter(5<<20, 1<<20)
	seed, a, b := startFileMesh(t, s, true)
	copies := func(t *testing.T, f func()) float64 {
		t.Helper()
		before, races := s.sent.Load(), watchRaces(a, b)
		f()
		// With a piece from a race, the hosts are done before the seed.
		eventually(t, "the end of the seed's pull", func() bool { return len(seed.blobs.exchange.Status().Pulls) == 0 })
		return float64(races.without(t, s.sent.Load()-before, size)) / size
	}
	seedRead := func() int64 { return seed.blobs.exchange.Status().BytesIn.Origin }
	must := func(t *testing.T, n *testNode, url string, headers ...string) *http.Response {
		t.Helper()
		resp, body, err := n.getFile(t, http.MethodGet, url, headers...)
		if err != nil || resp.StatusCode != http.StatusOK || !bytes.Equal(body, s.data) {
			t.Errorf("%v, %d bytes, %v", resp, len(body), err)
		}
		return resp
	}

	t.Run("a public file is read once, by the seed", func(t *testing.T) {
		defer s.link.SetLimit(rate.Inf) // only this read comes over a link like that of a real server
		var tags [2]string
		n := copies(t, func() {
			var both sync.WaitGroup
			for i, n := range []*testNode{a, b} {
				both.Go(func() {
					if resp := must(t, n, s.URL+"/a.tar?token="+fmt.Sprint(i), gateway.FilterHeader, "token"); resp != nil {
						tags[i] = resp.Header.Get("ETag")
					}
				})
			}
			both.Wait()
		})
		if n != 1 || tags[0] == "" || tags[0] != tags[1] {
			t.Errorf("%.4f copies, ETags %q", n, tags)
		}
		if got := seedRead(); got > size || got < size-readInRaces(a, b) { // a host passes on what it reads
			t.Errorf("the seed read %d bytes", got)
		}
		s.link.SetLimit(rate.Inf)
		for i, want := range []float64{1, 0, 0} { // the first of these confirms the file
			if got := copies(t, func() { must(t, []*testNode{a, b}[i%2], s.URL+"/a.tar", gateway.FilterHeader, "token") }); got != want {
				t.Errorf("later request %d took %.4f copies, want %.0f", i+1, got, want)
			}
		}
	})

	t.Run("conditions and ranges", func(t *testing.T) {
		resp, _, err := a.getFile(t, http.MethodHead, s.URL+"/a.tar")
		if err != nil || resp.StatusCode != 200 || resp.ContentLength != size {
			t.Fatalf("HEAD: %v, %v", resp, err)
		}
		tag := resp.Header.Get("ETag")
		for _, row := range []struct {
			name    string
			headers []string
			status  int
			off, n  int
		}{
			{"not modified", []string{"If-None-Match", tag}, 304, 0, 0},
			{"another version", []string{"If-Match", `"x"`}, 412, 0, -1},
			{"a range", []string{"Range", "bytes=5000000-5000999"}, 206, 5000000, 1000},
			{"the end", []string{"Range", "bytes=19000000-", "If-Range", tag}, 206, 19000000, size - 19000000},
			{"the end of another version", []string{"Range", "bytes=19000000-", "If-Range", `"x"`}, 200, 0, size},
			{"past the end", []string{"Range", "bytes=99999999-"}, 416, 0, -1},
		} {
			resp, body, err := a.getFile(t, http.MethodGet, s.URL+"/a.tar", row.headers...)
			if err != nil || resp.StatusCode != row.status || row.n >= 0 && !bytes.Equal(body, s.data[row.off:row.off+row.n]) {
				t.Errorf("%s: %v, %d bytes, %v", row.name, resp, len(body), err)
			}
		}
	})

	t.Run("a private file needs its credentials", func(t *testing.T) {
		before := seedRead()
		n := copies(t, func() {
			for _, n := range []*testNode{a, a, b} {
				must(t, n, s.URL+"/private", "Authorization", "Bearer secret")
			}
		})
		if n != 2 {
			t.Errorf("%.4f copies", n)
		}
		for _, headers := range [][]string{nil, {"Authorization", "Bearer wrong"}} {
			resp, body, err := b.getFile(t, http.MethodGet, s.URL+"/private", headers...)
			if err != nil || resp.StatusCode != 401 || resp.Header.Get(gateway.ErrorHeader) != string(gateway.Unauthorized) {
				t.Errorf("%v, %q, %v", resp, body, err)
			}
		}
		if got := seedRead() - before; got != 0 {
			t.Errorf("the seed has read %d bytes of the private file", got)
		}
	})

	t.Run("a private file with a digest", func(t *testing.T) {
		d := digest.FromBytes(s.data).String()
		n := copies(t, func() {
			must(t, a, s.URL+"/private?v=2", "Authorization", "Bearer secret", gateway.DigestHeader, d)
			must(t, b, s.URL+"/private?v=2", "Authorization", "Bearer secret", gateway.DigestHeader, d)
		})
		if n != 1 {
			t.Errorf("%.4f copies", n)
		}
		if resp, body, err := b.getFile(t, http.MethodGet, s.URL+"/private?v=2", gateway.DigestHeader, d); err != nil || resp.StatusCode != 401 {
			t.Errorf("without credentials: %v, %q, %v", resp, body, err)
		}
	})

	t.Run("a file without a validator is not shared", func(t *testing.T) {
		n := copies(t, func() {
			if resp := must(t, a, s.URL+"/plain"); resp.Header.Get("ETag") != "" {
				t.Error("it has an ETag")
			}
			must(t, b, s.URL+"/plain")
		})
		if n != 2 {
			t.Errorf("%.4f copies", n)
		}
	})

	t.Run("refused", func(t *testing.T) {
		unlisted := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			t.Errorf("a server that no setting lists was asked for %s", r.URL)
		}))
		defer unlisted.Close()
		for _, row := range []struct {
			name, url string
			status    int
			code      gateway.Code
		}{
			{"another host", unlisted.URL + "/a", 403, gateway.Refused},
			{"this node", seed.adminURL("/v1/status"), 403, gateway.Refused},
			{"a redirect to this machine", s.URL + "/away?to=" + unlisted.URL, 403, gateway.Refused},
			{"missing", s.URL + "/missing", 404, gateway.NotFound},
			{"another scheme", "file:///etc/passwd", 400, gateway.BadRequest},
		} {
			resp, body, err := a.getFile(t, http.MethodGet, row.url)
			if err != nil || resp.StatusCode != row.status || resp.Header.Get(gateway.ErrorHeader) != string(row.code) {
				t.Errorf("%s: %v, %q, %v", row.name, resp, body, err)
			}
		}
	})

	t.Run("admin", func(t *testing.T) {
		token, err := os.ReadFile(a.path(config.AdminTokenFile))
		if err != nil {
			t.Fatal(err)
		}
		q, _ := json.Marshal(api.FileRequest{URL: s.URL + "/a.tar"})
		req, _ := http.NewRequest(http.MethodPost, a.adminURL("/v1/files"), bytes.NewReader(q))
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || !bytes.Equal(body, s.data) {
			t.Errorf("%s, %d bytes, %v", resp.Status, len(body), err)
		}
	})

	t.Run("a file that changes during the transfer", func(t *testing.T) {
		hold := make(chan struct{})
		s.hold.Store(&hold)
		got := make(chan error, 1)
		go func() {
			resp, body, err := a.getFile(t, http.MethodGet, s.URL+"/changing")
			switch whole := bytes.Equal(body, s.data); {
			case err != nil: // the transfer was aborted
				got <- nil
			case resp.StatusCode == http.StatusOK && !whole, resp.StatusCode != http.StatusOK && resp.Header.Get(gateway.ErrorHeader) != string(gateway.Changed):
				got <- fmt.Errorf("%s, %d bytes: %.200s", resp.Status, len(body), body)
			default:
				got <- nil
			}
		}()
		eventually(t, "a transfer to start", func() bool { return s.held.Load() > 0 })
		s.setTag(`"v2"`)
		s.hold.Store(nil)
		close(hold)
		if err := <-got; err != nil {
			t.Error(err)
		}
		must(t, a, s.URL+"/changing")
	})
}

// A file of a host that is not in --files-allow is read by the nodes that want it, which share it;
// no seed learns its URL.
func TestFilesWithoutSeeds(t *testing.T) {
	if testing.Short() {
		t.Skip("three nodes")
	}
	const size = 20 << 20
	s := newFileSite(t, size)
	seed, a, b := startFileMesh(t, s, false)
	races := watchRaces(a, b)
	var both sync.WaitGroup
	for _, n := range []*testNode{a, b} {
		both.Go(func() {
			if resp, body, err := n.getFile(t, http.MethodGet, s.URL+"/x"); err != nil || !bytes.Equal(body, s.data) {
				t.Errorf("%v, %d bytes, %v", resp, len(body), err)
			}
		})
	}
	both.Wait()
	if sent := races.without(t, s.sent.Load(), size); sent != size {
		t.Errorf("%d bytes from the origin for %d", sent, size)
	}
	if seed.blobs.exchange.Status().BytesIn.Origin != 0 {
		t.Error("the seed has read the file")
	}
}
