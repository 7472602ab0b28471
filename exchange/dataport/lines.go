package dataport

import (
	"bufio"
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

// A line is a connection on which requests are sent without waiting for the responses to earlier
// ones (pipelining, RFC 9112, section 9.3.2). So it stays busy however far away the peer is. The
// peer answers such requests in order. The client of net/http cannot send them.

// lineKey names a line: the peer, the caller's number for it, and whether it is without TLS.
type lineKey struct {
	peer   peer.ID
	number int
	plain  bool
}

// lines is the set of open lines.
type lines struct {
	mu   sync.Mutex // guards open, and the fields users and idle of each line
	open map[lineKey]*line
}

type line struct {
	all    *lines
	key    lineKey
	users  int         // requests that wait for it or use it
	idle   *time.Timer // closes it; nil while it has users
	ended  context.Context
	cancel context.CancelFunc

	sending chan struct{} // holds a value while a request is sent; guards conn and last
	conn    net.Conn      // nil until the first request has connected
	last    chan struct{} // closed when the answer to the last request has been read

	// Used by the request whose answer comes next.
	limit  io.LimitedReader
	reader *bufio.Reader
}

// roundTrip sends a request on a line, and returns the answer when those before it have been read.
// If the line ends before that, it sends the request again on a new one.
func (ls *lines) roundTrip(req *http.Request, key lineKey, dial func(context.Context, peer.ID) (net.Conn, error)) (*http.Response, error) {
	for {
		l := ls.join(key)
		resp, first, err := l.roundTrip(req, dial)
		if err == nil {
			return resp, nil
		}
		l.leave()
		if cause := context.Cause(req.Context()); cause != nil {
			return nil, cause
		}
		if first {
			return nil, err
		}
	}
}

// join returns the line with a key, which may be new. The caller has to leave it.
func (ls *lines) join(key lineKey) *line {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.open[key]
	if l == nil {
		l = &line{all: ls, key: key, sending: make(chan struct{}, 1)}
		l.ended, l.cancel = context.WithCancel(context.Background())
		if ls.open == nil {
			ls.open = make(map[lineKey]*line)
		}
		ls.open[key] = l
	}
	if l.users++; l.idle != nil {
		l.idle.Stop()
		l.idle = nil
	}
	return l
}

// closeIdle closes the lines that carry no request.
func (ls *lines) closeIdle() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.open {
		if l.users == 0 {
			l.closeLocked()
		}
	}
}

func (l *line) leave() {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	if l.users--; l.users == 0 && l.ended.Err() == nil {
		l.idle = time.AfterFunc(idleTimeout, l.close)
	}
}

func (l *line) close() {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	l.closeLocked()
}

func (l *line) closeLocked() {
	if l.all.open[l.key] == l {
		delete(l.all.open, l.key)
	}
	if l.idle != nil {
		l.idle.Stop()
	}
	l.cancel()
}

// roundTrip sends a request and reads the header of its response. first is true if this request has
// dialed the line's connection. A failure is then not caused by an earlier request, and is not
// retried.
func (l *line) roundTrip(req *http.Request, dial func(context.Context, peer.ID) (net.Conn, error)) (resp *http.Response, first bool, err error) {
	ctx := req.Context()
	select {
	case l.sending <- struct{}{}:
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	if l.ended.Err() != nil {
		<-l.sending
		return nil, false, errClosed
	}
	before, done := l.last, make(chan struct{})
	first, l.last = before == nil, done
	if err = l.send(req, dial); err != nil {
		l.closeAfter(before)
	}
	conn := l.conn
	<-l.sending
	if err != nil {
		select { // wait, because a retry before the line is closed would get the same line
		case <-l.ended.Done():
		case <-ctx.Done():
		}
		return nil, first, err
	}
	if !first {
		select {
		case <-before:
		case <-l.ended.Done():
			return nil, false, errClosed
		case <-ctx.Done():
			l.closeAfter(before) // nobody would read the answer
			return nil, false, ctx.Err()
		}
	}
	if resp, err = l.receive(req, done); err == nil {
		resp.Body = newBody(resp, conn)
	}
	return resp, first, err
}

// send sends a request, and connects before that if it is the first.
func (l *line) send(req *http.Request, dial func(context.Context, peer.ID) (net.Conn, error)) error {
	if l.conn == nil {
		conn, err := dial(req.Context(), l.key.peer)
		if err != nil {
			return err
		}
		growReceiveBuffer(conn)
		context.AfterFunc(l.ended, func() { _ = conn.Close() })
		l.conn, l.limit.R, l.reader = conn, conn, bufio.NewReaderSize(&l.limit, readBufferSize)
	} else if trace := httptrace.ContextClientTrace(req.Context()); trace != nil && trace.GotConn != nil {
		trace.GotConn(httptrace.GotConnInfo{Conn: l.conn, Reused: true})
	}
	defer context.AfterFunc(req.Context(), func() { _ = l.conn.SetWriteDeadline(time.Now()) })()
	return req.Write(l.conn)
}

// firstBuffer is how many bytes the receive buffer of a new line holds.
const firstBuffer = 1 << 20

// growReceiveBuffer makes room for firstBuffer bytes. Linux begins with a window of 64 KiB and
// widens it late, so the sender has to wait. A large wake size grows the buffer at once.
// SO_RCVBUF would do that too, but the buffer could then grow no further.
func growReceiveBuffer(conn net.Conn) {
	bare, _ := unwrap(conn)
	tcpstate.SetWakeSize(bare, firstBuffer)
	tcpstate.SetWakeSize(bare, 1)
}

// closeAfter closes the line once the channel answer is closed, which means that a response has
// been read. If answer is nil, it closes the line at once.
func (l *line) closeAfter(answer <-chan struct{}) {
	if answer == nil {
		l.close()
		return
	}
	go func() {
		select {
		case <-answer:
			l.close()
		case <-l.ended.Done():
		}
	}()
}

// receive reads the head of the next answer. Its body closes done when it has been read.
func (l *line) receive(req *http.Request, done chan struct{}) (*http.Response, error) {
	stop := context.AfterFunc(req.Context(), l.close)
	l.limit.N = maxHeaderBytes + readBufferSize
	resp, err := http.ReadResponse(l.reader, req)
	if err != nil {
		stop()
		l.close()
		return nil, err
	}
	l.limit.N = math.MaxInt64
	b := &lineBody{Reader: resp.Body, ctx: req.Context()}
	b.finish = func(whole bool) {
		if stop() && whole && !resp.Close {
			close(done)
		} else {
			l.close()
		}
		l.leave()
	}
	if resp.Body == http.NoBody {
		b.end(true)
	}
	resp.Body = b
	return resp, nil
}

// lineBody is the body of a response on a line. The next response may be read once this body has
// been read to its end. Closing the body early closes the line.
type lineBody struct {
	io.Reader
	ctx    context.Context
	once   sync.Once
	finish func(whole bool)
}

func (b *lineBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err != nil {
		b.end(err == io.EOF)
	}
	if cause := context.Cause(b.ctx); err != nil && err != io.EOF && cause != nil {
		err = cause
	}
	return n, err
}

func (b *lineBody) Close() error {
	b.end(false)
	return nil
}

func (b *lineBody) end(whole bool) { b.once.Do(func() { b.finish(whole) }) }
