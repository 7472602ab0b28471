package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/mirror/send"
)

// The fakes replace the mesh, the disk and the registries. A test sets them up, and checks what
// clients get and what the fakes were asked.

// fakeBlobs is a mesh with some blobs.
type fakeBlobs struct {
	mu    sync.Mutex
	blobs map[digest.Digest]*fakeBlob
	wants []fetch.Request
	open  int // blobs that are not closed

	queued  time.Duration // how long each blob would have to wait for its turn
	places  int           // taken in the queue
	keepers []*fakeKeeper
}

// fakeBlob is a blob that fails as a test tells it to.
type fakeBlob struct {
	data     []byte
	file     string        // if set, the content is in this file instead of data
	openErr  error         // returned by Open
	openHang bool          // Open blocks until its context ends
	hold     chan struct{} // if not nil, Open blocks until it is closed
	expected time.Time     // Expects is true until then
	onDisk   bool          // Stat finds the blob
	cutAt    int64         // offset where WriteRange ends, if cutErr or short is set
	cutErr   error         // returned by WriteRange at cutAt
	lost     bool          // after cutErr, nothing can be read any more
	short    bool          // WriteRange returns nil at cutAt
	long     bool          // WriteRange writes one byte too many
	hangAt   int64         // offset where WriteRange blocks until its context ends; -1 is never
}

func newFakeBlobs() *fakeBlobs { return &fakeBlobs{blobs: map[digest.Digest]*fakeBlob{}} }

func (f *fakeBlobs) add(data []byte) (digest.Digest, *fakeBlob) {
	d := digest.FromBytes(data)
	b := &fakeBlob{data: data, hangAt: -1}
	f.blobs[d] = b
	return d, b
}

func (f *fakeBlobs) Open(ctx context.Context, want fetch.Request) (send.Content, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wants = append(f.wants, want)
	b, ok := f.blobs[want.Digest]
	switch {
	case !ok, !want.From.Has(fetch.Origin) && !want.IsPrivate(): // the blobs have no public copies besides
		return nil, fmt.Errorf("open %s: %w", want.Digest, oci.ErrNotFound)
	case b.openErr != nil:
		return nil, b.openErr
	case b.openHang || b.hold != nil:
		if err := f.wait(ctx, b.hold); err != nil {
			return nil, err
		}
	}
	f.open++
	return &openBlob{fakeBlob: b, mesh: f}, nil
}

// wait unlocks f and blocks until the channel hold is closed or ctx ends. If hold is nil, only the
// end of ctx ends it.
func (f *fakeBlobs) wait(ctx context.Context, hold chan struct{}) error {
	f.mu.Unlock()
	defer f.mu.Lock()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-hold:
		return nil
	}
}

func (f *fakeBlobs) Expects(_ context.Context, w fetch.Request) bool {
	b := f.blobs[w.Digest]
	return b != nil && time.Now().Before(b.expected)
}

func (f *fakeBlobs) Stat(_ oci.Ref, d digest.Digest) (int64, bool) {
	b, ok := f.blobs[d]
	if !ok || !b.onDisk {
		return 0, false
	}
	return int64(len(b.data)), true
}

func (*fakeBlobs) Has(fetch.Request) bool                          { return false }
func (*fakeBlobs) SizeFromRanges(fetch.Request) int64              { return -1 }
func (*fakeBlobs) HasRoom([]fetch.Request) bool                    { return true }
func (*fakeBlobs) Offered(context.Context, fetch.Request) bool     { return false }
func (*fakeBlobs) WorthPieces(context.Context, fetch.Request) bool { return true }
func (*fakeBlobs) IsQueued(context.Context, oci.Ref) bool          { return false }

func (f *fakeBlobs) AwaitTurn(ctx context.Context, _ fetch.Request, maxWait time.Duration) (leave func()) {
	sleep.For(ctx, min(f.queued, maxWait))
	take := func(n int) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.places += n
	}
	take(1)
	return func() { take(-1) }
}

