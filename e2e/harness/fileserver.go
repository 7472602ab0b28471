package harness

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"
)

// FileServer is an HTTP server that has the same file under every path and counts the bytes it
// sends.
type FileServer struct {
	Addr string
	Data []byte
	Sent atomic.Int64  // bytes of file content
	Rate atomic.Int64  // bytes a second for each answer; 0 is no limit
	Line *rate.Limiter // the server's link: limits the bytes a second of all answers together; nil is no limit

	requests atomic.Int64 // for /etags/…

	together atomic.Pointer[barrier]

	half    sync.Once
	Halfway chan struct{} // closed when half of a /chunked/… file has been sent
}

// StartFileServer starts a server with a file of size bytes. The content of the file depends only
// on the size.
func StartFileServer(t testing.TB, n Network, size int) *FileServer {
	t.Helper()
	s := &FileServer{Data: make([]byte, size), Halfway: make(chan struct{})}
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(s.Data)
	l, err := net.Listen("tcp", n.Host(210)+":8080")
	Must(t, err)
	s.Addr = l.Addr().String()
	server := &http.Server{
		Handler: s, ReadHeaderTimeout: 10 * time.Second,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
	}
	go server.Serve(l) //nolint:errcheck // it is closed
	t.Cleanup(func() { server.Close() })
	return s
}

// connKey is the context key for the connection of a request.
type connKey struct{}

// URL returns the URL of a path on the server. ServeHTTP tells what the paths mean.
func (s *FileServer) URL(path string) string { return "http://" + s.Addr + path }

// ServeHTTP answers by the first part of the path:
//
//	/etag/     with an ETag and ranges
//	/etags/    with ranges, and one of two ETags in turn, as two machines behind one name have
//	/date/     with Last-Modified and ranges
//	/whole/    with an ETag, but ignores ranges
//	/chunked/  with an ETag, but neither length nor ranges
//	/plain/    with no validator, so that versions cannot be told apart
//	/secret/   like /etag/, only for requests with the header "X-Token: secret"
//	/missing/  with 404
func (s *FileServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if b := s.together.Load(); b != nil && r.Method == http.MethodHead {
		b.await(r.Context())
	}
	cw := &countedWriter{ResponseWriter: w, s: s}
	kind, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	modified := time.Time{}
	switch kind {
	case "missing":
		http.NotFound(w, r)
		return
	case "secret":
		if r.Header.Get("X-Token") != "secret" {
			http.Error(w, "no", http.StatusForbidden)
			return
		}
		w.Header().Set("ETag", `"s"`)
	case "etag":
		w.Header().Set("ETag", `"e"`)
	case "etags":
		w.Header().Set("ETag", fmt.Sprintf(`"%d"`, s.requests.Add(1)%2))
	case "date":
		modified = time.Unix(1e9, 0)
	case "whole":
		w.Header().Set("ETag", `"w"`)
		if v := r.Header.Get("Range"); v != "" && !strings.HasPrefix(v, "bytes=0-") {
			cw.far = r.Context()
		}
		r.Header.Del("Range")
		// A second seed may request the file too, notice that ranges are ignored and hang up. What
		// is in the connection's buffer then counts as sent, although nobody reads it. By default
		// that can be megabytes, so the buffer is made small. This slows the connection down, so
		// no other request may use it.
		w.Header().Set("Connection", "close")
		_ = r.Context().Value(connKey{}).(*net.TCPConn).SetWriteBuffer(16 << 10)
	case "chunked":
		w.Header().Set("ETag", `"c"`)
		w.(http.Flusher).Flush()
		if r.Method == http.MethodGet {
			cw.chunks()
		}
		return
	}
	http.ServeContent(cw, r, "", modified, bytes.NewReader(s.Data))
}

// StartTogether holds up the next n HEAD requests until all have come. So n downloads run at the
// same time, however long their programs take to start.
func (s *FileServer) StartTogether(n int) {
	b := &barrier{open: make(chan struct{})}
	b.missing.Store(int64(n))
	s.together.Store(b)
}

