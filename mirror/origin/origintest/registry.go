// Package origintest is a container registry for tests. It holds images and blobs in memory,
// counts what it sends, can demand credentials, and misbehaves as a test tells it to:
//
//	reg := origintest.Start(t) // serves at reg.URL until the test ends
//	d := reg.PushBlob(data)
//	reg.RequireLogin("team/", "Basic bWU6c2VjcmV0")
//	reg.Intercept(origintest.Blobs, origintest.NoRanges)
//	...
//	sent := reg.Sent(origintest.Blobs).Bytes
//
// It takes no pushes by HTTP. Clients in this process can do without a network (RoundTrip).
package origintest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/go-digest"
)

// Kind is what a request is about.
type Kind string

const (
	Manifests Kind = "manifests"
	Blobs     Kind = "blobs"
	Others    Kind = "" // tag lists, referrers, uploads, the ping at /v2/
)

// kindOf returns the kind of a request for path.
func kindOf(path string) Kind {
	switch parts := strings.Split(path, "/"); Kind(parts[max(0, len(parts)-2)]) {
	case Manifests:
		return Manifests
	case Blobs:
		return Blobs
	}
	return Others
}

// Count is what a registry answered. Requests without the login that they need are not counted.
type Count struct {
	Gets, Heads int
	Bytes       int64 // of the bodies, errors aside
}

// Hook answers a request in place of the registry, or passes a changed request to next. It may
// wrap w.
type Hook func(w http.ResponseWriter, r *http.Request, next http.Handler)

// Registry is the handler of a registry.
type Registry struct {
	URL string // set by Start

	mu      sync.Mutex
	content map[string]content // by path below /v2/
	logins  map[string]string  // the Authorization header that repositories need whose names begin with the key
	hooks   map[Kind]Hook
	counts  map[Kind]Count
}

// content is what a GET returns.
type content struct {
	mediaType string
	data      []byte
}

// New returns an empty registry. The caller provides the server for it.
func New() *Registry {
	return &Registry{content: make(map[string]content), logins: make(map[string]string), hooks: make(map[Kind]Hook), counts: make(map[Kind]Count)}
}

// Start serves an empty registry on loopback until the test ends.
func Start(t testing.TB) *Registry {
	r := New()
	s := httptest.NewServer(r)
	t.Cleanup(s.Close)
	r.URL = s.URL
	return r
}

// Put stores what a GET of a path below /v2/ returns, such as REPOSITORY/tags/list. With nil, there is
// nothing any more.
func (r *Registry) Put(path, mediaType string, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.content[path] = content{mediaType, data}
}

// PushBlob stores a blob in all repositories.
func (r *Registry) PushBlob(data []byte) digest.Digest {
	d := digest.FromBytes(data)
	r.Put("blobs/"+d.String(), "application/octet-stream", data)
	return d
}

// PushManifest stores a manifest under its digest and, unless it is empty, a tag.
func (r *Registry) PushManifest(repository, tag, mediaType string, data []byte) digest.Digest {
	d := digest.FromBytes(data)
	for _, reference := range []string{d.String(), cmp.Or(tag, d.String())} {
		r.Put(repository+"/manifests/"+reference, mediaType, data)
	}
	return d
}

// PushImage stores an image under a tag.
func (r *Registry) PushImage(t testing.TB, repository, tag string, img v1.Image) {
	t.Helper()
	layers, err := img.Layers()
	config, err1 := img.RawConfigFile()
	manifest, err2 := img.RawManifest()
	mediaType, err3 := img.MediaType()
	if err := errors.Join(err, err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	for _, l := range layers {
		body, err := l.Compressed()
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(body)
		if err != nil {
			t.Fatal(err)
		}
		r.PushBlob(data)
	}
	r.PushBlob(config)
	r.PushManifest(repository, tag, string(mediaType), manifest)
}

// RequireLogin demands this Authorization header for all repositories whose names begin with
// prefix. With "", they are public again.
func (r *Registry) RequireLogin(prefix, authorization string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.logins[prefix] = authorization
}

// Intercept makes h answer all requests of a kind from now on. With nil, the registry answers them
// itself again.
func (r *Registry) Intercept(kind Kind, h Hook) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hooks[kind] = h
}

// Sent returns how much the registry has sent so far in answers to requests of a kind. A byte is
// counted before a client can read it.
func (r *Registry) Sent(kind Kind) Count {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts[kind]
}