func (f *fakeBlobs) NewKeeper(fetch.Request) exchange.Keeper {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := &fakeKeeper{sum: digest.Canonical.Hash()}
	f.keepers = append(f.keepers, k)
	return k
}

// fakeKeeper notes what was done with the copy of a blob that is passed on.
type fakeKeeper struct {
	sum                  hash.Hash
	kept, public, closed bool
}

func (k *fakeKeeper) Write(p []byte) (int, error) { return k.sum.Write(p) }
func (k *fakeKeeper) Close()                      { k.closed = true }

func (k *fakeKeeper) Keep(public bool) {
	k.kept = true
	k.public = public
}

func (f *fakeBlobs) opened() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.wants)
}

func (f *fakeBlobs) unclosed() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open
}

type openBlob struct {
	*fakeBlob
	mesh *fakeBlobs
}

func (b *openBlob) Size() int64 {
	if b.file != "" {
		if info, err := os.Stat(b.file); err == nil {
			return info.Size()
		}
	}
	return int64(len(b.data))
}

func (b *openBlob) Close() error {
	b.mesh.mu.Lock()
	defer b.mesh.mu.Unlock()
	b.mesh.open--
	return nil
}

func (b *openBlob) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	if off < 0 || n <= 0 || off+n > b.Size() {
		return fmt.Errorf("range of %d bytes at %d outside of %d", n, off, b.Size())
	}
	if b.file == "" {
		return b.writeData(ctx, w, off, off+n)
	}
	f, err := os.Open(b.file)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Seek(off, io.SeekStart); err != nil {
		return err
	}
	_, err = io.CopyN(w, f, n)
	return err
}

func (b *fakeBlob) writeData(ctx context.Context, w io.Writer, off, end int64) error {
	for off < end {
		next := min(end, off+64<<10)
		if b.hangAt >= 0 && off >= b.hangAt {
			<-ctx.Done()
			return errors.New("reader closed")
		}
		if b.hangAt > off {
			next = min(next, b.hangAt)
		}
		if (b.cutErr != nil || b.short) && off >= b.cutAt {
			if b.lost {
				b.cutAt = 0
			}
			return b.cutErr
		}
		if (b.cutErr != nil || b.short) && b.cutAt > off {
			next = min(next, b.cutAt)
		}
		n, err := w.Write(b.data[off:next])
		off += int64(n)
		if err != nil {
			return err
		}
	}
	if b.long {
		_, err := w.Write([]byte{0})
		return err
	}
	return nil
}

type document struct {
	digest    digest.Digest
	mediaType string
	size      int64
	data      []byte
}

// fakeDocs keeps manifests in memory.
type fakeDocs struct {
	mu      sync.Mutex
	docs    map[digest.Digest]document
	puts    int
	putErr  error
	private sync.Map
}

func newFakeDocs() *fakeDocs { return &fakeDocs{docs: map[digest.Digest]document{}} }

