package sockets

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// ConnLimit limits how many connections clients have to a port. Open proxy tunnels count too. At
// the limit a new connection replaces an idle one; if no connection is idle, the new one is
// closed. A connection on which half a request header has arrived counts as idle, so a client
// cannot block the port with open connections or unfinished requests.
//
// Its methods may be called concurrently.
type ConnLimit struct {
	max int

	mu     sync.Mutex
	active map[net.Conn]bool // connections on which a request is being answered
	idle   map[net.Conn]bool // connections before the first request, or between two
}

// NewConnLimit returns a limit of max connections.
func NewConnLimit(max int) *ConnLimit {
	return &ConnLimit{max: max, active: make(map[net.Conn]bool), idle: make(map[net.Conn]bool)}
}

type connKey struct{}

// ConnOf returns the connection of a request, nil unless its server has a ConnLimit.
func ConnOf(r *http.Request) net.Conn {
	c, _ := r.Context().Value(connKey{}).(net.Conn)
	return c
}

// Apply puts the connections of a server under the limit. It wraps the server's handler, which has
// to be set already.
func (l *ConnLimit) Apply(s *http.Server) {
	s.ConnState = func(c net.Conn, state http.ConnState) {
		// net/http reports StateActive at the first byte of a request. The handler below reports it
		// when the header is complete.
		if state != http.StateActive {
			l.SetState(c, state)
		}
	}
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := ConnOf(r); c != nil {
			l.SetState(c, http.StateActive)
		}
		next.ServeHTTP(w, r)
	})
}

// SetState records the state of a connection. It has the signature of http.Server.ConnState.
func (l *ConnLimit) SetState(c net.Conn, state http.ConnState) {
	if excess := l.update(c, state); excess != nil {
		if t, ok := excess.(*tls.Conn); ok {
			excess = t.NetConn() // closing the TLS connection sends an alert, which may block
		}
		excess.Close() //nolint:errcheck // it is gone either way
	}
}

// update records the new state of a connection. If c is new and exceeds the limit, it returns the
// connection to close: an idle one, or else c.
func (l *ConnLimit) update(c net.Conn, state http.ConnState) (excess net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.active, c)
	delete(l.idle, c)
	switch state {
	case http.StateNew, http.StateIdle:
		l.idle[c] = true
	case http.StateActive:
		l.active[c] = true
	}
	if state != http.StateNew || len(l.active)+len(l.idle) <= l.max {
		return nil
	}
	for excess = range l.idle {
		if excess != c {
			break
		}
	}
	delete(l.idle, excess)
	return excess
}

// Len returns how many connections are open.
func (l *ConnLimit) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.active) + len(l.idle)
}

// AllIdle reports whether no request is being answered and no tunnel is open.
func (l *ConnLimit) AllIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.active) == 0
}