// barrier opens when a number of requests have come.
type barrier struct {
	missing atomic.Int64
	open    chan struct{}
}

func (b *barrier) await(ctx context.Context) {
	if b.missing.Add(-1) == 0 {
		close(b.open)
	}
	select {
	case <-b.open:
	case <-ctx.Done():
	}
}

// countedWriter sends an answer no faster than Rate and Line of the FileServer allow, and adds its
// bytes to Sent.
type countedWriter struct {
	http.ResponseWriter
	s *FileServer
	// far, if set, is the context of a request whose body follows the header by a round trip to a far
	// server. On loopback, any number of bytes may pass before a busy client has hung up.
	far context.Context
}

func (w *countedWriter) Write(p []byte) (int, error) {
	if ctx := w.far; ctx != nil {
		w.far = nil
		_ = http.NewResponseController(w.ResponseWriter).Flush()
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
	if rate := w.s.Rate.Load(); rate > 0 {
		time.Sleep(time.Duration(len(p)) * time.Second / time.Duration(rate))
	}
	if w.s.Line != nil {
		_ = w.s.Line.WaitN(context.Background(), len(p)) // never fails: the burst is larger than a Write
	}
	w.s.Sent.Add(int64(len(p))) // first, because a client that has p may read Sent at once
	n, err := w.ResponseWriter.Write(p)
	w.s.Sent.Add(int64(n - len(p)))
	return n, err
}

// chunks writes the file in small parts, like a server that generates the file while it sends it.
func (w *countedWriter) chunks() {
	sent := 0
	for part := range slices.Chunk(w.s.Data, 64<<10) {
		if sent += len(part); sent > len(w.s.Data)/2 {
			w.s.half.Do(func() { close(w.s.Halfway) })
		}
		if _, err := w.Write(part); err != nil {
			return // the client hung up
		}
		w.ResponseWriter.(http.Flusher).Flush()
	}
}

// Copies runs f and returns how many copies of the file the server sent in that time.
func (s *FileServer) Copies(f func()) float64 {
	before := s.Sent.Load()
	f()
	return float64(s.Sent.Load()-before) / float64(len(s.Data))
}

// GetCommand returns a `meshd get` command, not yet started, that downloads through this node.
func (n *Node) GetCommand(ctx context.Context, t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	args = append([]string{"get", "--admin-addr", n.Admin(), "--mirror-addr", n.Mirror(), "--data-dir", n.Dir}, args...)
	return exec.CommandContext(ctx, Meshd(t), args...)
}

// GetFile downloads a path of the server with `meshd get` and checks the content. It also returns
// an error if `meshd get` read from the server itself and not through the node.
func (n *Node) GetFile(t testing.TB, s *FileServer, path string, args ...string) error {
	out := filepath.Join(n.Dir, "got"+strings.ReplaceAll(path, "/", "-"))
	defer os.Remove(out)
	ctx, cancel := context.WithTimeout(context.Background(), ClientTimeout)
	defer cancel()
	text, err := n.GetCommand(ctx, t, append(args, "-o", out, s.URL(path))...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: get %s: %w\n%s", n.Name, path, err, text)
	}
	if bytes.Contains(text, []byte("server")) {
		return fmt.Errorf("%s: get %s: not through the node: %s", n.Name, path, text)
	}
	got, err := os.ReadFile(out)
	if err == nil && !bytes.Equal(got, s.Data) {
		err = fmt.Errorf("%s: get %s: wrong content, %d bytes", n.Name, path, len(got))
	}
	return err
}

// NewFilesMesh starts a server with a file of size bytes, and a mesh whose nodes are allowed to
// read from that server.
func NewFilesMesh(t testing.TB, size int, specs ...NodeSpec) (*Mesh, *FileServer) {
	t.Helper()
	net := NewNetwork(t)
	s := StartFileServer(t, net, size)
	m := &Mesh{Net: net, Origin: "http://" + net.Host(200) + ":5000", Dir: t.TempDir()}
	m.Flags = []string{"--files-allow", s.Addr, "--gateway-allow", s.Addr}
	m.Start(t, specs...)
	return m, s
}
