package gossip

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/codec"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/meshsize"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	helloProtocol = "/meshd/hello/" + meshproto.Version
	helloTimeout  = 10 * time.Second
	maxGreetings  = 32       // hellos sent at the same time
	maxAnswers    = 1024     // the same for answers
	maxRosterAge  = 4 * 3600 // seconds since a roster member's last presence: more than any timeout
	maxHello      = 64 << 10

	// A node of a large mesh greets the first Sizes.HelloBurst peers that it dials for a request, and
	// then one in each helloInterval.
	helloInterval = 30 * time.Second
)

// hello is what two nodes send each other on a new connection: a description of the sender, and a
// list of members that it knows (the roster).
type hello struct {
	self   presence
	roster []rosterEntry
}

func (h *hello) fields(c *codec.Codec) {
	h.self.nested(c)
	codec.List(c, &h.roster, meshsize.Default().Roster, 2, func(e *rosterEntry) {
		age := e.age / time.Second
		codec.Number(c, &age, maxRosterAge)
		e.age = age * time.Second
		e.nested(c)
	})
}

// nested codes a presence message as a string in a hello.
func (p *presence) nested(c *codec.Codec) {
	raw := ""
	if !c.Reading() {
		raw = string(p.encode())
	}
	if codec.Text(c, &raw, maxMessage); !c.Reading() {
		return
	}
	msg, err := decode([]byte(raw))
	if got, ok := msg.(presence); ok {
		*p = got
	} else {
		c.Fail("no presence: %v", err)
	}
}

func (h hello) encode() []byte {
	c := codec.Writer(nil)
	h.fields(c)
	b, _ := c.Written()
	return b
}

func decodeHello(b []byte) (h hello, err error) {
	c := codec.Reader(b)
	h.fields(c)
	return h, c.End()
}

// connected queues a hello for a new connection if this node has dialed it. If the peer has dialed
// it, the peer sends the first hello.
func (g *Gossip) connected(_ network.Network, c network.Conn) {
	if c.Stat().Direction == network.DirOutbound && g.needsHello(c.RemotePeer()) {
		g.queueHello(c)
	}
}

// needsHello reports whether to greet a peer that this node has just dialed. In a large mesh most
// connections carry one request and close again, and a hello would cost more than that request.
func (g *Gossip) needsHello(id peer.ID) bool {
	return !g.IsLarge() || g.host.ConnManager().IsProtected(id, "") || g.helloLimit.Allow()
}

// greetLastingPeers sends a hello to members whose connection began without one, and is now
// protected from being closed as idle.
func (g *Gossip) greetLastingPeers() {
	conns := slices.DeleteFunc(g.host.Network().Conns(), func(c network.Conn) bool {
		return time.Since(c.Stat().Opened) < housekeeping || !g.host.ConnManager().IsProtected(c.RemotePeer(), "")
	})
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range conns {
		if m := g.table.members[c.RemotePeer()]; m != nil && !m.Direct && time.Since(m.greeted) >= helloInterval {
			m.greeted = time.Now()
			g.queueHello(c)
		}
	}
}

func (g *Gossip) queueHello(c network.Conn) {
	select {
	case g.helloQueue <- c:
	default:
		log.Warnw("too many new connections, hello not sent", "peer", c.RemotePeer())
	}
}

// greetAll sends a hello to all connected peers, because this node has other addresses now. A peer
// that is connected to this node accepts new addresses only from a hello, not from gossip.
func (g *Gossip) greetAll() {
	log.Infow("this node has other addresses now", "addrs", g.host.Addrs())
	for _, id := range g.host.Network().Peers() {
		if conns := g.host.Network().ConnsToPeer(id); len(conns) > 0 {
			g.queueHello(conns[0])
		}
	}
}

// disconnected is called when a connection has closed. If it was the last one to a member that has
// announced its departure, it removes the member. If it was the last one to any other member, it
// marks the member as not connected (Member.Direct).
func (g *Gossip) disconnected(n network.Network, c network.Conn) {
	id := c.RemotePeer()
	if n.Connectedness(id) == network.Connected {
		time.AfterFunc(reopenDelay, func() { g.reopenStream(id) })
		return
	}
	g.limits.forget(id)
	g.subscriptions.forget(id)
	lasting := !g.IsLarge() || g.cfg.Seed || g.host.ConnManager().IsProtected(id, "")
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.table.members[id]
	switch {
	case m == nil || !m.Direct:
	case m.Leaving:
		delete(g.table.members, id)
		g.notify(id, departed)
	default:
		m.Direct, m.Heard = false, time.Now()
		if lasting { // otherwise the connection has probably been closed as idle
			m.expireAfter(lostPresences, m.Heard)
		}
		g.notify(id, updated)
	}
}

// runHellos sends hellos on queued connections until ctx is done.
func (g *Gossip) runHellos(ctx context.Context) error {
	var greeting errgroup.Group
	greeting.SetLimit(maxGreetings)
	for {
		select {
		case <-ctx.Done():
			return greeting.Wait()
		case c := <-g.helloQueue:
			greeting.Go(func() error { g.greetPeer(ctx, c); return nil })
		}
	}
}

