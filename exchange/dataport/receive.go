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
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/tcpstate"
)

// TLS reads about one record with each system call, and the kernel wakes the reader for nearly
// every packet. Both cost more than decrypting the bytes. So a receiver reads all that has arrived,
// and tells the kernel to wake it only when the bytes that its caller asks for are there.

const (
	// maxWait is how long a read waits for all the bytes that it asks for. It then takes what has
	// arrived, so that a very slow peer is still seen to make progress.
	maxWait = swarm.ProgressInterval / 2
	// bulkTime is for how long a body may wait for whole chunks. It ends well before the first
	// report of progress, so a slow peer gets credit for what it has sent.
	bulkTime = swarm.ProgressInterval / 2
	// slowPortion is how many bytes a read waits for at most after bulkTime. It is the smallest block.
	slowPortion = swarm.MinPieceSize / wire.BlocksPerPiece
)

// expectation is what the current read of a body waits for. The zero value waits for any byte.
type expectation struct {
	bytes     int // of the body
	until     time.Time
	encrypted bool
}

// wakeAt returns how many bytes the socket should wait for, and until when. A zero time sets no
// limit. The result never exceeds the number of bytes that the peer must send to fill the read.
func (e expectation) wakeAt(now time.Time, current record) (bytes int, until time.Time) {
	least, all := 1, e.bytes
	if e.encrypted {
		least = current.missing() // TLS returns nothing of an incomplete record
		all = encryptedSize(e.bytes) - current.got
	}
	if all <= least || !now.Before(e.until) {
		return least, time.Time{}
	}
	return all, e.until
}

// receiver is a TCP connection, below TLS, on which this node asks for pieces. It holds a buffer
// only while there are unread bytes. One goroutine reads at a time, and only the receiver itself
// sets read deadlines.
type receiver struct {
	net.Conn
	raw      syscall.RawConn
	buffered atomic.Int64 // len(unread)

	mu       sync.Mutex // guards expected
	expected expectation

	// Used only by Read.
	buf      *chunk
	unread   []byte    // in buf
	record   record    // that TLS is reading; meaningless in plaintext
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
	r.record.advance(p[:n])
	return n, err
}

// readOnce is Read, except that it fails when maxWait ends.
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
	wake, deadline := r.expected.wakeAt(time.Now(), r.record)
	r.mu.Unlock()
	if wake != r.wake {
		r.wake = wake
		tcpstate.SetWakeSize(r.Conn, wake)
	}
	if !deadline.Equal(r.deadline) {
		r.deadline = deadline
		_ = r.SetReadDeadline(deadline)
	}
}

// fill waits until the socket has bytes, and only then takes a buffer and reads as many as fit.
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

// body is the body of a response that comes through a receiver. A read that finds no bytes waits
// until it can be filled, for at most maxWait. The end of the body or connection wakes it at once.
type body struct {
	io.ReadCloser
	from      *receiver
	encrypted bool
	left      int64 // bytes; negative if the length is unknown
	bulkEnd   time.Time
	maxWait   time.Duration
}

func newBody(resp *http.Response, conn net.Conn) io.ReadCloser {
	_, r := unwrap(conn)
	if r == nil {
		return resp.Body
	}
	_, encrypted := conn.(*tls.Conn)
	return &body{
		ReadCloser: resp.Body, from: r, encrypted: encrypted, left: resp.ContentLength,
		bulkEnd: time.Now().Add(bulkTime), maxWait: maxWait,
	}
}

func (b *body) Read(p []byte) (int, error) {
	// Reading the last byte frees the connection for the next response, so that read must not leave
	// an expectation on it.
	if b.left > 1 {
		b.from.expect(b.expectation(len(p)))
		defer b.from.expect(expectation{})
		p = p[:min(int64(len(p)), b.left-1)]
	}
	n, err := b.ReadCloser.Read(p)
	b.left -= int64(n)
	return n, err
}

// expectation returns what a read of n bytes waits for.
func (b *body) expectation(n int) expectation {
	now := time.Now()
	most := int64(slowPortion)
	if now.Before(b.bulkEnd) {
		most = chunkSize
	}
	return expectation{bytes: int(min(int64(n), b.left, most)), until: now.Add(b.maxWait), encrypted: b.encrypted}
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
