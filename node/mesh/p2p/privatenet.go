package p2p

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	privnet "github.com/libp2p/go-libp2p/p2p/net/pnet"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	mss "github.com/multiformats/go-multistream"

	"github.com/meshd-project/meshd/internal/tcpstate"
)

// libp2p's private network supports one key per host; this one supports two. Each connection uses
// one of them, in libp2p's own format: a nonce of 24 bytes, then salsa20. The dialer takes the
// newest key, and dials again with the other if the handshake fails. The accepting side finds the
// key by trying both on the dialer's first message, whose plaintext is known.

const nonceSize = 24 // bytes, of libp2p's private network

// greeting is the plaintext of the first message that a dialer sends.
var greeting = append([]byte{byte(len(mss.ProtocolID) + 1)}, mss.ProtocolID+"\n"...)

// ErrOtherKey means that a server closed the connection when it was greeted with the mesh key. It
// has another key, or is no node at all.
var ErrOtherKey = errors.New("handshake failed (another mesh key?)")

var errNotOurMesh = errors.New("another mesh key, or not a member")

// tcpTransport is libp2p's TCP transport, or a virtualTransport.
type tcpTransport interface {
	transport.Transport
	transport.DialUpdater
}

// privateTransport is TCP, encrypted with the mesh keys.
type privateTransport struct {
	tcpTransport
	keys *Keyring
}

// dialKey is the key of the context value that holds the mesh key for a dial.
type dialKey struct{}

// Dial implements transport.Transport.
func (t *privateTransport) Dial(ctx context.Context, addr multiaddr.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	return t.DialWithUpdates(ctx, addr, p, nil)
}

// DialWithUpdates implements transport.DialUpdater.
func (t *privateTransport) DialWithUpdates(ctx context.Context, addr multiaddr.Multiaddr, p peer.ID, updates chan<- transport.DialUpdate) (c transport.CapableConn, err error) {
	keys := t.keys.all()
	if _, reason := network.GetForceDirectDial(ctx); reason == newestKeyOnly {
		keys = keys[:1]
	}
	for _, key := range keys {
		c, err = t.tcpTransport.DialWithUpdates(context.WithValue(ctx, dialKey{}, key), addr, p, updates)
		if !errors.Is(err, ErrOtherKey) {
			break
		}
	}
	return c, err
}

// newestKeyOnly is the reason that dialWithNewestKey gives to libp2p for its dials.
// DialWithUpdates recognises them by this reason.
const newestKeyOnly = "mesh key"

// dialWithNewestKey makes a second connection to a peer whose connection uses an older key.
func dialWithNewestKey(ctx context.Context, h host.Host, p peer.ID) error {
	_, err := h.Network().DialPeer(network.WithForceDirectDial(ctx, newestKeyOnly), p)
	return err
}

// keyedTransport is the transport of one connection. It tells libp2p that a connection which is
// silent or has an older key is not a direct one. libp2p then allows a second connection beside it,
// and prefers that for new streams.
type keyedTransport struct {
	transport.Transport
	keys *Keyring
	conn *memberConn // nil if it is closed already
}

// Proxy implements transport.Transport.
func (t keyedTransport) Proxy() bool {
	return t.Transport.Proxy() || !t.keys.usesNewest(t.conn) || t.conn.acks.IsSilent()
}

// privateUpgrader encrypts connections with a mesh key before libp2p negotiates anything on them.
type privateUpgrader struct {
	transport.Upgrader
	keys   *Keyring
	silent *silentConns
}

// Upgrade implements transport.Upgrader for connections that this host dialed.
func (u *privateUpgrader) Upgrade(ctx context.Context, t transport.Transport, raw manet.Conn, dir network.Direction, p peer.ID, scope network.ConnManagementScope) (transport.CapableConn, error) {
	key, ok := ctx.Value(dialKey{}).(meshKey)
	c := &memberConn{Conn: raw, keys: u.keys, peer: p}
	c.acks = u.silent.watch(c)
	var err error
	if !ok || dir != network.DirOutbound {
		err = errors.New("not dialed with a mesh key")
	} else {
		err = c.encrypt(key, raw)
	}
	if err != nil {
		scope.Done()
		return nil, errors.Join(err, raw.Close())
	}
	up, err := u.Upgrader.Upgrade(ctx, t, c, dir, p, scope)
	if err != nil {
		c.Close() //nolint:errcheck // the handshake's error counts
		if !c.responded.Load() && isClosedByPeer(ctx, err) {
			err = fmt.Errorf("%w, %w", err, errFull)
		}
		return nil, fmt.Errorf("%w: %w", ErrOtherKey, err)
	}
	return keyedConn{up, keyedTransport{t, u.keys, c}}, nil
}

// UpgradeGatedMaListener implements transport.Upgrader for connections that peers dialed.
func (u *privateUpgrader) UpgradeGatedMaListener(t transport.Transport, l transport.GatedMaListener) transport.Listener {
	return upgradedListener{u.Upgrader.UpgradeGatedMaListener(t, privateListener{l, u.keys, u.silent}), u.keys}
}

