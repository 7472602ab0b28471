package files

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	stdlog "log"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/files/reads"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newFiles returns Files without an exchange, on a host that is connected to the hosts of members.
func newFiles(t testing.TB, allow string, members ...*Files) *Files {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.ResourceManager(&network.NullResourceManager{}), libp2p.DisableRelay(), libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	c := Config{MeshKey: func() []byte { return []byte("key") }, Reader: content.NewReader(), Direct: &content.Direct{Limits: new(pace.Limits)}}
	if allow != "" {
		host, err := file.ParseHost(allow)
		if err != nil {
			t.Fatal(err)
		}
		c.Allow = file.Hosts{host}
	}
	f := New(c)
	f.Join(Mesh{Host: h, Exchange: closedExchange{}, Reads: alone(t, h)})
	t.Cleanup(func() {
		if err := errors.Join(f.Close(), h.Close()); err != nil {
			t.Error(err)
		}
	})
	for _, m := range members {
		if err := h.Connect(t.Context(), peer.AddrInfo{ID: m.mesh.Host.ID(), Addrs: m.mesh.Host.Addrs()}); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// alone returns the settings with which a node chooses the reads of files by itself.
func alone(t testing.TB, h host.Host) reads.Config {
	s, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	nobody := func() []peer.ID { return nil }
	return reads.Config{Host: h, Store: s, Members: nobody, KnownToAll: nobody, Settled: func(context.Context) error { return nil }}
}

func request(t testing.TB, raw string, headers ...string) file.Request {
	t.Helper()
	h := http.Header{}
	for i := 0; i < len(headers); i += 2 {
		h.Set(headers[i], headers[i+1])
	}
	r, err := file.Parse(raw, h, []string{"sig"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A node accepts a location from a peer only if its host is listed and it leads to exactly the
// requested file. A node tells peers only locations on hosts that it lists, and none that need
// headers.
func TestOnlyListedFilesAreShared(t *testing.T) {
	v := file.Version{ETag: `"v"`, Size: 7}
	const read = 77
	knower := newFiles(t, "a.example")
	seed := newFiles(t, "a.example", knower)
	stranger := newFiles(t, "b.example", knower)
	nobody := newFiles(t, "", knower)
	name := func(r file.Request) digest.Digest { return reads.Name(store.File(r.Identity(v, knower.hasher)), read) }

	good := request(t, "http://a.example/x?sig=1")
	knower.retain(name(good), source{client: knower.client, request: good, version: v, readID: read, again: true})
	k, err := seed.findSource(t.Context(), knower.originRef(), name(good))
	if err != nil || k.request.URL.String() != "http://a.example/x?sig=1" || k.version != v || !k.again || k.request.Hosts == nil {
		t.Errorf("%+v, %v", k, err)
	}
	for who, f := range map[string]*Files{"node that lists another host": stranger, "node that lists none": nobody} {
		if _, err := f.findSource(t.Context(), knower.originRef(), name(good)); err == nil {
			t.Errorf("%s reads the file", who)
		} else if kind, _, ok := OriginErrorKind(err); !ok || kind != swarm.OriginRefused {
			t.Errorf("%s: %v", who, err)
		}
	}
	private := request(t, "http://a.example/y", "Authorization", "x")
	unlisted := request(t, "http://c.example/z")
	knower.retain(name(private), source{request: private, version: v})
	knower.retain(name(unlisted), source{request: unlisted, version: v})
	for _, n := range []digest.Digest{name(private), name(unlisted), store.File([]byte("unknown")), digest.FromString("x")} {
		if p := knower.locationOf(n); p.URL != "" {
			t.Errorf("shared %+v", p)
		}
		if _, err := seed.findSource(t.Context(), knower.originRef(), n); !errors.Is(err, errUnknownFile) {
			t.Errorf("%v", err)
		}
	}
	for _, o := range []swarm.OriginRef{{}, {Registry: Registry, Repository: "zz"}, {Registry: Registry, Repository: "00"}, seed.originRef()} {
		if _, err := seed.findSource(t.Context(), o, store.File([]byte("other"))); !errors.Is(err, errUnknownFile) {
			t.Errorf("%v: %v", o, err)
		}
	}
	for what, p := range map[string]location{
		"another file":    {URL: "http://a.example/other", ETag: v.ETag, Size: v.Size},
		"another version": {URL: "http://a.example/x", ETag: `"w"`, Size: v.Size},
		"another read":    {URL: "http://a.example/x", ETag: v.ETag, Size: v.Size, Read: 1},
		"no version":      {URL: "http://a.example/x", Size: v.Size},
		"another host":    {URL: "http://169.254.169.254/", ETag: v.ETag, Size: v.Size},
		"a password":      {URL: "http://u:p@a.example/x", ETag: v.ETag, Size: v.Size},
		"no URL":          {URL: "file:///etc/passwd", ETag: v.ETag, Size: v.Size},
		"a header":        {URL: "http://a.example/x", ETag: "\"a\"\r\nX: y", Size: v.Size},
	} {
		p.Read += read
		if k, err := seed.checkLocation(name(good), p); err == nil {
			t.Errorf("%s: accepted %+v", what, k)
		}
	}
}

func TestPrivateRequestIsForgottenAfterUse(t *testing.T) {
	f := newFiles(t, "a.example")
	for raw, stays := range map[string]bool{"http://a.example/x": true, "http://b.example/x": false, "http://u:p@a.example/x": false} {
		name := store.File([]byte(raw))
		f.retain(name, source{request: request(t, raw)})
		f.retain(name, source{request: request(t, raw)})
		f.release(name)
		if !f.sources.Contains(name) {
			t.Errorf("%s: removed while in use", raw)
		}
		f.release(name)
		if f.sources.Contains(name) != stays {
			t.Errorf("%s: kept %v", raw, !stays)
		}
	}
}

// A file that is not shared arrives whole or ends with an error, whatever length HEAD reports. A
// requested digest is verified before the last bytes are sent.
func TestPassthroughIsWholeOrFails(t *testing.T) {
	data := make([]byte, 3*pace.MaxChunk+100)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		head := map[string]int{"/head-0": 0, "/head-short": 1000, "/head-long": 2 * len(data)}
		switch n, lies := head[r.URL.Path]; {
		case lies && r.Method == http.MethodHead:
			w.Header().Set("Content-Length", fmt.Sprint(n))
		case !strings.HasPrefix(r.URL.Path, "/chunked"):
			w.Header().Set("Content-Length", fmt.Sprint(len(data)))
		}
		w.WriteHeader(http.StatusOK)
		w.(http.Flusher).Flush()
		if r.Method == http.MethodHead {
			return
		}
		part := data
		if strings.HasSuffix(r.URL.Path, "cut") {
			part = data[:len(data)-1000]
		}
		w.Write(part) //nolint:errcheck // the client may have gone
		if len(part) < len(data) {
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}
	}))
	defer s.Close()
	f := newFiles(t, "")
	right, wrong := digest.FromBytes(data), digest.FromString("wrong")
	for _, row := range []struct {
		path   string
		digest digest.Digest
		err    error
	}{
		{"/a", "", nil},
		{"/chunked", "", nil},
		{"/a", right, nil},
		{"/chunked", right, nil},
		{"/a", wrong, exchange.ErrCorruptOrigin},
		{"/chunked", wrong, exchange.ErrCorruptOrigin},
		{"/a-cut", "", file.ErrUnreachable},
		{"/chunked-cut", "", file.ErrUnreachable},
		{"/head-0", "", nil},
		{"/head-short", "", nil},
		{"/head-long", "", nil},
		{"/head-short", wrong, exchange.ErrCorruptOrigin},
	} {
		got, err := f.Stat(t.Context(), gateway.Request{URL: s.URL + row.path})
		if err != nil {
			t.Fatal(err)
		}
		got.(*fileVersion).digest = row.digest
		c, err := got.Open(t.Context(), 0, -1)
		if err != nil {
			t.Fatal(err)
		}
		if size := c.Size(); size != int64(len(data)) && (size >= 0 || !strings.HasPrefix(row.path, "/chunked")) {
			t.Errorf("%s: size %d", row.path, size)
		}
		var b bytes.Buffer
		err = c.WriteRange(t.Context(), &b, 0, -1)
		if !errors.Is(err, row.err) || (err == nil) != bytes.Equal(b.Bytes(), data) {
			t.Errorf("%s %s: %d of %d bytes, %v", row.path, row.digest, b.Len(), len(data), err)
		}
		c.Close()
	}
	ended, err := f.Stat(t.Context(), gateway.Request{URL: s.URL + "/a"})
	if err != nil {
		t.Fatal(err)
	}
	c, _ := ended.Open(t.Context(), 0, -1)
	defer c.Close()
	gone, leave := context.WithCancel(t.Context())
	leave()
	if err := c.WriteRange(gone, io.Discard, 0, -1); err == nil {
		t.Error("the client has left, and the file is read")
	}
}

// A server with a certificate of a private CA is read if that CA is configured, with or without
// the gateway's rules, and refused otherwise.
func TestConfiguredCAIsTrusted(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("text"))
	}))
	s.Config.ErrorLog = stdlog.New(io.Discard, "", 0) // it logs refused handshakes
	s.StartTLS()
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	listed, err := file.ParseHost(strings.TrimPrefix(s.URL, "https://"))
	if err != nil {
		t.Fatal(err)
	}
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.DisableRelay(), libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	f := New(Config{RootCAs: func() *x509.CertPool { return roots }, Gateway: file.Hosts{listed}, MeshKey: func() []byte { return nil }})
	f.Join(Mesh{Host: h, Reads: alone(t, h)})
	defer f.Close()
	for _, fromGateway := range []bool{false, true} {
		if _, err := f.Stat(t.Context(), gateway.Request{URL: s.URL, Listed: fromGateway}); err != nil {
			t.Errorf("gateway %v: %v", fromGateway, err)
		}
		if _, err := newFiles(t, "").Stat(t.Context(), gateway.Request{URL: s.URL}); !errors.Is(err, file.ErrUnreachable) {
			t.Errorf("unknown authority: %v", err)
		}
	}
}

