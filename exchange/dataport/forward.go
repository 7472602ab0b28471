package dataport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/share"
)

// ForwardProtocol is the id of the libp2p streams on which a node asks a member for a connection
// to a third one.
const ForwardProtocol protocol.ID = "/meshd/forward/" + meshproto.Version

const (
	maxForwarded   = 1024 // connections that a node forwards
	maxForwardedOf = 128  // of these, for one peer that takes pieces
	pieceBuffer    = 32 << 10
	requestBuffer  = 2 << 10
)

// askForForward returns a connection to a peer through the first member that can make one.
func (p *Port) askForForward(ctx context.Context, to peer.ID) (c net.Conn, err error) {
	err = errors.New("no other member is connected")
	for _, via := range p.cfg.Routes.Forwarders(to) {
		if c, err = p.forwardVia(ctx, via, to); err == nil || ctx.Err() != nil {
			return c, err
		}
	}
	return nil, fmt.Errorf("no member forwards to %s: %w", to, err)
}

func (p *Port) forwardVia(ctx context.Context, via, to peer.ID) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "forward"), dialTimeout)
	defer cancel()
	s := newSecret()
	err := ask.Peer(ctx, p.cfg.Host, via, ForwardProtocol, func(stream io.ReadWriter) error {
		if _, err := stream.Write(append(append(s[:], byte(len(to))), to...)); err != nil {
			return err
		}
		_, err := io.ReadFull(stream, make([]byte, 1)) // the peer has dialed the member, which now waits for this node
		return err
	})
	if err != nil {
		return nil, err
	}
	return p.call(ctx, via, s)
}

// forwarder joins the connections of two members that cannot dial each other. Both members dial
// this node. If this node dialed an address that one member names, and sent there what the other
// writes, the two could use it to talk to any server.
type forwarder struct {
	port  *Port
	life  context.Context // ends all connections
	slots *share.Slots
}

// answer handles a member's request for a connection to another one.
func (f *forwarder) answer(ctx context.Context, from peer.ID, stream io.ReadWriter) error {
	s, to, err := readForwardRequest(stream)
	if err != nil {
		return err
	}
	if !f.port.isMember(from) || !f.port.isMember(to) {
		return errors.New("one of the two peers is not connected or not allowed in the mesh")
	}
	release, ok := f.slots.Try(string(from))
	if !ok {
		return errors.New("too many forwarded connections")
	}
	taker, giver, err := f.gather(ctx, s, to, stream)
	if err != nil {
		release()
		return err
	}
	f.port.conns.add(taker, from)
	f.port.conns.add(giver, to)
	go func() {
		defer release()
		f.join(taker, giver)
	}()
	return nil
}

func readForwardRequest(r io.Reader) (s secret, to peer.ID, err error) {
	var head [len(s) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return s, "", err
	}
	id := make([]byte, head[len(s)])
	_, err = io.ReadFull(r, id)
	return secret(head[:]), peer.ID(id), err
}

// gather first asks the sender of the pieces (giver) to dial this node, and then the receiver
// (taker), whose request came on stream.
func (f *forwarder) gather(ctx context.Context, s secret, to peer.ID, stream io.Writer) (taker, giver net.Conn, err error) {
	if giver, err = f.port.askForCall(ctx, to); err != nil {
		return nil, nil, err
	}
	arrives, done := f.port.calls.expect(s.callID())
	defer done()
	if _, err = stream.Write([]byte{callMark}); err == nil {
		taker, err = pickUp(ctx, arrives)
	}
	if err != nil {
		return nil, nil, errors.Join(err, giver.Close())
	}
	return taker, giver, nil
}

// join copies between two connections until one ends, and closes both.
func (f *forwarder) join(taker, giver net.Conn) {
	ctx, end := context.WithCancel(f.life)
	defer end()
	var copies sync.WaitGroup
	copies.Go(func() { f.pass(ctx, taker, giver, pieceBuffer); end() })
	copies.Go(func() { f.pass(ctx, giver, taker, requestBuffer); end() })
	<-ctx.Done()
	_, _ = taker.Close(), giver.Close()
	copies.Wait()
}

// pass copies bytes within the rate limits of this node, until a read or write fails.
func (f *forwarder) pass(ctx context.Context, to io.Writer, from io.Reader, size int) {
	cfg, buf := &f.port.cfg, make([]byte, size)
	for {
		n, err := from.Read(buf[:min(size, cfg.Download.Chunk(), cfg.Upload.Chunk())])
		if cfg.Download.Wait(ctx, swarm.Foreground, n) != nil || cfg.Upload.Wait(ctx, swarm.Foreground, n) != nil {
			return
		}
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}
