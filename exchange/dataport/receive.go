package dataport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// TLS reads about one record with each system call, and the kernel wakes the reader for nearly
// every packet. Both cost more than decrypting the bytes. So a receiver reads all that has arrived,
// and tells the kernel how many bytes are worth waking it for.

const (
	// bulkTime is for how long a body may wait for whole chunks. It ends well before the first
	// report of progress, so a slow peer gets credit for all that it has sent.
	bulkTime = swarm.ProgressInterval / 2
	// wakeSize is how many bytes a slower body waits for, until only restSize bytes are left.
	wakeSize = 16 << 10
	restSize = 128 << 10
	// maxRecord is more than the length of a TLS record, and than readBufferSize.
	maxRecord = 17 << 10
)

// Portion says how much of a body has to arrive before a waiting reader wakes up. The end of the
// body or of the connection always wakes the reader at once.
type Portion int

const (
	// AnyBytes is the default. It suits a piece that the peer itself is waiting for.
	AnyBytes Portion = iota
	// SmallPortions suit a piece whose blocks are passed on as they come.
	SmallPortions
	// LargePortions suit a piece that is of use only as a whole. They become small after bulkTime.
	LargePortions
)

// expectation is what a receiver knows about the body that is being read.
type expectation struct {
	portion Portion
	bulkEnd time.Time // of LargePortions
	left    int64     // bytes, of which TLS may already hold an incomplete record
}

// wakeAt returns how many bytes a read should wait for, and until when. A zero time sets no limit.
func (e expectation) wakeAt(now time.Time) (bytes int, until time.Time) {
	switch {
	case e.portion == LargePortions && e.left > maxRecord && now.Before(e.bulkEnd):
		return int(min(e.left-maxRecord, chunkSize)), e.bulkEnd
	case e.portion != AnyBytes && e.left > restSize:
		return wakeSize, time.Time{}
	}
	return 1, time.Time{}
}

// receiver is a TCP connection, below TLS, on which this node asks for pieces. It has a buffer only
// while that holds bytes. One goroutine reads at a time, and nobody else sets a read deadline.
type receiver struct {
	net.Conn
	raw      syscall.RawConn
	buffered atomic.Int64 // len(unread)

	mu       sync.Mutex // guards expected
	expected expectation

	// Used only by Read.
	buf      *chunk
	unread   []byte    // in buf
	wake     int       // as set on the socket
	deadline time.Time // as set on the socket
}

// newReceiver returns a receiver for c, or c itself if it is not a TCP connection.
func newReceiver(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	return &receiver{Conn: c, raw: raw, wake: 1}
}

// unwrap returns the bare connection below TLS, and its receiver if it has one.
func unwrap(c net.Conn) (net.Conn, *receiver) {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	if r, ok := c.(*receiver); ok {
		return r.Conn, r
	}
	return c, nil
}

func (r *receiver) Read(p []byte) (n int, err error) {
	for {
		n, err = r.readOnce(p)
		if r.deadline.IsZero() || !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	// Counting here ends the expectation with its body, before the next response is read.
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expected.left -= int64(n)
	return n, err
}

// readOnce is Read, except that it fails when bulkTime ends.
func (r *receiver) readOnce(p []byte) (int, error) {
	if len(r.unread) == 0 {
		r.prepareWait()
		if len(p) >= chunkSize/2 { // plaintext: the buffer would only add a copy
			return r.Conn.Read(p)
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	r.buffered.Store(int64(len(r.unread)))
	if len(r.unread) == 0 {
		r.release()
	}
	return n, nil
}

// prepareWait tells the socket when to wake the next read.
func (r *receiver) prepareWait() {
	r.mu.Lock()
	wake, deadline := r.expected.wakeAt(time.Now())
	r.mu.Unlock()
	if wake != r.wake {
		r.wake = wake
		setWakeSize(r.Conn, wake)
	}
	if !deadline.Equal(r.deadline) {
		r.deadline = deadline
		_ = r.SetReadDeadline(deadline)
	}
}

// fill waits for bytes without a buffer, and then reads as many as a buffer holds.
func (r *receiver) fill() error {
	var n int
	var failed error
	err := r.raw.Read(func(fd uintptr) (done bool) {
		r.buf = chunks.Get().(*chunk)
		for failed = syscall.EINTR; failed == syscall.EINTR; {
			n, failed = syscall.Read(int(fd), r.buf[:])
		}
		if n <= 0 {
			r.release()
		}
		return failed != syscall.EAGAIN
	})
	switch {
	case err != nil:
		return err
	case failed != nil:
		return &net.OpError{Op: "read", Net: "tcp", Source: r.LocalAddr(), Addr: r.RemoteAddr(), Err: failed}
	case n == 0:
		return io.EOF
	}
	r.unread = r.buf[:n]
	return nil
}

func (r *receiver) release() {
	chunks.Put(r.buf)
	r.buf, r.unread = nil, nil
}

func (r *receiver) expect(e expectation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expected = e
}

// body is the body of a response that comes through a receiver.
type body struct {
	io.ReadCloser
	from *receiver
	expectation
}

func newBody(resp *http.Response, conn net.Conn) io.ReadCloser {
	_, r := unwrap(conn)
	if r == nil {
		return resp.Body
	}
	return &body{ReadCloser: resp.Body, from: r, expectation: expectation{left: resp.ContentLength}}
}

func (b *body) Read(p []byte) (int, error) {
	if b.left > 0 { // else the connection may belong to the next response
		b.from.expect(b.expectation)
	}
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	return n, err
}

// WaitFor sets the portions in which the body of a response from Get is read.
func WaitFor(responseBody io.Reader, p Portion) {
	if b, ok := responseBody.(*body); ok {
		b.portion = p
		b.bulkEnd = time.Now().Add(bulkTime)
	}
}

// Buffered returns how many bytes of the body of a response from Get can be read without waiting.
// It leaves out a margin for the overhead of TLS, and for a last record that may be incomplete.
func Buffered(responseBody io.Reader) int64 {
	b, ok := responseBody.(*body)
	if !ok {
		return 0
	}
	n := b.from.buffered.Load()
	return max(0, min(n-n/32-maxRecord, b.left))
}
