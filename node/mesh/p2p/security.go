package p2p

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"

	"github.com/meshd-project/meshd/internal/certificate"
)

// tlsSecurity secures connections as libp2p's own TLS transport does, but with the certificates of
// package certificate, which libp2p's transport cannot be given.
type tlsSecurity struct {
	self     peer.ID
	identity *libp2ptls.Identity
}

func newTLSSecurity(key crypto.PrivKey) (*tlsSecurity, error) {
	self, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	identity, err := certificate.New(key)
	return &tlsSecurity{self, identity}, err
}

// ID implements sec.SecureTransport.
func (t *tlsSecurity) ID() protocol.ID { return libp2ptls.ID }

// SecureInbound implements sec.SecureTransport.
func (t *tlsSecurity) SecureInbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, raw, p, tls.Server)
}

// SecureOutbound implements sec.SecureTransport.
func (t *tlsSecurity) SecureOutbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, raw, p, tls.Client)
}

// secure runs the handshake as the side that start makes. If p is not "", only that peer is
// accepted. A failed handshake closes raw.
func (t *tlsSecurity) secure(ctx context.Context, raw net.Conn, p peer.ID, start func(net.Conn, *tls.Config) *tls.Conn) (sec.SecureConn, error) {
	conf, keys := t.identity.ConfigForPeer(p)
	// A muxer as the protocol name saves the round trip of negotiating it.
	for i := len(muxers) - 1; i >= 0; i-- {
		conf.NextProtos = append([]string{string(muxers[i].ID)}, conf.NextProtos...)
	}
	conn := start(raw, conf)
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	var key crypto.PubKey
	select {
	case key = <-keys: // the handshake has sent it
	default:
	}
	if key == nil {
		return nil, errors.Join(errors.New("the peer has not authenticated with a key"), raw.Close())
	}
	id, err := peer.IDFromPublicKey(key)
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return &secureConn{Conn: conn, self: t.self, peer: id, key: key}, nil
}

// secureConn is a connection whose other end has proven its peer id.
type secureConn struct {
	*tls.Conn
	self, peer peer.ID
	key        crypto.PubKey
}

// LocalPeer implements network.ConnSecurity.
func (c *secureConn) LocalPeer() peer.ID { return c.self }

// RemotePeer implements network.ConnSecurity.
func (c *secureConn) RemotePeer() peer.ID { return c.peer }

// RemotePublicKey implements network.ConnSecurity.
func (c *secureConn) RemotePublicKey() crypto.PubKey { return c.key }

// ConnState implements network.ConnSecurity.
func (c *secureConn) ConnState() network.ConnectionState {
	agreed := protocol.ID(c.ConnectionState().NegotiatedProtocol)
	for _, m := range muxers {
		if m.ID == agreed {
			return network.ConnectionState{StreamMultiplexer: agreed, UsedEarlyMuxerNegotiation: true}
		}
	}
	return network.ConnectionState{} // the muxer is negotiated next
}
