// Package member lets a test connect to nodes as if it were a node of their mesh.
package member

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	libnetwork "github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"

	"github.com/meshd-project/meshd/internal/meshproto"
)

// NewHost starts a libp2p host that has key as its identity and psk as its mesh key. It can
// connect to nodes, and accepts connections at the multiaddresses in listen.
func NewHost(key crypto.PrivKey, psk pnet.PSK, listen ...string) (host.Host, error) {
	return libp2p.New(
		libp2p.Identity(key), libp2p.NoListenAddrs, libp2p.ListenAddrStrings(listen...), libp2p.PrivateNetwork(psk),
		libp2p.Transport(tcp.NewTCPTransport, tcp.DisableReuseport()), libp2p.Security(libp2ptls.ID, libp2ptls.New), libp2p.Muxer(yamux.ID, yamux.DefaultTransport),
		libp2p.ResourceManager(&libnetwork.NullResourceManager{}), libp2p.DisableRelay(), libp2p.DisableMetrics(),
		libp2p.ProtocolVersion(meshproto.Name),
	)
}

// DataTransport returns a transport for HTTP requests to a node's data port. Peers fetch pieces
// there. to is the peer id of that node. The transport proves the identity of key to it, as a node
// does with its own key.
func DataTransport(key crypto.PrivKey, to peer.ID) (*http.Transport, error) {
	identity, err := libp2ptls.NewIdentity(key)
	if err != nil {
		return nil, err
	}
	return &http.Transport{DialTLSContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conf, _ := identity.ConfigForPeer(to)
		conf.NextProtos = []string{"http/1.1"}
		return (&tls.Dialer{Config: conf}).DialContext(ctx, network, addr)
	}}, nil
}
