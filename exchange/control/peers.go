package control

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

var log = logging.Logger("meshd/exchange")

// Config connects Peers with the rest of the node. All fields but Unanswered and Fetching are
// required.
type Config struct {
	Host host.Host
	Card wire.Card // introduces this node

	MaxStreams      int           // that all peers together may have open to this node
	IdleTimeout     time.Duration // after so long without messages, the stream to a peer is closed
	ProgressTimeout time.Duration // how long a write to a peer may take if the peer does not read

	// Post hands an event to the core: that a peer is known, or that messages may have been lost.
	// It may wait.
	Post func(swarm.Event)
	// Receive takes the messages of a peer in order, one at a time. It may wait.
	Receive func(ctx context.Context, from peer.ID, m swarm.Message)
	// Names finds the names of the blobs that messages are about. It must not wait.
	Names wire.Names
	// Go runs a function in a goroutine, or returns false if the node is stopping.
	Go func(func()) bool
	// Unanswered is called for a peer that has sent no message for answerTime after it was sent
	// one. Not every message has an answer, so the peer may be healthy. Unanswered must not wait.
	Unanswered func(peer.ID)
	// Fetching reports whether this node still fetches a blob. The streams to its peers for that blob
	// stay open, however idle they are, and keep their connections open.
	Fetching func(digest.Digest) bool
}

// Peers has what this node knows of the other nodes, and the control streams with them.
type Peers struct {
	cfg Config

	mu     sync.Mutex
	byID   map[peer.ID]*remote
	closed bool
}

// remote is what is known of a peer, and the streams with it. Peers.mu guards it.
type remote struct {
	id        peer.ID
	member    *swarm.Member // from SetMember
	dataAddr  string        // from SetMember
	card      *wire.Card    // from the peer itself
	cardKnown chan struct{}
	out       *outStream
	in        *inStream
}

// New returns Peers that know nobody yet.
func New(cfg Config) *Peers { return &Peers{cfg: cfg, byID: make(map[peer.ID]*remote)} }

// Listen accepts streams and watches connections until the returned function is called.
func (p *Peers) Listen(ctx context.Context) (stop func()) {
	stopStreams := p.listenStreams(ctx)
	n := &network.NotifyBundle{ConnectedF: p.connected, DisconnectedF: p.disconnected}
	p.cfg.Host.Network().Notify(n)
	return func() {
		stopStreams()
		p.cfg.Host.Network().StopNotify(n)
	}
}

// Close resets all streams. No new ones are opened after it.
func (p *Peers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, r := range p.byID {
		r.resetStreams()
	}
}

// SetMember stores what the topology says of a node, and tells the core. dataAddr is ip:port of its
// data port, or "" for the address of its connection with the port on its card. SetMember may be
// called again at any time.
func (p *Peers) SetMember(m swarm.Member, dataAddr string) {
	if id := peer.ID(m.ID); id != p.cfg.Host.ID() {
		p.mu.Lock()
		r := p.remote(id)
		r.member, r.dataAddr = &m, dataAddr
		p.mu.Unlock()
	}
	p.cfg.Post(m)
}

// RemoveMember forgets a node that has left the mesh, resets the streams with it, and tells the
// core.
func (p *Peers) RemoveMember(id peer.ID) {
	if id == p.cfg.Host.ID() {
		return
	}
	p.mu.Lock()
	if r := p.byID[id]; r != nil {
		r.member, r.dataAddr, r.card = nil, "", nil
		r.resetStreams()
		p.dropUnused(r)
	}
	p.mu.Unlock()
	p.cfg.Post(swarm.MemberLost{ID: swarm.PeerID(id)})
}

// Count returns how many peers are known.
func (p *Peers) Count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.byID)
}

// Connected returns the known peers that are connected, in no order.
func (p *Peers) Connected() []peer.ID {
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []peer.ID
	for id := range p.byID {
		if p.isConnected(id) {
			out = append(out, id)
		}
	}
	return out
}

// Lookup returns a peer's zone and roles, as the event that describes the peer to the core. known
// is false while its zone is unknown.
func (p *Peers) Lookup(id peer.ID) (ev swarm.Member, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.byID[id]; r != nil {
		return r.event()
	}
	return ev, false
}

// SameZone reports whether a peer is known to be in this node's zone.
func (p *Peers) SameZone(id peer.ID) bool {
	ev, known := p.Lookup(id)
	return known && ev.Zone == p.cfg.Card.Zone
}

// DataAddr returns ip:port of a peer's data port.
func (p *Peers) DataAddr(id peer.ID) (string, error) {
	p.mu.Lock()
	var addr string
	var card *wire.Card
	if r := p.byID[id]; r != nil {
		addr, card = r.dataAddr, r.card
	}
	p.mu.Unlock()
	if addr != "" {
		return addr, nil
	}
	if card == nil || card.DataPort == 0 {
		return "", fmt.Errorf("data port of %s is unknown", id)
	}
	for _, c := range p.cfg.Host.Network().ConnsToPeer(id) {
		ip, err := manet.ToIP(c.RemoteMultiaddr())
		if err != nil || isForwarded(c) {
			continue
		}
		if a, ok := netip.AddrFromSlice(ip); ok {
			return net.JoinHostPort(a.Unmap().String(), strconv.Itoa(int(card.DataPort))), nil
		}
	}
	return "", fmt.Errorf("no connection to %s", id)
}

