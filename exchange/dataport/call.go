package dataport

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/sockets"
)

// CallProtocol is the id of the libp2p streams on which a node asks a peer to dial its data port.
const CallProtocol protocol.ID = "/meshd/call/" + meshproto.Version

const (
	// callMark is the first byte of a call, and the answer to it. Neither TLS nor HTTP begins with
	// this byte.
	callMark  = 0xca
	maxAsking = 256 // requests for calls, and for forwarding, that are answered at a time
)

// secret is chosen by the node that asks for a call or for forwarding.
type secret [16]byte

// callID is what the caller sends first: callMark, and the start of the secret's hash. The hash
// keeps a peer from choosing the bytes that this node sends to an address. A callID is as long as
// the buffer of a socket, so that buffer never holds bytes that follow the callID.
type callID [16]byte

func newSecret() (s secret) {
	_, _ = rand.Read(s[:])
	return s
}

func (s secret) callID() (id callID) {
	sum := sha256.Sum256(s[:])
	id[0] = callMark
	copy(id[1:], sum[:])
	return id
}

// calls are the calls that this node expects at its data port. A call is a connection that a peer
// dials on request, because it cannot be dialed itself or because it is to be forwarded.
type calls struct {
	mu       sync.Mutex
	expected map[callID]chan net.Conn // capacity 1; removed when its connection has come
}

// expect returns the channel on which the connection of a call will arrive. done ends the wait, and
// closes a connection that has arrived but was not taken.
func (cs *calls) expect(id callID) (arrives <-chan net.Conn, done func()) {
	ch := make(chan net.Conn, 1)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.expected == nil {
		cs.expected = make(map[callID]chan net.Conn)
	}
	cs.expected[id] = ch
	return ch, func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		delete(cs.expected, id)
		select {
		case c := <-ch:
			_ = c.Close()
		default:
		}
	}
}

// deliver hands a connection to the goroutine that expects it, and reports whether there was one.
func (cs *calls) deliver(id callID, c net.Conn) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	ch, ok := cs.expected[id]
	if ok {
		delete(cs.expected, id)
		ch <- c
	}
	return ok
}

// pickUp waits for a call and tells the caller that it has reached the right node.
func pickUp(ctx context.Context, arrives <-chan net.Conn) (net.Conn, error) {
	select {
	case c := <-arrives:
		_ = c.SetDeadline(time.Time{})
		if _, err := c.Write([]byte{callMark}); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		return c, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("peer did not connect back: %w", context.Cause(ctx))
	}
}

// askForCall asks a peer to dial this node, and returns that connection. The peer treats it like
// one that it has accepted.
func (p *Port) askForCall(ctx context.Context, id peer.ID) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "call"), dialTimeout)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	s := newSecret()
	arrives, done := p.calls.expect(s.callID())
	defer done()
	go func() { // the peer ends the stream when its call has been picked up, or has failed
		fail(ask.Peer(ctx, p.cfg.Host, id, CallProtocol, func(stream io.ReadWriter) error {
			if _, err := stream.Write(s[:]); err != nil {
				return err
			}
			_, err := stream.Read(make([]byte, 1))
			return err
		}))
	}()
	c, err := pickUp(ctx, arrives)
	if err == nil {
		restorePriority(c)
	}
	return c, err
}

// answerCallRequest dials a member that has asked for it, and serves it on that connection.
func (p *Port) answerCallRequest(ctx context.Context, from peer.ID, stream io.ReadWriter) error {
	var s secret
	if _, err := io.ReadFull(stream, s[:]); err != nil {
		return err
	}
	c, err := p.call(ctx, from, s)
	if err != nil {
		return err
	}
	return p.called.put(ctx, c)
}

// call dials the data port of a member that expects the call. It uses the addresses that this node
// would dial for pieces.
func (p *Port) call(ctx context.Context, id peer.ID, s secret) (net.Conn, error) {
	if !p.isMember(id) {
		return nil, fmt.Errorf("peer %s is not connected or not allowed in the mesh", id)
	}
	addrs, err := p.addrsOf(id)
	if err != nil {
		return nil, err
	}
	c, _, err := sockets.First(ctx, len(addrs), wayDelay, func(ctx context.Context, i int) (net.Conn, error) {
		c, err := p.cfg.Transport.DialContext(ctx, addrs[i])
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { _ = c.Close() })
		if err := ring(c, s.callID()); !stop() || err != nil {
			return nil, errors.Join(fmt.Errorf("%s did not accept the reverse connection at %s", id, addrs[i]), err, c.Close())
		}
		return c, nil
	})
	return c, err
}

// ring sends the callID on a new connection, and waits until the other end confirms it.
func ring(c net.Conn, id callID) error {
	if _, err := c.Write(id[:]); err != nil {
		return err
	}
	var answer [1]byte
	if _, err := io.ReadFull(c, answer[:]); err != nil {
		return err
	}
	if answer[0] != callMark {
		return errors.New("no data port answers")
	}
	return nil
}

// dialedConns is a listener whose connections this node has dialed itself.
type dialedConns struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newDialedConns() *dialedConns {
	return &dialedConns{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// put hands a connection to Accept, or else closes it.
func (l *dialedConns) put(ctx context.Context, c net.Conn) error {
	select {
	case l.conns <- c:
		return nil
	case <-l.closed:
	case <-ctx.Done():
	}
	return errors.Join(errClosed, c.Close())
}

func (l *dialedConns) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *dialedConns) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *dialedConns) Addr() net.Addr { return new(net.TCPAddr) }
