package hub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/send"
)

// direct gets files from the hub without a mesh. It implements Files.
type direct struct {
	base string

	mu    sync.Mutex
	asked []File
	auths []string
	fails error // of HubFile
}

func (*direct) Joined() bool { return true }

func (d *direct) HubFile(f File, a Access) (gateway.File, error) {
	authorization := ""
	if a.Private {
		authorization = a.Authorization
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked, d.auths = append(d.asked, f), append(d.auths, authorization)
	if d.fails != nil {
		return nil, d.fails
	}
	return &directFile{d: d, file: f, authorization: authorization}, nil
}

func (d *direct) HubDigest(f File) digest.Digest {
	return digest.FromString(fmt.Sprint(f.SHA256, f.Git))
}

// directFile implements gateway.File and send.Content.
type directFile struct {
	d             *direct
	file          File
	authorization string
	data          []byte // set by Open
}

func (f *directFile) Info() gateway.Info {
	return gateway.Info{Tag: f.file.SHA256 + f.file.Git, Size: f.file.Size}
}
func (f *directFile) Waiting() gateway.Waiting { return gateway.Waiting{} }
func (f *directFile) Size() int64              { return f.file.Size }
func (f *directFile) Close() error             { return nil }
func (f *directFile) Open(context.Context, int64, int64) (_ send.Content, err error) {
	if f.data, err = f.d.get(f.file.Path, f.authorization); err != nil {
		return nil, err
	}
	return f, nil
}

func (f *directFile) WriteRange(_ context.Context, w io.Writer, off, n int64) error {
	if n < 0 {
		n = int64(len(f.data)) - off
	}
	_, err := w.Write(f.data[off : off+n])
	return err
}

// get gets a file from the hub.
func (d *direct) get(path, authorization string) ([]byte, error) {
	req, err := http.NewRequest(http.MethodGet, d.base+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", authorization)
	client := http.Client{CheckRedirect: func(to *http.Request, via []*http.Request) error {
		if to.URL.Host != via[0].URL.Host {
			to.Header.Del("Authorization")
		}
		return nil
	}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = &gateway.Error{Status: resp.StatusCode, Err: errors.New(resp.Status), Origin: &gateway.Answer{Status: resp.StatusCode, Header: resp.Header}}
	}
	return data, err
}

// documents implements names.Disk for one goroutine at a time.
type documents map[digest.Digest][]byte

func (d documents) Get(_ oci.Ref, name digest.Digest, _ bool) (string, []byte, bool) {
	data, ok := d[name]
	return ManifestType, data, ok
}

func (d documents) Put(_ oci.Ref, name digest.Digest, _ string, data []byte, private bool) error {
	if !private {
		d[name] = data
	}
	return nil
}

func (documents) Use(oci.Ref, digest.Digest) {}

// newResolver returns a resolver with the mirror's defaults.
func newResolver(t *testing.T, cfg mirror.Config, disk documents) *names.Resolver {
	client, err := origin.New(origin.Config{})
	if err != nil {
		t.Fatal(err)
	}
	r := mirror.New(cfg, mirror.Registries{Client: client}).Names()
	t.Cleanup(r.Close)
	r.Join(names.Mesh{Disk: disk})
	return r
}

// mainOfModel is the branch that most tests use.
var mainOfModel = names.TagName(oci.ModelRef(model), "main")

// lookUp returns its list of files, as a preheat gets it.
func lookUp(t *testing.T, h *Hub, authorization string) ([]byte, error) {
	doc, err := h.names.Lookup(t.Context(), oci.Image{Ref: mainOfModel.Ref, Tag: "main"}, authorization)
	return doc.Data, err
}

// site is a hub with a handler in front of it.
type site struct {
	*hubtest.Hub
	t     *testing.T
	files *direct
	docs  documents
	front *httptest.Server

	prefix string // of all requests
}

func newSite(t *testing.T, cfg mirror.Config) *site {
	t.Helper()
	t.Parallel()
	h, err := hubtest.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	at, err := url.Parse(h.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := &site{Hub: h, t: t, files: &direct{base: h.URL}, prefix: Prefix, docs: documents{}}
	s.front = httptest.NewServer(New(Config{URL: at, Transport: http.DefaultTransport}, newResolver(t, cfg, s.docs), s.files))
	t.Cleanup(s.front.Close)
	return s
}

// do sends a request and does not follow redirects. headers are alternately names and values.
func (s *site) do(method, path, body string, headers ...string) (*http.Response, string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.front.URL+s.prefix+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return resp, string(data)
}

const bearer = "Bearer "

var (
	small = []byte("a small file")
	large = bytes.Repeat([]byte("0123456789abcdef"), 200)
)

// TestPrivateRepositoryNeedsItsToken: private and gated files go only to clients that the hub has
// allowed, and the token goes to the hub only.
func TestPrivateRepositoryNeedsItsToken(t *testing.T) {
	s := newSite(t, mirror.Config{GrantTTL: time.Hour})
	s.Add("models/org/private", hubtest.Repository{Private: true, Tokens: []string{"good", "better"}})
	s.Add("models/org/gated", hubtest.Repository{Gated: true, Tokens: []string{"good"}})
	for _, tc := range []struct {
		repo, token string
		status      int
		code        string
	}{
		{"private", "good", 200, ""},
		{"private", "", 401, "RepoNotFound"},
		{"private", "bad", 404, "RepoNotFound"},
		{"private", "better", 200, ""},
		{"gated", "good", 200, ""},
		{"gated", "", 401, "GatedRepo"},
		{"gated", "bad", 403, "GatedRepo"},
		{"missing", "", 401, "RepoNotFound"},
	} {
		commit := "main"
		if tc.repo != "missing" {
			commit = s.Commit("models/org/"+tc.repo, "main", map[string][]byte{"small": small, "large": large})
		}
		for _, name := range []string{"small", "large"} {
			var headers []string
			if tc.token != "" {
				headers = []string{"Authorization", bearer + tc.token}
			}
			resp, body := s.do(http.MethodGet, "/org/"+tc.repo+"/resolve/"+commit+"/"+name, "", headers...)
			want := map[string]string{"small": string(small), "large": string(large)}[name]
			if resp.StatusCode != tc.status || resp.Header.Get("X-Error-Code") != tc.code || tc.status == 200 && body != want {
				t.Errorf("%s/%s with token %q: %d %s", tc.repo, name, tc.token, resp.StatusCode, resp.Header.Get("X-Error-Code"))
			}
		}
	}
	if slices.Contains(s.files.auths, "") {
		t.Error("a private file was asked for as a public one")
	}
	if n := s.Requests()["token"]; n != 0 {
		t.Errorf("the storage got %d tokens", n)
	}
}

// TestBranchMoves: a client that began with one commit gets its files from that one.
func TestBranchMoves(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.Add("datasets/org/set", hubtest.Repository{})
	old := s.Commit("datasets/org/set", "main", map[string][]byte{"x": []byte("old")})
	resp, _ := s.do(http.MethodHead, "/datasets/org/set/resolve/main/x", "")
	s.Commit("datasets/org/set", "main", map[string][]byte{"x": []byte("new")})
	at := resp.Header.Get("Location")
	if want := Prefix + "/datasets/org/set/resolve/" + old + "/x"; at != want {
		t.Fatalf("redirect to %q, want %q", at, want)
	}
	if resp, body := s.do(http.MethodGet, strings.TrimPrefix(at, Prefix), ""); body != "old" || resp.Header.Get("X-Repo-Commit") != old {
		t.Errorf("%d %q", resp.StatusCode, body)
	}
}

// TestVeryLargeFile: a client that takes such a file only by the hub's own transfer is told of it. All
// others get the file from the mesh.
func TestVeryLargeFile(t *testing.T) {
	s := newSite(t, mirror.Config{})
	h := s.handler()
	h.maxPlain = 3000
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", map[string][]byte{"x": large, "y": large[:2000]})
	for name, offered := range map[string]bool{"x": true, "y": false} {
		resp, _ := s.do(http.MethodHead, "/org/m/resolve/"+commit+"/"+name, "")
		if got := resp.Header.Get("X-Xet-Hash") != "" && strings.Contains(resp.Header.Get("Link"), "xet-auth"); got != offered || resp.StatusCode != 200 {
			t.Errorf("%s: %d, transfer offered: %v", name, resp.StatusCode, got)
		}
	}
	if resp, body := s.do(http.MethodGet, "/org/m/resolve/"+commit+"/x", ""); resp.StatusCode != 200 || body != string(large) {
		t.Errorf("%d, %d bytes", resp.StatusCode, len(body))
	}
}