// isForwarded reports whether a connection goes through another member, whose address it has.
func isForwarded(c network.Conn) bool {
	_, err := c.RemoteMultiaddr().ValueForProtocol(multiaddr.P_CIRCUIT)
	return err == nil
}

// Introduce learns the zone of a peer, by exchanging cards if need be, and reports whether the
// zone is known. If Introduce opens a stream for this, the stream may last longer than ctx, but
// not longer than life.
func (p *Peers) Introduce(ctx, life context.Context, ai peer.AddrInfo) bool {
	if ai.ID == p.cfg.Host.ID() {
		return false
	}
	if len(ai.Addrs) > 0 {
		p.cfg.Host.Peerstore().AddAddrs(ai.ID, ai.Addrs, peerstore.TempAddrTTL)
	}
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return false
	}
	r := p.remote(ai.ID)
	if _, known := r.event(); known {
		p.mu.Unlock()
		return true
	}
	out := p.outStream(life, r)
	cardKnown := r.cardKnown
	p.mu.Unlock()
	if out == nil {
		return false
	}
	select {
	case <-cardKnown:
		return true
	case <-out.done:
	case <-ctx.Done():
	}
	return false
}

// remote returns what is known of a peer. If there is no entry for the peer yet, it makes an empty
// one. The caller holds p.mu.
func (p *Peers) remote(id peer.ID) *remote {
	r := p.byID[id]
	if r == nil {
		r = &remote{id: id, cardKnown: make(chan struct{})}
		p.byID[id] = r
	}
	return r
}

// dropUnused removes a peer's entry if it has become empty: nothing is known of the peer, and it
// has no streams. The caller holds p.mu.
func (p *Peers) dropUnused(r *remote) {
	if r.member == nil && r.card == nil && r.out == nil && r.in == nil && p.byID[r.id] == r {
		delete(p.byID, r.id)
	}
}

// resetStreams resets the streams to and from the peer. The caller holds Peers.mu.
func (r *remote) resetStreams() {
	if r.out != nil {
		r.out.abort()
	}
	if r.in != nil {
		_ = r.in.stream.Reset()
	}
}

// event returns the event that describes the peer to the core. Its zone and roles come from the
// topology or, if it does not know the peer, from the peer's card. known is false if there is no
// card either. The caller holds Peers.mu.
func (r *remote) event() (ev swarm.Member, known bool) {
	switch {
	case r.member != nil:
		return *r.member, true
	case r.card != nil:
		return swarm.Member{ID: swarm.PeerID(r.id), Zone: r.card.Zone, Seed: r.card.Seed, Relay: r.card.Relay}, true
	}
	return ev, false
}

// setCard stores the card that a peer has sent. It then tells the core the zone and roles on the
// card, unless the core has got them from the topology.
func (p *Peers) setCard(id peer.ID, c wire.Card) {
	p.mu.Lock()
	r := p.remote(id)
	if r.card == nil {
		select {
		case <-r.cardKnown:
		default:
			close(r.cardKnown)
		}
	}
	r.card = &c
	ev, _ := r.event()
	described := r.member != nil
	p.mu.Unlock()
	if !described {
		p.cfg.Post(ev)
	}
}

// messagesLost tells the core that messages to or from a peer may have been lost. on is the
// connection of the stream that broke, nil if none was open. If another connection has replaced
// that one, the core gets Reconnected. Otherwise it gets MemberLost, and then Member if the peer is
// still connected.
func (p *Peers) messagesLost(id peer.ID, on network.Conn) {
	if on != nil && on.IsClosed() && p.isConnected(id) {
		p.cfg.Post(swarm.Reconnected{ID: swarm.PeerID(id)})
		return
	}
	p.cfg.Post(swarm.MemberLost{ID: swarm.PeerID(id)})
	if !p.isConnected(id) {
		return
	}
	if ev, known := p.Lookup(id); known {
		p.cfg.Post(ev)
	}
}

func (p *Peers) isConnected(id peer.ID) bool {
	return p.cfg.Host.Network().Connectedness(id) == network.Connected
}

// connected is called for each new connection. It tells the core that a member is there. If there
// was a connection with that peer already, this node's control stream moves to the best of them.
func (p *Peers) connected(n network.Network, c network.Conn) {
	another := len(n.ConnsToPeer(c.RemotePeer())) > 1
	p.mu.Lock()
	var ev swarm.Member
	known := false
	if r := p.byID[c.RemotePeer()]; r != nil {
		if r.member != nil {
			ev, known = r.event()
		}
		if r.out != nil && another {
			r.out.move()
		}
	}
	p.mu.Unlock()
	if known {
		p.cfg.Post(ev)
	}
}

// disconnected is called when a connection has ended. If it was the last one with the peer, the
// core learns at once, rather than after a time-out, that the peer is gone. A connection that has
// carried no control stream does not concern the core: in a large mesh most are only for the DHT.
func (p *Peers) disconnected(_ network.Network, c network.Conn) {
	id := c.RemotePeer()
	if p.isConnected(id) {
		return
	}
	p.mu.Lock()
	r := p.byID[id]
	talked := r != nil && (r.card != nil || r.in != nil || r.out != nil)
	if r != nil {
		if r.card != nil {
			r.card = nil // the peer may come back at another address
			r.cardKnown = make(chan struct{})
		}
		p.dropUnused(r)
	}
	p.mu.Unlock()
	if talked {
		p.cfg.Post(swarm.MemberLost{ID: swarm.PeerID(id)})
	}
}