func (f *fakeDocs) Get(ref oci.Ref, d digest.Digest, private bool) (string, []byte, bool) {
	if stored, ok := f.private.Load(ref.Registry + d.String()); ok && private {
		doc, _ := stored.(document)
		return doc.mediaType, doc.data, true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	doc, ok := f.docs[d]
	return doc.mediaType, doc.data, ok
}

func (f *fakeDocs) Put(ref oci.Ref, d digest.Digest, mediaType string, data []byte, private bool) error {
	if private {
		f.private.Store(ref.Registry+d.String(), document{mediaType: mediaType, data: data})
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.puts++
	if f.putErr != nil {
		return f.putErr
	}
	f.docs[d] = document{digest: d, mediaType: mediaType, data: data, size: int64(len(data))}
	return nil
}

func (*fakeDocs) Use(oci.Ref, digest.Digest) {}

// registries are all registries. They note the requests of the real registry client.
type registries struct {
	*origintest.Registry

	mu       sync.Mutex
	requests []origin.Request // about manifests and lists
	heads    []origin.Request // about blobs, by HEAD or GET
	down     error            // if set, the answer to everything
	silent   bool             // nothing gets an answer
	until    time.Time        // before that, only /v2/ gets an answer
	answers  bool             // /v2/ has its own answer, whatever down is
	sites    []string         // hosts that are web sites, and no registries

	pushes   []pushed
	pushHook func(q origin.Request, body []byte) (*http.Response, error)
}

// pushed is a request of a push.
type pushed struct {
	origin.Request
	path   string // as sent
	body   string
	length int64
}

// RoundTrip implements http.RoundTripper.
func (r *registries) RoundTrip(h *http.Request) (*http.Response, error) {
	q, body, err := readRequest(h)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	down, silent, wait := r.down, r.silent, time.Until(r.until)
	push := h.Body != nil || q.Method != http.MethodGet && q.Method != http.MethodHead || strings.HasPrefix(q.Path, "blobs/uploads")
	switch {
	case push:
		r.pushes = append(r.pushes, pushed{q, h.URL.Path, string(body), h.ContentLength})
	case strings.HasPrefix(q.Path, "blobs/"):
		r.heads = append(r.heads, q)
	case q.Path != "":
		r.requests = append(r.requests, q)
	}
	r.mu.Unlock()
	switch {
	case slices.Contains(r.sites, q.Registry):
		return response(http.Header{"Content-Type": {"text/html"}}, nil), nil
	case silent:
		<-h.Context().Done()
		return nil, h.Context().Err()
	case q.Path != "" && !sleep.For(h.Context(), wait):
		return nil, h.Context().Err()
	case push && r.pushHook != nil:
		return answerTo(r.pushHook(q, body))
	case down != nil && !(r.answers && q.Path == ""):
		return answerTo(nil, down)
	}
	return r.Registry.RoundTrip(h)
}

// answerTo returns what the registry client gets if err is a fakeError with a status: an answer.
func answerTo(resp *http.Response, err error) (*http.Response, error) {
	var refusal *fakeError
	if !errors.As(err, &refusal) || refusal.status == 0 {
		return resp, err
	}
	resp = response(refusal.header.Clone(), []byte(refusal.body))
	resp.StatusCode = refusal.status
	return resp, nil
}

var inRepository = regexp.MustCompile("/v2/(.+?)/((manifests|blobs|tags|referrers)/.*)$")

// readRequest returns what a request asks for. Path is "" for /v2/.
func readRequest(h *http.Request) (q origin.Request, body []byte, err error) {
	host := strings.Replace(h.URL.Host, "registry-1.docker.io", "docker.io", 1)
	q = origin.Request{Ref: oci.Ref{Registry: host}, Method: h.Method, RawQuery: h.URL.RawQuery, Header: h.Header, Authorization: h.Header.Get("Authorization")}
	if m := inRepository.FindStringSubmatch(h.URL.Path); m != nil {
		q.Repository, q.Path = m[1], m[2]
	} else if h.URL.Path != "/v2/" {
		q.Path = h.URL.Path
	}
	if h.Body != nil {
		body, err = io.ReadAll(h.Body)
	}
	return q, body, err
}

// repository is a repository in a registry.
type repository struct {
	*origintest.Registry
	name string // after that of the registry
}

func (r *registries) repo(registry, name string) repository {
	return repository{r.Registry, strings.Replace(registry, "docker.io", "registry-1.docker.io", 1) + "/" + name}
}

// login makes the repository private, so that only this Authorization header opens it. With "", it is public.
func (r repository) login(authorization string) { r.RequireLogin(r.name+"/", authorization) }

// remove removes something, such as blobs/DIGEST.
func (r repository) remove(path string) { r.Put(r.name+"/"+path, "", nil) }

// add adds a blob, which other repositories do not have.
func (r repository) add(data []byte) {
	r.Put(r.name+"/blobs/"+digest.FromBytes(data).String(), oci.TypeUnknown, data)
}

// put adds a manifest under its digest and, if it is not "", a tag.
func (r repository) put(tag, mediaType string, data []byte) digest.Digest {
	return r.PushManifest(r.name, tag, mediaType, data)
}

// asked returns the number of questions about manifests and lists, and about blobs.
func (r *registries) asked() (do, heads int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.requests), len(r.heads)
}

// anonymous returns how often the registry was asked by HEAD for a blob without credentials. If the
// blob is private, a GET follows each time.
func (r *registries) anonymous() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, q := range r.heads {
		if q.Method == http.MethodHead && q.Authorization == "" {
			n++
		}
	}
	return n
}

