package readorder

import (
	"context"
	"crypto/tls"
	"net"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

// Socket is the connection on which a response comes. The zero value has none.
type Socket struct{ conn atomic.Pointer[net.Conn] }

// Watch returns a context for the HTTP request, by which s learns the connection.
func (s *Socket) Watch(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		c := got.Conn
		for secure, ok := c.(*tls.Conn); ok; secure, ok = c.(*tls.Conn) {
			c = secure.NetConn()
		}
		s.conn.Store(&c)
	}})
}

// SetWakeSize is tcpstate.SetWakeSize for the connection, if there is one.
func (s *Socket) SetWakeSize(bytes int) {
	if c := s.conn.Load(); c != nil {
		tcpstate.SetWakeSize(*c, bytes)
	}
}

// state returns the state of the socket, or the zero value if the kernel does not report it.
// Waiting then looks more costly than it is.
func (s *Socket) state() (state tcpstate.State) {
	if c := s.conn.Load(); c != nil {
		state, _ = tcpstate.Of(*c)
	}
	return state
}