// upgradedListener gives each accepted connection a keyedTransport, as Upgrade does for dialed
// ones.
type upgradedListener struct {
	transport.Listener
	keys *Keyring
}

// Accept implements transport.Listener.
func (l upgradedListener) Accept() (transport.CapableConn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return keyedConn{c, keyedTransport{c.Transport(), l.keys, l.keys.acceptedFrom(c.RemoteMultiaddr())}}, nil
}

// keyedConn is a connection with a keyedTransport.
type keyedConn struct {
	transport.CapableConn
	keyed keyedTransport
}

// Transport implements transport.CapableConn.
func (c keyedConn) Transport() transport.Transport { return c.keyed }

// As implements transport.CapableConn. It also finds the memberConn.
func (c keyedConn) As(target any) bool {
	if member, ok := target.(**memberConn); ok {
		*member = c.keyed.conn
		return true
	}
	return c.CapableConn.As(target)
}

// Stat implements network.ConnStat.
func (c keyedConn) Stat() network.ConnStats {
	if s, ok := c.CapableConn.(network.ConnStat); ok {
		return s.Stat()
	}
	return network.ConnStats{}
}

type privateListener struct {
	transport.GatedMaListener
	keys   *Keyring
	silent *silentConns
}

// Accept implements transport.GatedMaListener. It does not wait for the peer's first message. The
// connection needs that message to find its key, which it does later, in a goroutine of its own.
func (l privateListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	c, scope, err := l.GatedMaListener.Accept()
	if err != nil {
		return nil, nil, err
	}
	member := &memberConn{Conn: c, keys: l.keys, accepted: true}
	member.acks = l.silent.watch(member)
	return member, scope, nil
}

// memberConn is a connection encrypted with one of the mesh keys.
type memberConn struct {
	manet.Conn
	keys     *Keyring
	acks     *tcpstate.Watch
	peer     peer.ID // that this node dialed; "" if the peer dialed
	accepted bool    // the peer dialed, so it chose the key
	closed   bool    // guarded by keys.mu
	replaced bool    // there is a second connection with the newest key; used by Keyring.replaceConns alone

	responded atomic.Bool // the peer has sent a byte

	findKey   sync.Once
	err       error    // of findKey
	encrypted net.Conn // Conn, encrypted with its key
}

// encrypt sets up the encryption of the connection with a mesh key. raw is where the ciphertext
// comes from and goes to.
func (c *memberConn) encrypt(key meshKey, raw net.Conn) error {
	encrypted, err := privnet.NewProtectedConn(key.psk, raw)
	if err != nil {
		return err
	}
	if !c.keys.add(c, key) {
		return errNotOurMesh
	}
	c.encrypted = encrypted
	return nil
}

// ready returns when the connection can be used. An accepted connection first needs the peer's
// first message, which shows the key. libp2p's upgrader closes the connection if that takes too
// long.
func (c *memberConn) ready() error {
	c.findKey.Do(func() {
		if !c.accepted {
			return
		}
		first := make([]byte, nonceSize+len(greeting))
		if _, c.err = io.ReadFull(c.Conn, first); c.err != nil {
			return
		}
		key, ok := keyOf(first, c.keys.all())
		if !ok {
			c.keys.strangers.note(c.RemoteAddr(), time.Now())
			c.err = errNotOurMesh
			return
		}
		c.keys.strangers.admit(c.RemoteAddr())
		c.err = c.encrypt(key, &replayConn{Conn: c.Conn, replay: first})
	})
	return c.err
}

// keyOf finds the key that a dialer uses: with this key, the dialer's first message decrypts to
// greeting.
func keyOf(first []byte, keys []meshKey) (meshKey, bool) {
	for _, key := range keys {
		trial, err := privnet.NewProtectedConn(key.psk, &replayConn{replay: first})
		if err != nil {
			continue
		}
		got := make([]byte, len(greeting))
		if _, err := io.ReadFull(trial, got); err == nil && bytes.Equal(got, greeting) {
			return key, true
		}
	}
	return meshKey{}, false
}

// Read implements net.Conn.
func (c *memberConn) Read(p []byte) (int, error) {
	if err := c.ready(); err != nil {
		return 0, err
	}
	n, err := c.encrypted.Read(p)
	if n > 0 {
		c.responded.Store(true)
	}
	return n, err
}

// Write implements net.Conn.
func (c *memberConn) Write(p []byte) (int, error) {
	if err := c.ready(); err != nil {
		return 0, err
	}
	defer c.acks.Wrote()
	return c.encrypted.Write(p)
}

// Close implements net.Conn.
func (c *memberConn) Close() error {
	c.keys.remove(c)
	return c.Conn.Close()
}

// replayConn returns the bytes in replay again before it reads from Conn, which may be nil.
type replayConn struct {
	net.Conn
	replay []byte
}

// Read implements net.Conn.
func (c *replayConn) Read(p []byte) (int, error) {
	if len(c.replay) == 0 && c.Conn == nil {
		return 0, io.EOF
	}
	if len(c.replay) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.replay)
	c.replay = c.replay[n:]
	return n, nil
}