func (r *registries) last() origin.Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests[len(r.requests)-1]
}

// errNoRoute says that a registry cannot be reached. The registry client does not try again.
var errNoRoute = &net.DNSError{Err: "no such host", IsNotFound: true}

// Quirks of registries.
var (
	noHead origintest.Hook = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodHead {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		next.ServeHTTP(w, r)
	}
	unconditional origintest.Hook = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		r.Header.Del("If-None-Match")
		next.ServeHTTP(w, r)
	}
	noType      = origintest.EditHeader(func(h http.Header) { h.Del("Content-Type") })
	noDigest    = origintest.EditHeader(func(h http.Header) { h.Del("Docker-Content-Digest") })
	wrongDigest = origintest.EditHeader(func(h http.Header) { h.Set("Docker-Content-Digest", digest.FromString("else").String()) })
)

func response(h http.Header, body []byte) *http.Response {
	if h == nil {
		h = http.Header{}
	}
	return &http.Response{StatusCode: 200, Header: h, ContentLength: int64(len(body)), Body: io.NopCloser(bytes.NewReader(body))}
}

// fakeError is a registry's error answer. Status 0 means no answer.
type fakeError struct {
	status int
	header http.Header
	body   string
}

func (e *fakeError) Error() string { return "origin answered " + strconv.Itoa(e.status) }

func (e *fakeError) HTTP() (int, http.Header, []byte) { return e.status, e.header, []byte(e.body) }

// world is a mirror with a fake mesh, disk and registries.
type world struct {
	*Mirror
	mesh   *fakeBlobs
	docs   *fakeDocs
	origin *registries
	direct *fakeBlobs // blobs past the mesh
	client *origin.Client
	peers  *fakePeers // may be nil
}

// start gives the world a new mirror.
func (w *world) start(cfg Config) {
	w.Mirror = New(cfg, Registries{Client: w.client, Blobs: w.direct})
	w.join(nil)
}

func (w *world) join(pins names.Pins) {
	m := names.Mesh{Disk: w.docs, Pins: pins}
	if w.peers != nil {
		m.Content, m.Witnesses = w.peers, w.peers
	}
	w.names.Join(m)
	w.Join(w.mesh)
}

// Join makes blobs come from a mesh.
func (w *world) Join(m content.Mesh) { w.content.Join(m, content.Options{}) }

// succeed gives w the disk of an earlier run.
func (w *world) succeed(old *world) {
	w.docs, w.mesh = old.docs, old.mesh
	w.join(nil)
}

// publicRecords returns the saved records that have their names.
func (w *world) publicRecords() []names.Record {
	return slices.DeleteFunc(w.Saved().Records, func(r names.Record) bool { return r.Secret || r.Name == names.Name{} })
}

