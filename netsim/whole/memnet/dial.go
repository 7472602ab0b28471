package memnet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"

	"github.com/meshd-project/meshd/internal/sleep"
)

// The ports from which a host dials, as in Linux.
const firstDialPort, dialPorts = 32768, 28232

// errDropped means that the first packet of a connection was lost.
var errDropped = errors.New("packet dropped")

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

// attempt is a connection that is being dialed.
type attempt struct {
	client, server *Host
	to             netip.AddrPort
	there, back    Path
}

// Dial connects to IP:PORT, which takes a round trip. While the path is blocked, it tries again after
// ever longer pauses, until ctx ends.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	a, err := h.newAttempt(addr)
	if err != nil {
		return nil, opError("dial", err)
	}
	for pause := a.there.RTT; sleep.For(ctx, pause); pause = max(retryInterval, 2*pause) {
		c, err := a.connect()
		if err == nil {
			return c, nil
		}
		if !errors.Is(err, errDropped) {
			return nil, opError("dial", os.NewSyscallError("connect", err))
		}
	}
	return nil, opError("dial", ctx.Err())
}

func (h *Host) newAttempt(addr string) (*attempt, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	if to.Addr().IsLoopback() || to.Addr() == h.ip {
		return &attempt{client: h, server: h, to: to}, nil
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	server := n.hosts[to.Addr()]
	if server == nil {
		return nil, syscall.ENETUNREACH
	}
	return &attempt{client: h, server: server, to: to, there: n.route(h.ip, server.ip), back: n.route(server.ip, h.ip)}, nil
}

// connect returns the client's end of the connection. The server gets its end half a round trip later.
func (a *attempt) connect() (*conn, error) {
	n := a.client.network
	n.mu.Lock()
	defer n.mu.Unlock()
	port := a.to.Port()
	l := a.server.listeners[port]
	switch {
	case a.client.crashed:
		return nil, syscall.ENETDOWN
	case a.there.isBlocked() || a.back.isBlocked():
		return nil, errDropped
	case l == nil:
		return nil, syscall.ECONNREFUSED
	}
	client := newConn(a.client, a.nextSource(), a.there)
	server := newConn(a.server, a.to, a.back)
	client.peer, server.peer = server, client
	client.countAt(port)
	if a.server.usageOf(port).isFull() {
		server.close() // as libp2p does at its limit
		return client, nil
	}
	server.countAt(port)
	n.schedule(n.now()+a.there.RTT/2, func() { l.offer(server) })
	return client, nil
}

// nextSource returns the address from which the client connects.
func (a *attempt) nextSource() netip.AddrPort {
	ip := a.client.ip
	if a.to.Addr().IsLoopback() {
		ip = a.to.Addr()
	}
	a.client.dials++
	return netip.AddrPortFrom(ip, uint16(firstDialPort+a.client.dials%dialPorts))
}