func (r *Registry) count(kind Kind, gets, heads, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.counts[kind]
	r.counts[kind] = Count{Gets: c.Gets + gets, Heads: c.Heads + heads, Bytes: c.Bytes + int64(bytes)}
}

// RoundTrip answers without a network, also in a synctest bubble. The registry stands for all hosts:
// it calls the repository a/b of h.example h.example/a/b.
func (r *Registry) RoundTrip(q *http.Request) (resp *http.Response, err error) {
	defer func() {
		if v := recover(); v == http.ErrAbortHandler {
			err = io.ErrUnexpectedEOF
		} else if v != nil {
			panic(v)
		}
	}()
	in := q.Clone(q.Context())
	in.URL.Path = "/v2/" + q.URL.Host + strings.TrimPrefix(q.URL.Path, "/v2")
	w := httptest.NewRecorder()
	r.ServeHTTP(w, in)
	resp = w.Result()
	resp.Request = q
	return resp, nil
}

func (r *Registry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if status := r.refusal(q); status != 0 {
		w.Header().Set("WWW-Authenticate", `Basic realm="origintest"`)
		fail(w, status, "DENIED")
		return
	}
	kind := kindOf(q.URL.Path)
	switch q.Method {
	case http.MethodGet:
		r.count(kind, 1, 0, 0)
		w = &countingWriter{ResponseWriter: w, add: func(n int) { r.count(kind, 0, 0, n) }}
	case http.MethodHead:
		r.count(kind, 0, 1, 0)
	}
	r.mu.Lock()
	hook := r.hooks[kind]
	r.mu.Unlock()
	if hook != nil {
		hook(w, q, http.HandlerFunc(r.answer))
		return
	}
	r.answer(w, q)
}

// refusal returns the status for a request without the login that its repository needs, else 0: 401, or
// 403 for the token of another user.
func (r *Registry) refusal(q *http.Request) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	got := q.Header.Get("Authorization")
	for prefix, want := range r.logins {
		switch {
		case want == "" || got == want || !strings.HasPrefix(q.URL.Path, "/v2/"+prefix):
		case strings.HasPrefix(got, "Bearer"):
			return http.StatusForbidden
		default:
			return http.StatusUnauthorized
		}
	}
	return 0
}

func (r *Registry) answer(w http.ResponseWriter, q *http.Request) {
	path := strings.TrimPrefix(q.URL.Path, "/v2/")
	r.mu.Lock()
	c := r.content[path]
	if kindOf(q.URL.Path) == Blobs && c.data == nil {
		c = r.content[path[strings.LastIndex(path, "blobs/"):]]
	}
	r.mu.Unlock()
	switch {
	case q.Method == http.MethodGet && (path == "" || strings.HasSuffix(path, "/")):
		_, _ = io.WriteString(w, "{}")
	case q.Method != http.MethodGet && q.Method != http.MethodHead, c.data == nil && strings.Contains(path, "/referrers/"):
		http.NotFound(w, q)
	case c.data == nil:
		fail(w, http.StatusNotFound, map[Kind]string{Manifests: "MANIFEST_UNKNOWN", Blobs: "BLOB_UNKNOWN", Others: "NAME_UNKNOWN"}[kindOf(q.URL.Path)])
	default:
		d := digest.FromBytes(c.data).String()
		w.Header()["Content-Type"] = []string{c.mediaType}
		w.Header().Set("Docker-Content-Digest", d)
		w.Header().Set("Etag", `"`+d+`"`)
		http.ServeContent(w, q, "", time.Time{}, bytes.NewReader(c.data))
	}
}

func fail(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"errors":[{"code":%q,"message":"refused by the test"}]}`, code)
}

// countingWriter adds up the bytes of a body. It hides ReadFrom on purpose, so that every byte
// passes Write.
type countingWriter struct {
	http.ResponseWriter
	add    func(int)
	failed bool // the answer is an error
}

func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *countingWriter) WriteHeader(status int) {
	w.failed = status >= http.StatusMultipleChoices
	w.ResponseWriter.WriteHeader(status)
}

func (w *countingWriter) Write(p []byte) (int, error) {
	if w.failed {
		return w.ResponseWriter.Write(p)
	}
	w.add(len(p))
	n, err := w.ResponseWriter.Write(p)
	w.add(n - len(p))
	return n, err
}
