package systemd

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/felixge/httpsnoop"
	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/internal/sockets"
)

const (
	// requestPrefix begins the name of a connection. Its note is the request's path and query, and
	// is emptied before the first byte of the response is sent.
	requestPrefix = "request-"
	// maxRequests is how many connections a process stores. FileDescriptorStoreMax in the unit also
	// leaves room for inherited ones.
	maxRequests = 256
	// maxSilence is how long an inherited connection stays open if its client does not close it.
	// It has to exceed the client's timeout, which users often raise to minutes.
	maxSilence = 30 * time.Minute
)

// Keep says for how long the connection of a request is stored.
type Keep int

const (
	// Never is for requests that cannot be repeated, or whose clients repeat them anyway.
	Never Keep = iota
	// UntilResponse is for clients that resume a body that is cut off, but give up if they get no
	// response. The next process redirects them to the same URL.
	UntilResponse
	// UntilEnd is for clients that resume a body only after a timeout. If the response has begun,
	// the next process keeps the connection open and sends nothing. Otherwise it redirects.
	UntilEnd
)

// Requests leaves unfinished requests to the next process. It is safe for concurrent use.
type Requests struct {
	store *Store
	keep  func(*http.Request) Keep
	slots *semaphore.Weighted // one for each stored connection

	redirecting, abandoned atomic.Bool
}

// NewRequests takes over the requests of the previous process. keep classifies new requests.
// Without a store it returns nil, whose Handler changes nothing.
func NewRequests(s *Store, keep func(*http.Request) Keep) *Requests {
	if s == nil {
		return nil
	}
	q := &Requests{store: s, keep: keep, slots: semaphore.NewWeighted(maxRequests)}
	for name, f := range s.take(requestPrefix) {
		go q.finishInherited(name, f)
	}
	return q
}

// finishInherited makes a client of the previous process send its request again.
func (q *Requests) finishInherited(name string, f *os.File) {
	defer q.store.remove(name)
	conn, err := net.FileConn(f)
	_ = f.Close()
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(maxSilence))
	target, err := os.ReadFile(q.store.path(name))
	switch {
	case err != nil:
	case len(target) == 0:
		_, _ = io.Copy(io.Discard, conn)
	default:
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 307 Temporary Redirect\r\nLocation: %s\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", target)
	}
}

// RedirectNew sends further requests on open connections to the listen queue. Call it when this
// process accepts no more connections.
func (q *Requests) RedirectNew() { q.redirecting.Store(true) }

// Abandon leaves the stored connections to the next process, also when their handlers end.
func (q *Requests) Abandon() { q.abandoned.Store(true) }

// Handler stores the connections of the requests to next. Its server needs a [sockets.ConnLimit].
func (q *Requests) Handler(next http.Handler) http.Handler {
	if q == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch keep := q.keep(r); {
		case keep == Never:
			next.ServeHTTP(w, r)
		case q.redirecting.Load():
			w.Header().Set("Location", r.URL.RequestURI())
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusTemporaryRedirect)
		default:
			q.serveStored(w, r, keep, next)
		}
	})
}

// serveStored serves a request, with its connection in the store if that is possible.
func (q *Requests) serveStored(w http.ResponseWriter, r *http.Request, keep Keep, next http.Handler) {
	conn := sockets.ConnOf(r)
	name, stored := q.put(conn, r.URL.RequestURI())
	if !stored {
		next.ServeHTTP(w, r)
		return
	}
	release := sync.OnceFunc(func() {
		if q.abandoned.Load() {
			_ = conn.Close() // only the next process may write to it now
			return
		}
		// A crash between here and the first byte fails the request, so we do not wait for systemd.
		q.store.removeNote(name)
		go func() {
			q.store.remove(name)
			q.slots.Release(1)
		}()
	})
	defer release()
	next.ServeHTTP(beforeSending(w, func() {
		if keep == UntilResponse || q.abandoned.Load() {
			release()
			return
		}
		if err := q.store.writeNote(name, ""); err != nil {
			release()
		}
	}), r)
}

// put takes a slot and stores a connection under a new name.
func (q *Requests) put(conn net.Conn, target string) (name string, stored bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || q.store.stalled.Load() {
		return "", false
	}
	hasSlot := q.slots.TryAcquire(1)
	if !hasSlot {
		return "", false
	}
	name = requestPrefix + rand.Text()
	err := q.store.put(name, target, tcp)
	if err != nil {
		q.slots.Release(1)
		q.store.stalled.Store(true)
		go q.store.remove(name) // ends the stall when systemd reads again
	}
	return name, err == nil
}

// beforeSending returns a writer that calls f once, before any of the response can reach the client.
// WriteHeader alone sends nothing.
func beforeSending(w http.ResponseWriter, f func()) http.ResponseWriter {
	f = sync.OnceFunc(f)
	return httpsnoop.Wrap(w, httpsnoop.Hooks{
		Write: func(next httpsnoop.WriteFunc) httpsnoop.WriteFunc {
			return func(b []byte) (int, error) {
				f()
				return next(b)
			}
		},
		ReadFrom: func(next httpsnoop.ReadFromFunc) httpsnoop.ReadFromFunc {
			return func(from io.Reader) (int64, error) {
				f()
				return next(from)
			}
		},
		Flush: func(next httpsnoop.FlushFunc) httpsnoop.FlushFunc {
			return func() {
				f()
				next()
			}
		},
	})
}