func (g *Gossip) greetPeer(ctx context.Context, c network.Conn) {
	id := c.RemotePeer()
	for _, wait := range []time.Duration{0, time.Second, 2 * time.Second} {
		if !sleep.For(ctx, jitter(wait)) || c.IsClosed() {
			return
		}
		err := g.exchangeHello(ctx, id)
		if err == nil {
			return
		}
		log.Debugw("hello failed", "peer", id, "err", err)
	}
}

// exchangeHello sends a hello on a new stream and reads the peer's.
func (g *Gossip) exchangeHello(ctx context.Context, id peer.ID) error {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "hello"), helloTimeout)
	defer cancel()
	return ask.Peer(ctx, g.host, id, helloProtocol, func(s io.ReadWriter) error {
		roster := g.roster(id)
		if g.IsLarge() { // the peer learns enough from its own dials
			roster = roster[:min(len(roster), g.cfg.Sizes.ShortRoster)]
		}
		if err := g.writeHello(s, roster); err != nil {
			return err
		}
		return g.readHello(s, id)
	})
}

// sayGoodbye tells up to maxGreetings connected peers that this node leaves, and waits for their
// answers. In a small mesh that is all members. Unlike gossip it also reaches a busy or new peer.
func (g *Gossip) sayGoodbye() {
	ctx, cancel := context.WithTimeout(network.WithNoDial(context.Background(), "goodbye"), time.Second)
	defer cancel()
	p := g.presence()
	p.Leaving = true
	peers := g.host.Network().Peers()
	var greeting sync.WaitGroup
	for _, id := range peers[:min(len(peers), maxGreetings)] {
		greeting.Go(func() {
			err := ask.Peer(ctx, g.host, id, helloProtocol, func(s io.ReadWriter) error { return sendBareHello(s, p) })
			if err != nil {
				log.Debugw("goodbye failed", "peer", id, "err", err)
			}
		})
	}
	greeting.Wait()
}

// sendBareHello sends a hello without a roster, and waits until the peer has applied it.
func sendBareHello(s io.ReadWriter, self presence) error {
	if err := writeFrame(s, hello{self: self}.encode()); err != nil {
		return err
	}
	_, err := s.Read(make([]byte, 1))
	return err
}

// answerHello reads a hello from a peer that dialed this node, and answers it. The peer also gets the
// previous entry for its own id, which shows it whether another host uses its key.
func (g *Gossip) answerHello(_ context.Context, from peer.ID, s io.ReadWriter) error {
	known := g.known(from)
	if err := g.readHello(s, from); err != nil {
		return err
	}
	return g.writeHello(s, append(known, g.roster(from)...))
}

// known returns what this node knows about a member, if it does.
func (g *Gossip) known(id peer.ID) []rosterEntry {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m := g.table.members[id]; m != nil {
		return []rosterEntry{m.rosterEntry(time.Now())}
	}
	return nil
}

func (g *Gossip) writeHello(s io.Writer, roster []rosterEntry) error {
	h := hello{self: g.presence(), roster: roster[:min(len(roster), g.cfg.Sizes.Roster)]}
	body := h.encode()
	for len(body) > maxHello { // only with unusually long addresses
		h.roster = h.roster[:len(h.roster)/2]
		body = h.encode()
	}
	return writeFrame(s, body)
}

func writeFrame(s io.Writer, body []byte) error {
	_, err := s.Write(append(binary.AppendUvarint(nil, uint64(len(body))), body...))
	return err
}

func (g *Gossip) readHello(s io.Reader, from peer.ID) error {
	br := bufio.NewReader(s)
	n, err := binary.ReadUvarint(br)
	if err != nil {
		return err
	}
	if n > maxHello {
		return fmt.Errorf("%w: hello of %d bytes", errMalformed, n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(br, body); err != nil {
		return err
	}
	h, err := decodeHello(body)
	if err != nil {
		return err
	}
	if h.self.ID != from {
		return errors.New("hello has another peer's id")
	}
	g.applyHello(h)
	return nil
}

// applyHello updates the table of members with what a connected peer says about itself and about
// others.
func (g *Gossip) applyHello(h hello) {
	isConnected := g.host.Network().Connectedness(h.self.ID) == network.Connected
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if h.self.Leaving { // the member is removed when its connection closes
		g.notify(h.self.ID, g.table.apply(h.self, false, now, 0))
		return
	}
	h.self.Addrs = g.cfg.AddrFilter(h.self.Addrs)
	if g.table.members[h.self.ID] == nil {
		if gone, removed := g.table.makeRoom(); removed {
			g.notify(gone, dropped)
		}
	}
	v := g.table.apply(h.self, isConnected, now, 0)
	g.notify(h.self.ID, v)
	if m := g.table.members[h.self.ID]; m != nil {
		m.helloSeq, m.helloAt = h.self.Seq, now
	}
	if v == updated && len(g.table.members) <= g.cfg.Sizes.Prompt {
		wake(g.wakePresence) // this node or the peer is new; a large mesh learns it from rosters
	}
	for _, e := range h.roster {
		age := e.age
		if e.Leaving || e.isReport() || age > e.timeout() {
			continue
		}
		if m := g.table.members[e.ID]; m != nil && m.isReported() {
			continue // only the member itself refutes a report
		}
		e.Addrs = g.cfg.AddrFilter(e.Addrs)
		g.noticeSelf(e.presence)
		g.notify(e.ID, g.table.apply(e.presence, false, now, age))
	}
}
