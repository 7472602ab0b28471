package testbed

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"

	"github.com/meshd-project/meshd/internal/byterange"
)

// Registry is a registry that keeps everything in memory and counts the blobs that it sends.
type Registry struct {
	Addr      string       // HOST:PORT, after Listen
	BlobBytes atomic.Int64 // bytes of blob bodies, ranges included
	Requests  atomic.Int64 // for blobs

	next   http.Handler
	server http.Server
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry {
	r := &Registry{next: registry.New(registry.Logger(log.New(io.Discard, "", 0)))}
	r.server = http.Server{Handler: r, ReadHeaderTimeout: 10 * time.Second}
	return r
}

// Listen serves clients at an address, in the network namespace of the calling thread, until Close.
func (r *Registry) Listen(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	r.Addr = l.Addr().String()
	go r.server.Serve(l) //nolint:errcheck // it is closed
	return nil
}

// Close closes all connections.
func (r *Registry) Close() { _ = r.server.Close() }

func (r *Registry) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if req.Method == http.MethodGet && strings.Contains(req.URL.Path, "/blobs/sha256:") {
		r.Requests.Add(1)
		r.cutRange(req)
		w = &countingWriter{ResponseWriter: w, bytes: &r.BlobBytes}
	}
	r.next.ServeHTTP(w, req)
}

// cutRange ends the range of a request at the end of its blob, as real registries do. The in-memory
// registry would refuse a longer or open range, and nodes would conclude that it does not support
// ranges.
func (r *Registry) cutRange(req *http.Request) {
	header := req.Header.Get("Range")
	if header == "" {
		return
	}
	head := httptest.NewRecorder()
	r.next.ServeHTTP(head, httptest.NewRequest(http.MethodHead, req.URL.Path, nil))
	if spans, err := byterange.ParseAll(header, head.Result().ContentLength); err == nil && len(spans) == 1 {
		req.Header.Set("Range", byterange.Request(spans[0].Off, spans[0].Len))
	}
}

// countingWriter counts the bytes of a body that the connection accepted. It hides ReadFrom on
// purpose, so that all bytes go through Write.
type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
	fails bool // the response is an error, not a blob
}

func (w *countingWriter) WriteHeader(status int) {
	w.fails = status >= http.StatusBadRequest
	w.ResponseWriter.WriteHeader(status)
}

func (w *countingWriter) Write(p []byte) (int, error) {
	if w.fails {
		return w.ResponseWriter.Write(p)
	}
	// Count before the client can read them: it may request the counts right after the last byte.
	w.bytes.Add(int64(len(p)))
	n, err := w.ResponseWriter.Write(p)
	w.bytes.Add(int64(n - len(p)))
	return n, err
}
