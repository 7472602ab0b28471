package sockets

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// lentListener is the listener that Lend returns. Closing it ends Accept, but leaves the socket
// open for the next server.
type lentListener struct {
	Socket
	closed    chan struct{}
	closeOnce func()
}

// Lend returns a listener on s that can be closed without closing s. The listener of an earlier
// Lend must be closed, and its last Accept must have returned.
func Lend(s Socket) (net.Listener, error) {
	l := &lentListener{Socket: s, closed: make(chan struct{})}
	l.closeOnce = sync.OnceFunc(func() { close(l.closed) })
	return l, s.SetDeadline(time.Time{})
}

// Accept implements net.Listener.
func (l *lentListener) Accept() (net.Conn, error) {
	select {
	case <-l.closed:
		return nil, net.ErrClosed
	default:
	}
	c, err := l.Socket.Accept()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close implements net.Listener.
func (l *lentListener) Close() error {
	l.closeOnce()
	if err := l.SetDeadline(time.Unix(1, 0)); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}
