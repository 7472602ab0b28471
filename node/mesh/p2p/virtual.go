package p2p

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/internal/tcpstate"
)

// virtualTransport is TCP on a sockets.Network. libp2p's own transport cannot listen there, and would
// hide the state of the connections that it dials.
type virtualTransport struct {
	tcpTransport // says which addresses can be dialed
	network      sockets.Network
	upgrader     transport.Upgrader
	resources    network.ResourceManager
}

// Dial implements transport.Transport.
func (t *virtualTransport) Dial(ctx context.Context, a multiaddr.Multiaddr, id peer.ID) (transport.CapableConn, error) {
	return t.DialWithUpdates(ctx, a, id, nil)
}

// DialWithUpdates implements transport.DialUpdater. It sends no updates, which only serve to choose
// among several addresses of a host.
func (t *virtualTransport) DialWithUpdates(ctx context.Context, a multiaddr.Multiaddr, id peer.ID, _ chan<- transport.DialUpdate) (transport.CapableConn, error) {
	scope, err := t.resources.OpenConnection(network.DirOutbound, true, a)
	if err != nil {
		return nil, err
	}
	var conn manet.Conn
	if err = scope.SetPeer(id); err == nil {
		conn, err = t.connect(ctx, a)
	}
	if err != nil {
		scope.Done()
		return nil, err
	}
	return t.upgrader.Upgrade(ctx, t, conn, network.DirOutbound, id, scope)
}

func (t *virtualTransport) connect(ctx context.Context, a multiaddr.Multiaddr) (manet.Conn, error) {
	kind, addr, err := manet.DialArgs(a)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := eagerDialer{t.network}.DialContext(ctx, kind, addr)
	if err != nil {
		return nil, err
	}
	return newVirtualConn(conn)
}

// Listen implements transport.Transport.
func (t *virtualTransport) Listen(a multiaddr.Multiaddr) (transport.Listener, error) {
	_, addr, err := manet.DialArgs(a)
	if err != nil {
		return nil, err
	}
	socket, err := t.network.Listen(addr)
	if err != nil {
		return nil, err
	}
	gated := t.upgrader.GateMaListener(virtualListener{socket, a})
	return t.upgrader.UpgradeGatedMaListener(t, gated), nil
}

// virtualListener is a port of a sockets.Network as libp2p wants it.
type virtualListener struct {
	net.Listener
	addr multiaddr.Multiaddr
}

// Multiaddr implements manet.Listener.
func (l virtualListener) Multiaddr() multiaddr.Multiaddr { return l.addr }

// Accept implements manet.Listener.
func (l virtualListener) Accept() (manet.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return newVirtualConn(conn)
}

// newVirtualConn gives a connection its multiaddrs, and keeps its state visible. It closes the
// connection if it fails.
func newVirtualConn(conn net.Conn) (manet.Conn, error) {
	reporter, ok := conn.(tcpstate.Reporter)
	if !ok {
		return nil, errors.Join(fmt.Errorf("a %T does not report its state", conn), conn.Close())
	}
	wrapped, err := manet.WrapNetConn(conn)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &struct {
		manet.Conn
		tcpstate.Reporter
	}{wrapped, reporter}, nil
}

// interfacesOf returns a function that lists the addresses of this host on a network.
func interfacesOf(n sockets.Network) func() ([]multiaddr.Multiaddr, error) {
	if n == nil {
		return manet.InterfaceMultiaddrs
	}
	return func() ([]multiaddr.Multiaddr, error) {
		own, err := manet.FromIP(n.IP().AsSlice())
		return []multiaddr.Multiaddr{manet.IP4Loopback, own}, err
	}
}