func TestFileWithDigest(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("text"))
	}))
	defer s.Close()
	f := newFiles(t, "")
	d := digest.FromString("text")
	stat := func(a gateway.Request) (*fileVersion, error) {
		got, err := f.Stat(t.Context(), a)
		if err != nil {
			return nil, err
		}
		return got.(*fileVersion), nil
	}
	public, err := stat(gateway.Request{URL: s.URL, Digest: d.String()})
	if err != nil || public.name == d || !IsRegistry(public.origin.Registry) {
		t.Errorf("%+v, %v", public, err)
	}
	private, err := stat(gateway.Request{URL: s.URL, Digest: d.String(), Header: http.Header{"A": {"b"}}})
	if content, scoped := store.Content(private.name); err != nil || !scoped || content != d || !IsRegistry(private.origin.Registry) {
		t.Errorf("%+v, %v", private, err)
	}
	other, err := stat(gateway.Request{URL: s.URL, Digest: d.String(), Header: http.Header{"A": {"c"}}})
	if err != nil || other.name == private.name {
		t.Errorf("same name %s for other headers, %v", other.name, err)
	}
	for path, same := range map[string]bool{
		"/?X-Amz-Signature=1&X-Amz-Date=2": true,
		"/?sig=1&se=2":                     true,
		"/other":                           false,
		"/?se=2":                           false,
		"/?sig=1&id=2":                     false,
	} {
		v, err := stat(gateway.Request{URL: s.URL + path, Digest: d.String(), Extent: gateway.HeaderOnly})
		if err != nil || (v.name == public.name) != same {
			t.Errorf("%s: %+v, %v", path, v, err)
		}
	}
	seed := newFiles(t, strings.TrimPrefix(s.URL, "http://"))
	for path, right := range map[string]bool{"/": true, "/other": false} {
		if _, err := seed.checkLocation(public.name, location{URL: s.URL + path}); (err == nil) != right {
			t.Errorf("location %s: %v", path, err)
		}
	}
	for _, bad := range []string{"x", "sha256:x", "md5:d41d8cd98f00b204e9800998ecf8427e", store.File(nil).String()} {
		var e *gateway.Error
		if _, err := stat(gateway.Request{URL: s.URL, Digest: bad}); !errors.As(err, &e) || e.Code != gateway.BadRequest {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

// FuzzQuestion checks that every question gets a valid answer or an error.
func FuzzQuestion(f *testing.F) {
	files := newFiles(f, "a.example")
	f.Add([]byte(`{"where":"sha256:` + strings.Repeat("0", 64) + `"}`))
	f.Add([]byte(`{"where":"y"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var q question
		if readMessage(bytes.NewReader(raw), &q) != nil {
			return
		}
		a, err := files.answer(q)
		if err != nil {
			return
		}
		if out, err := json.Marshal(a); err != nil || len(out) > maxMessage {
			t.Fatalf("%q: %s, %v", raw, out, err)
		}
	})
}

// Names returns only shared files, without the query of their URLs.
func TestNamesShowOnlySharedURLs(t *testing.T) {
	f := newFiles(t, "files.example")
	names := map[string]digest.Digest{}
	for _, row := range []struct {
		url    string
		header http.Header
	}{
		{"http://files.example/a?signature=secret", nil},
		{"http://files.example/b", http.Header{"X-Token": {"secret"}}},
		{"http://other.example/c", nil},
	} {
		r, err := file.Parse(row.url, row.header, nil)
		if err != nil {
			t.Fatal(err)
		}
		names[row.url] = digest.FromString(row.url)
		f.retain(names[row.url], source{request: r})
	}
	want := map[digest.Digest]string{names["http://files.example/a?signature=secret"]: "http://files.example/a"}
	if got := f.Names(); !maps.Equal(got, want) {
		t.Errorf("%v", got)
	}
}

// While a file of unknown size has not arrived, clients see which node reads it and how much has
// been read.
func TestWaitingShowsWhoReads(t *testing.T) {
	f := newFiles(t, "")
	f.mesh.Address = func(id peer.ID) string { return "of " + string(id) }
	v := &fileVersion{files: f, name: digest.FromString("f")}
	for _, row := range []struct {
		name string
		pull *exchange.Pull
		want gateway.Waiting
	}{
		{"no transfer", nil, gateway.Waiting{}},
		{"no reader yet", &exchange.Pull{Size: -1}, gateway.Waiting{}},
		{"this node", &exchange.Pull{Size: -1, Spooled: 7, BytesIn: exchange.Sources{Origin: 70}}, gateway.Waiting{Read: 7, Reader: gateway.Here}},
		{"another node, after this one", &exchange.Pull{Size: -1, Reader: "x", Spooled: 7}, gateway.Waiting{Reader: peer.ID("x").String(), Address: "of x"}},
		{"known size", &exchange.Pull{Size: 10, BytesIn: exchange.Sources{Disk: 1, Zone: 2, OtherZone: 3, Origin: 4}}, gateway.Waiting{Read: 9}},
	} {
		f.mesh.Exchange = closedExchange{pull: func(name digest.Digest) (exchange.Pull, bool) {
			if name != v.name || row.pull == nil {
				return exchange.Pull{}, false
			}
			return *row.pull, true
		}}
		if got := v.Waiting(); got != row.want {
			t.Errorf("%s: %+v", row.name, got)
		}
	}
}

// closedExchange fetches nothing.
type closedExchange struct {
	Exchange
	pull func(digest.Digest) (exchange.Pull, bool)
}

func (closedExchange) HasRoom([]fetch.Request) bool { return true }

func (x closedExchange) Pull(d digest.Digest) (exchange.Pull, bool) { return x.pull(d) }

func TestPassthroughChecksTheNameInGit(t *testing.T) {
	const name = "ce013625030ba8dba906f756967f9e9ca394464a" // of "hello\n"
	for sent, want := range map[string]error{"hello\n": nil, "hallo\n": verified.ErrMismatch} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, sent) }))
		t.Cleanup(s.Close)
		f := newFiles(t, "")
		src := source{client: f.client, request: request(t, s.URL), version: file.Version{Size: 6}, hub: true, git: gitName{name, true}}
		content, err := (&fileVersion{files: f, source: src, info: file.Info{Version: src.version}}).Open(t.Context(), 0, -1)
		if err != nil {
			t.Fatal(err)
		}
		defer content.Close()
		var got bytes.Buffer
		if err := content.WriteRange(t.Context(), &got, 0, -1); !errors.Is(err, want) || (got.Len() == 6) != (want == nil) {
			t.Errorf("%q: got %q, %v", sent, &got, err)
		}
	}
}

func TestSmallFileOfTheHubIsCheckedBeforeItIsStored(t *testing.T) {
	const hello = "ce013625030ba8dba906f756967f9e9ca394464a"
	long := strings.Repeat("x", 2<<20)
	for what, row := range map[string]struct {
		proven   bool
		contents []string
		verdicts string
	}{
		"listed":                       {true, []string{"hallo", "hallo", long, "hello"}, "wrong wrong wrong right"},
		"one bad response":             {false, []string{"hallo", "hello", long}, "wrong right wrong"},
		"a cache with other ETags":     {false, []string{"hallo", "hallo", "hullo"}, "wrong unknown wrong"},
		"a long file before any other": {false, []string{long}, "wrong"},
	} {
		f, name := newFiles(t, ""), store.File([]byte("x"))
		f.retain(name, source{hub: true, git: gitName{hello, row.proven}})
		f.release(name) // the client of the last range has left
		for i, want := range strings.Fields(row.verdicts) {
			stored := strings.NewReader(row.contents[i] + "\n")
			right, decided := f.git.check(name, io.NewSectionReader(stored, 0, stored.Size()))
			if right != (want == "right") || decided == (want == "unknown") {
				t.Errorf("%s, file %d: right %v, decided %v", what, i, right, decided)
			}
		}
	}
}

func TestSmallFileThatCannotBeCheckedIsNotShared(t *testing.T) {
	f := newFiles(t, "")
	f.cfg.Hub = &Hub{URL: &url.URL{Scheme: "http", Host: "hub.example"}}
	f.git.opaque = true
	for _, listed := range []bool{false, true} {
		v, err := f.HubFile(hub.File{Path: "/x", Size: 1, Git: strings.Repeat("0", 40), Proven: listed}, hub.Access{})
		if err != nil || v.(*fileVersion).request().From.Has(fetch.Mesh) != listed {
			t.Errorf("listed %v: %+v, %v", listed, v, err)
		}
	}
}

func TestRangeIsPassedOnFromAServerThatIgnoresRanges(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `"v"`)
		fmt.Fprint(w, "0123456789")
	}))
	defer s.Close()
	f := newFiles(t, "")
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Range", "bytes=3-5")
	got := httptest.NewRecorder()
	gateway.New(gateway.Config{}, f).Serve(got, r, gateway.Request{URL: s.URL})
	if counted := f.cfg.Direct.BytesRead(); got.Body.String() != "345" || counted != 6 {
		t.Errorf("%q; %d bytes were counted", got.Body, counted)
	}
}
