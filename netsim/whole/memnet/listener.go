package memnet

import (
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/internal/sockets"
)

// listener is an open port.
type listener struct {
	host      *Host
	addr      netip.AddrPort
	accepting waiter
	queue     []*conn
	closed    bool
}

// Listen opens a port at IP:PORT or :PORT. It accepts connections to any address of the host.
func (h *Host) Listen(addr string) (sockets.Socket, error) {
	if strings.HasPrefix(addr, ":") {
		addr = "0.0.0.0" + addr
	}
	parsed, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, opError("listen", err)
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.listeners[parsed.Port()] != nil {
		return nil, opError("listen", syscall.EADDRINUSE)
	}
	l := &listener{host: h, addr: parsed}
	l.accepting.L = &h.network.mu
	h.listeners[parsed.Port()] = l
	return l, nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

// SetDeadline implements sockets.Socket.
func (l *listener) SetDeadline(t time.Time) error { return l.accepting.setDeadline(t) }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.host.network.mu.Lock()
	defer l.host.network.mu.Unlock()
	for {
		switch {
		case l.closed:
			return nil, opError("accept", net.ErrClosed)
		case l.accepting.hasExpired():
			return nil, opError("accept", os.ErrDeadlineExceeded)
		case len(l.queue) > 0:
			c := l.queue[0]
			l.queue = l.queue[1:]
			return c, nil
		}
		l.accepting.wait()
	}
}

// offer queues the server's end of a new connection.
func (l *listener) offer(c *conn) {
	if l.closed {
		c.close()
		return
	}
	l.queue = append(l.queue, c)
	l.accepting.Broadcast()
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.host.network.mu.Lock()
	defer l.host.network.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	if l.closed {
		return
	}
	l.closed = true
	delete(l.host.listeners, l.addr.Port())
	for _, c := range l.queue {
		c.close()
	}
	l.queue = nil
	l.accepting.Broadcast()
}
