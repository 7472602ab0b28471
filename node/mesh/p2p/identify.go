package p2p

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	privnet "github.com/libp2p/go-libp2p/p2p/net/pnet"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	mss "github.com/multiformats/go-multistream"

	"github.com/meshd-project/meshd/internal/certificate"
	"github.com/meshd-project/meshd/internal/sockets"
)

const identifyTimeout = 5 * time.Second // for one address and key

// Identifier finds out which peer id answers at an address. libp2p only dials peers whose id it
// knows, but a DNS name or a bare address has none. An Identifier starts the same handshake as a
// connection (mesh key, then TLS) and hangs up when the peer's certificate has proven its id, so
// the peer sees a failed handshake and no connection.
type Identifier struct {
	// Network is the one on which it dials, nil for that of the kernel. Set it before the first use.
	Network sockets.Network

	identity *libp2ptls.Identity
	keys     *Keyring
	timeout  time.Duration
}

// NewIdentifier returns an Identifier for the node with the private key.
func NewIdentifier(key crypto.PrivKey, keys *Keyring) (*Identifier, error) {
	identity, err := certificate.New(key)
	if err != nil {
		return nil, err
	}
	return &Identifier{identity: identity, keys: keys, timeout: identifyTimeout}, nil
}

// ErrNoAnswer means that a port has accepted a connection, but the handshake has not ended in
// time.
var ErrNoAnswer = errors.New("accepts connections but does not answer")

// errIdentified ends a handshake once the peer id is known.
var errIdentified = errors.New("identified")

// PeerID returns the id of the node at a TCP address ip:port.
func (i *Identifier) PeerID(ctx context.Context, addr string) (peer.ID, error) {
	a, err := i.Ask(ctx, addr)
	return a.ID, err
}

// Answer tells who answers at an address.
type Answer struct {
	ID peer.ID
	// Process differs between two processes, even if they have the same identity key.
	Process string
}

// Ask returns who answers at a TCP address ip:port.
func (i *Identifier) Ask(ctx context.Context, addr string) (Answer, error) {
	return i.askWith(ctx, addr, func(*tls.Config) {})
}

// Serves returns nil if the node with this id answers with TLS at a TCP address ip:port, as it does at
// its data port.
func (i *Identifier) Serves(ctx context.Context, addr string, id peer.ID) error {
	conf, _ := i.identity.ConfigForPeer(id)
	conf.NextProtos = []string{"http/1.1"}
	raw, err := sockets.Dial(ctx, i.Network, addr, 0)
	if err != nil {
		return err
	}
	defer raw.Close()
	if err = tls.Client(raw, conf).HandshakeContext(ctx); err != nil && ctx.Err() != nil {
		return fmt.Errorf("%s %w: %w", addr, ErrNoAnswer, err)
	}
	return err
}

// LosesLargePackets reports whether the node at a TCP address ip:port answers a small first message,
// but not one of several full packets. Then something on the way drops packets above some size.
func (i *Identifier) LosesLargePackets(ctx context.Context, addr string) bool {
	large := make(chan error, 1)
	go func() {
		_, err := i.askWith(ctx, addr, func(c *tls.Config) {
			for n := range 64 { // names of protocols that nobody speaks, 16 kB in all: enough for jumbo frames
				c.NextProtos = append(c.NextProtos, fmt.Sprintf("%0250d", n))
			}
		})
		large <- err
	}()
	_, err := i.askWith(ctx, addr, func(c *tls.Config) {
		c.CurvePreferences = []tls.CurveID{tls.X25519} // the default has a key of more than 1 kB
	})
	return <-large != nil && err == nil
}

// askWith is Ask with a changed TLS configuration.
func (i *Identifier) askWith(ctx context.Context, addr string, change func(*tls.Config)) (a Answer, err error) {
	for _, key := range i.keys.all() {
		if a, err = i.ask(ctx, addr, key, change); !errors.Is(err, ErrOtherKey) {
			break
		}
	}
	return a, err
}

func (i *Identifier) ask(ctx context.Context, addr string, key meshKey, change func(*tls.Config)) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, i.timeout)
	defer cancel()
	raw, err := sockets.Dial(ctx, i.Network, addr, 0)
	if err != nil {
		return Answer{}, err
	}
	defer raw.Close()
	stop := context.AfterFunc(ctx, func() { raw.Close() }) //nolint:errcheck // it only unblocks
	defer stop()
	conn, err := privnet.NewProtectedConn(key.psk, raw)
	if err != nil {
		return Answer{}, err
	}
	if err := mss.SelectProtoOrFail(protocol.ID(libp2ptls.ID), conn); err != nil {
		if ctx.Err() != nil {
			return Answer{}, fmt.Errorf("%s %w: %w", addr, ErrNoAnswer, ctx.Err())
		}
		return Answer{}, fmt.Errorf("no member of this mesh answers at %s: %w: %w", addr, ErrOtherKey, err)
	}
	conf, keys := i.identity.ConfigForPeer("")
	change(conf)
	verify := conf.VerifyPeerCertificate
	var process string
	conf.VerifyPeerCertificate = func(certs [][]byte, chains [][]*x509.Certificate) error {
		if err := verify(certs, chains); err != nil {
			return err
		}
		process = string(certs[0]) // verify wants one; each process makes its own
		return errIdentified
	}
	if err := tls.Client(conn, conf).HandshakeContext(ctx); !errors.Is(err, errIdentified) {
		if ctx.Err() != nil {
			return Answer{}, fmt.Errorf("%s %w: %w", addr, ErrNoAnswer, ctx.Err())
		}
		return Answer{}, fmt.Errorf("handshake with %s: %w", addr, err)
	}
	public := <-keys
	if public == nil {
		return Answer{}, fmt.Errorf("handshake with %s: no key", addr)
	}
	id, err := peer.IDFromPublicKey(public)
	return Answer{id, process}, err
}