func newWorld(t testing.TB, cfg Config, configured ...origin.Registry) *world {
	t.Helper()
	w := &world{mesh: newFakeBlobs(), docs: newFakeDocs(), origin: &registries{Registry: origintest.New()}, direct: newFakeBlobs()}
	var err error
	if w.client, err = origin.New(origin.Config{Transport: w.origin, Registries: configured}); err != nil {
		t.Fatal(err)
	}
	w.start(cfg)
	t.Cleanup(func() {
		w.Close()
		if n := w.mesh.unclosed(); n != 0 {
			t.Errorf("%d blobs left open", n)
		}
		if s := w.Stats(); s.Active != 0 {
			t.Errorf("%d requests counted as active at the end", s.Active)
		}
	})
	return w
}

// Close ends the mirror and its questions to registries.
func (w *world) Close() error {
	return errors.Join(w.Mirror.Close(), w.client.Close())
}

// forgetAnswers replaces the mirror by one that knows no grant and no refusal.
func (w *world) forgetAnswers() {
	old := w.Mirror
	_ = old.Close()
	w.start(old.cfg)
	w.logins = old.logins
}

// do serves one request without a network. headers are pairs of name and value.
func (w *world) do(method, target string, headers ...string) *httptest.ResponseRecorder {
	return w.doCtx(context.Background(), method, target, headers...)
}

func (w *world) doCtx(ctx context.Context, method, target string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, method, target, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	rec := httptest.NewRecorder()
	w.ServeHTTP(rec, r)
	return rec
}

// serve starts a real server on a free port of loopback. If adjust is not nil, it may change the
// server before.
func (w *world) serve(t testing.TB, adjust func(*http.Server)) *httptest.Server {
	t.Helper()
	srv := httptest.NewUnstartedServer(nil)
	srv.Config = NewServer(w)
	if adjust != nil {
		adjust(srv.Config)
	}
	srv.Start()
	t.Cleanup(srv.Close)
	return srv
}

// image is an image with one layer.
type image struct {
	manifest, config, layer digest.Digest
	data                    []byte // of the manifest
	layerData               []byte
}

// addImage adds an image to a repository, under a tag if it is not "", and its blobs to the mesh.
// size is the size of the layer.
func (w *world) addImage(repo repository, tag string, size int) image {
	layer := randomBytes(size)
	config := []byte(`{"architecture":"amd64","os":"linux","n":` + strconv.Itoa(size) + `}`)
	img := image{layerData: layer}
	img.layer, _ = w.mesh.add(layer)
	img.config, _ = w.mesh.add(config)
	repo.add(layer)
	repo.add(config)
	m := v1.Manifest{
		MediaType: v1.MediaTypeImageManifest,
		Config:    v1.Descriptor{MediaType: v1.MediaTypeImageConfig, Digest: img.config, Size: int64(len(config))},
		Layers:    []v1.Descriptor{{MediaType: v1.MediaTypeImageLayerGzip, Digest: img.layer, Size: int64(len(layer))}},
	}
	m.SchemaVersion = 2
	img.data, _ = json.Marshal(m)
	img.manifest = repo.put(tag, v1.MediaTypeImageManifest, img.data)
	return img
}

func randomBytes(n int) []byte {
	rng := rand.NewChaCha8([32]byte{byte(n), byte(n >> 8), byte(n >> 16)})
	b := make([]byte, n)
	_, _ = rng.Read(b)
	return b
}

// tempFile writes data to a temporary file and returns its path.
func tempFile(t testing.TB, data []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "blob")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// codeOf returns the first OCI error code in a body, "" if there is none.
func codeOf(body []byte) string {
	if !isErrorBody(body) {
		return ""
	}
	var l errorList
	_ = json.Unmarshal(body, &l)
	return l.Errors[0].Code
}

// wantStatus fails the test if the answer has another status.
func wantStatus(t *testing.T, rec *httptest.ResponseRecorder, status int) {
	t.Helper()
	if rec.Code != status {
		t.Fatalf("status %d, want %d; body %s", rec.Code, status, rec.Body)
	}
}

func itoa(n int) string { return strconv.Itoa(n) }

var appRef = oci.Ref{Registry: "h.example", Repository: "team/app"}
