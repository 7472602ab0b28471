//go:build linux

package worlds

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	rightPassword = harness.Password

	slowDelay = 100 * time.Millisecond // before each response of a slow registry
	slowRate  = 10 * mib               // bytes a second in each of its responses
)

// sources are the servers from which a world's nodes read. All are proxies for those of the
// catalog.
type sources struct {
	world  world
	images *catalog

	// Addresses. Nodes use a host's mirror only for a registry that is at https://NAME, so the
	// registry's address is also its name.
	registry, storage, mirror, nowhere string
	hub, files                         string
	ca, cert, key                      string // files; the seed shows cert to the registry

	mu        sync.Mutex // guards what follows, and the fields of the responses
	step      int
	bad       badResponse
	badIn     int // GETs of layers until the bad response
	responses []*response
	open      int // responses that are being sent
}

// response is what a source has sent for one GET of a layer.
type response struct {
	layer      *blob
	fromMirror bool
	asked      string // the Range header
	bad        bool
	sent       int64
	complete   bool
}

func startSources(t *testing.T, n harness.Network, w world, images *catalog) *sources {
	s := &sources{
		world: w, images: images,
		registry: n.Host(200) + ":5000", storage: n.Host(201) + ":5000", mirror: n.Host(202) + ":5000", nowhere: n.Host(203) + ":5000",
		hub: n.Host(204) + ":5000", files: n.Host(205) + ":5000",
	}
	s.ca, s.cert, s.key = harness.NewCertificate(t, t.TempDir(), n.Host(200))
	cert, err := tls.LoadX509KeyPair(s.cert, s.key)
	harness.Must(t, err)
	serve(t, s.registry, s.serveRegistry, &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequestClientCert})
	serve(t, s.storage, s.serveContent, nil)
	serve(t, s.hub, s.serveContent, nil)
	serve(t, s.files, s.serveFiles, nil)
	if w.mirror != downMirror {
		serve(t, s.mirror, s.serveMirror, nil)
	}
	return s
}

var quiet = log.New(io.Discard, "", 0)

func serve(t *testing.T, addr string, handle http.HandlerFunc, secure *tls.Config) {
	l, err := net.Listen("tcp", addr)
	harness.Must(t, err)
	server := &http.Server{Handler: handle, ErrorLog: quiet, ReadHeaderTimeout: time.Minute}
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if secured, ok := c.(*tls.Conn); ok {
			c = secured.NetConn()
		}
		_ = c.(*net.TCPConn).SetWriteBuffer(64 * kib) // what is counted as sent has nearly arrived
		return ctx
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	go server.Serve(l) //nolint:errcheck // it is closed
	t.Cleanup(func() { server.Close() })
}

func (s *sources) isPrivate(r *http.Request) bool {
	return slices.ContainsFunc(s.world.private, func(repo string) bool { return strings.HasPrefix(r.URL.Path, "/v2/team/"+repo+"/") })
}

// layerOf returns the layer that a request gets, or nil if it is another request.
func (s *sources) layerOf(r *http.Request) *blob {
	if strings.Contains(r.URL.Path, "/resolve/") { // the hub only redirects
		return nil
	}
	if b := s.images.blobAt(r.URL.Path); r.Method == http.MethodGet && b != nil && b != b.of.config {
		return b
	}
	return nil
}

func (s *sources) serveRegistry(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	kind := s.world.registry
	switch {
	case s.isPrivate(r) && password != rightPassword:
		w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
		w.WriteHeader(http.StatusUnauthorized)
	case s.layerOf(r) != nil && kind == storageOfSeed && len(r.TLS.PeerCertificates) == 0:
		http.Redirect(w, r, "http://"+s.nowhere+r.URL.Path, http.StatusTemporaryRedirect)
	case s.layerOf(r) != nil && (kind == storageOfSeed || kind == redirects):
		http.Redirect(w, r, "http://"+s.storage+r.URL.Path, http.StatusTemporaryRedirect)
	default:
		s.serveContent(w, r)
	}
}

// serveContent responds for any source but the mirror.
func (s *sources) serveContent(w http.ResponseWriter, r *http.Request) {
	if s.world.registry == slowRegistry {
		time.Sleep(slowDelay)
	}
	if s.layerOf(r) == nil {
		s.forward(w, r, nil)
		return
	}
	body, bad := s.begin(r, false)
	defer body.end()
	if s.world.registry == noRanges {
		r.Header.Del("Range")
	}
	if s.world.registry == slowRegistry {
		body.rate = slowRate
	}
	switch bad {
	case status500:
		w.WriteHeader(http.StatusInternalServerError)
	case status429:
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
	case webPage:
		fmt.Fprint(w, "<html><body>Down for maintenance</body></html>")
	default:
		s.forward(w, r, func(resp *http.Response) {
			body.replace(resp)
			switch half := resp.ContentLength / 2; bad {
			case wrongByte:
				body.wrong = span{half, half + 1}
			case wrongContent:
				body.wrong = span{0, resp.ContentLength}
			case cutOff:
				body.length = half
			case tooShort:
				body.length = half
				resp.Header.Set("Content-Length", fmt.Sprint(half))
			}
		})
	}
}

