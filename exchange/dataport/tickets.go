package dataport

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
)

// TicketProtocol is the id of the libp2p streams on which a node that allows plaintext issues
// tickets.
const TicketProtocol protocol.ID = "/meshd/ticket/" + meshproto.Version

const (
	ticketLife  = time.Minute // from its issue
	ticketRenew = ticketLife / 2
	ticketRetry = time.Minute // until a peer that gave no ticket is asked again

	maxTicketStreams = 64
)

// tickets are the tickets that peers have given this node, and the secret under which it issues
// its own.
type tickets struct {
	secret [32]byte
	byPeer sync.Map // *peerTicket by peer.ID
}

// peerTicket is the ticket that one peer has given this node. Its lock is held while the peer is
// asked for one, so that concurrent requests ask only once.
type peerTicket struct {
	mu     sync.Mutex
	ticket wire.Ticket
	err    error     // why there is no ticket
	until  time.Time // ask again after this
}

func newTickets() *tickets {
	t := &tickets{}
	_, _ = rand.Read(t.secret[:])
	return t
}

// of returns the entry for the ticket of a peer. If there is none yet, it makes an empty one.
func (t *tickets) of(id peer.ID) *peerTicket {
	p, _ := t.byPeer.LoadOrStore(id, &peerTicket{})
	return p.(*peerTicket)
}

// ticket returns the ticket that a peer has given this node, asking the peer for one if need be.
// ok is false if pieces have to come over TLS.
func (p *Port) ticket(ctx context.Context, id peer.ID) (t wire.Ticket, ok bool) {
	if !p.cfg.Plaintext {
		return wire.Ticket{}, false
	}
	e := p.tickets.of(id)
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Now().Before(e.until) {
		return e.ticket, e.err == nil
	}
	e.ticket, e.err = p.requestTicket(ctx, id)
	e.until = time.Now().Add(ticketRenew)
	if e.err != nil {
		e.until = time.Now().Add(ticketRetry)
		log.Debugw("peer gives no ticket, pieces come over TLS", "peer", id, "err", e.err)
	}
	return e.ticket, e.err == nil
}

func (p *Port) requestTicket(ctx context.Context, id peer.ID) (t wire.Ticket, err error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "ticket"), ticketTimeout)
	defer cancel()
	err = ask.Peer(ctx, p.cfg.Host, id, TicketProtocol, func(s io.ReadWriter) error {
		b := make([]byte, wire.TicketSize)
		if _, err := io.ReadFull(s, b); err != nil {
			return err
		}
		t, err = wire.DecodeTicket(b)
		return err
	})
	return t, err
}

// IssueTickets gives tickets to members that ask for one, until the returned function is called.
// Without Config.Plaintext it does nothing.
func (p *Port) IssueTickets() (stop func()) {
	if !p.cfg.Plaintext {
		return func() {}
	}
	return ask.Serve(p.cfg.Host, TicketProtocol, maxTicketStreams, ticketTimeout, func(_ context.Context, from peer.ID, s io.ReadWriter) error {
		if !p.cfg.Allowed(from) {
			return errors.New("not allowed in the mesh")
		}
		t := wire.NewTicket(p.tickets.secret[:], swarm.PeerID(from), time.Now().Add(ticketLife))
		_, err := s.Write(wire.AppendTicket(nil, t))
		return err
	})
}
