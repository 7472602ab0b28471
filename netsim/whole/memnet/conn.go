package memnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	pool "github.com/libp2p/go-buffer-pool"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

// conn is one end of a connection.
type conn struct {
	network *Network
	host    *Host
	addr    *net.TCPAddr
	peer    *conn
	path    Path       // to the peer
	usage   *portUsage // that counts it; nil if the host has turned it away

	reading, writing waiter

	sender
	received [][]byte      // segments that wait for Read
	offset   int           // of the first unread byte in received[0]
	heardAt  time.Duration // when the last segment or acknowledgement came

	closed     bool // by this end
	peerClosed bool // the end of the peer's stream has arrived
	wasReset   bool
}

func newConn(h *Host, addr netip.AddrPort, path Path) *conn {
	c := &conn{network: h.network, host: h, addr: net.TCPAddrFromAddrPort(addr), path: path, heardAt: h.network.now()}
	c.window = initialWindow
	c.reading.L = &h.network.mu
	c.writing.L = &h.network.mu
	h.conns[c] = struct{}{}
	return c
}

// countAt counts the connection among those of its host with a port number.
func (c *conn) countAt(port uint16) {
	c.usage = c.host.usageOf(port)
	c.usage.add()
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (n int, err error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if err := c.awaitSegment(); err != nil {
		return 0, err
	}
	for n < len(p) && len(c.received) > 0 {
		copied := copy(p[n:], c.received[0][c.offset:])
		n += copied
		c.offset += copied
		if c.offset == len(c.received[0]) {
			pool.Put(popFirst(&c.received))
			c.offset = 0
		}
	}
	c.peer.unread -= n
	c.peer.send()
	return n, nil
}

func (c *conn) awaitSegment() error {
	for {
		switch {
		case c.closed:
			return opError("read", net.ErrClosed)
		case c.reading.hasExpired():
			return opError("read", os.ErrDeadlineExceeded)
		case len(c.received) > 0:
			return nil
		case c.peerClosed:
			return io.EOF
		case c.wasReset:
			return opError("read", syscall.ECONNRESET)
		}
		c.reading.wait()
	}
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (n int, err error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for n < len(p) {
		if err := c.awaitRoom(); err != nil {
			return n, opError("write", err)
		}
		segment := pool.Get(min(len(p)-n, segmentSize))
		n += copy(segment, p[n:])
		c.enqueue(segment)
	}
	return n, nil
}

func (c *conn) awaitRoom() error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case c.wasReset:
			return syscall.EPIPE
		case c.writing.hasExpired():
			return os.ErrDeadlineExceeded
		case c.unsent < sendBuffer:
			return nil
		}
		c.writing.wait()
	}
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	if c.closed {
		return
	}
	if len(c.received) > 0 { // the peer may be waiting for room, and would never send again
		c.resetPeer()
	}
	c.closed = true
	c.received = nil
	delete(c.host.conns, c)
	if c.usage != nil {
		c.usage.open--
	}
	c.enqueue(nil)
	c.reading.Broadcast()
	c.writing.Broadcast()
}

// TCPState implements tcpstate.Reporter.
func (c *conn) TCPState() (tcpstate.State, bool) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	state := tcpstate.State{Waiting: c.dropping, Silence: c.network.now() - c.heardAt, RTT: c.path.RTT, LeastRTT: c.path.RTT}
	for _, segment := range c.received {
		state.Unread += int64(len(segment))
	}
	state.Unread -= int64(c.offset)
	return state, !c.closed
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error { return c.reading.setDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error { return c.writing.setDeadline(t) }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// popFirst removes the first segment from a queue, and returns it.
func popFirst(queue *[][]byte) []byte {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return first
}