func (s *sources) serveMirror(w http.ResponseWriter, r *http.Request) {
	var kind mirrorKind
	s.locked(func() { kind = s.world.mirrorIn(s.step) })
	b := s.images.blobAt(r.URL.Path)
	if repo, byTag := strings.CutSuffix(r.URL.Path, "/latest"); byTag && kind == staleMirror {
		r.URL.Path = repo + "/old"
	}
	switch {
	case kind == hangingMirror:
		<-r.Context().Done()
	case kind == failingMirror:
		w.WriteHeader(http.StatusInternalServerError)
	case s.isPrivate(r), kind == staleMirror && b != nil && b.of.Tag != "old":
		w.WriteHeader(http.StatusNotFound)
	case s.layerOf(r) == nil:
		s.forward(w, r, nil)
	case kind == hangsOnLayers:
		<-r.Context().Done()
	default:
		body, _ := s.begin(r, true)
		defer body.end()
		s.forward(w, r, func(resp *http.Response) {
			body.replace(resp)
			var start int64
			_, _ = fmt.Sscanf(resp.Header.Get("Content-Range"), "bytes %d-", &start)
			at := b.size()/2 - start
			switch {
			case kind == damagedMirror && b == b.of.layers[0] && at >= 0 && at < resp.ContentLength:
				body.wrong = span{at, at + 1}
			case kind == stallingMirror:
				body.length, body.hangUntil = resp.ContentLength/2, r.Context().Done()
			case kind == breakingMirror:
				body.length = resp.ContentLength / 2
			default:
				return
			}
			s.locked(func() { body.bad = true })
		})
	}
}

// forward has a server of the catalog respond. change may alter a response with content.
func (s *sources) forward(w http.ResponseWriter, r *http.Request, change func(*http.Response)) {
	proxy := httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(s.backend(r.In)) },
		Transport: harness.HTTPClient.Transport, ErrorLog: quiet,
		ModifyResponse: func(resp *http.Response) error {
			s.redirectToStorage(resp)
			if s.world.registry == noRanges {
				resp.Header.Del("Accept-Ranges")
			}
			if change != nil && resp.StatusCode < 300 {
				change(resp)
			}
			return nil
		},
	}
	proxy.ServeHTTP(w, r)
}

func (s *sources) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// beginStep sets the faults of a step.
func (s *sources) beginStep(i int) {
	s.locked(func() { s.step, s.bad, s.badIn = i, s.world.steps[i].bad, s.world.steps[i].badAt })
}

// endStep returns the responses since it was last called.
func (s *sources) endStep() (all []response) {
	s.locked(func() {
		for _, r := range s.responses {
			all = append(all, *r)
		}
		s.responses = nil
	})
	return all
}

// idle reports whether no layer is being sent.
func (s *sources) idle() (idle bool) {
	s.locked(func() { idle = s.open == 0 })
	return idle
}

// begin records a GET of a layer, and returns how its response has to be bad.
func (s *sources) begin(r *http.Request, fromMirror bool) (b *body, bad badResponse) {
	b = &body{sources: s, response: &response{layer: s.layerOf(r), fromMirror: fromMirror, asked: r.Header.Get("Range")}}
	s.locked(func() {
		if !fromMirror {
			if s.badIn--; s.badIn == -1 {
				bad = s.bad
			}
		}
		b.bad = bad != noBadResponse
		s.responses = append(s.responses, b.response)
		s.open++
	})
	return b, bad
}

// body is the content of a response. It counts the bytes, and disturbs them.
type body struct {
	io.ReadCloser
	*response
	sources   *sources
	length    int64           // after which it ends
	hangUntil <-chan struct{} // delays that end, unless it is nil
	wrong     span            // bytes that are changed
	rate      int64           // bytes a second; 0 is no limit
	began     time.Time
}

func (b *body) replace(resp *http.Response) {
	b.ReadCloser, b.length, b.began = resp.Body, resp.ContentLength, time.Now()
	resp.Body = b
}

func (b *body) end() { b.sources.locked(func() { b.sources.open-- }) }

func (b *body) Read(p []byte) (int, error) {
	if b.sent == b.length {
		if b.hangUntil != nil {
			<-b.hangUntil
		}
		return 0, io.EOF
	}
	if b.rate > 0 {
		time.Sleep(time.Until(b.began.Add(time.Duration(b.sent) * time.Second / time.Duration(b.rate))))
	}
	n, err := b.ReadCloser.Read(p[:min(int64(len(p)), b.length-b.sent)])
	for at := max(b.wrong.start, b.sent); at < min(b.wrong.end, b.sent+int64(n)); at++ {
		p[at-b.sent] ^= 1
	}
	b.sources.locked(func() {
		b.sent += int64(n)
		b.complete = b.sent == b.length
	})
	return n, err
}
