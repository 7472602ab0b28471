package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	pb "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/util"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/share"
)

const (
	maxForwarded   = 4096 // control connections of others that a node forwards
	maxForwardedOf = 128  // of these, dialed by one peer
	forwardTimeout = 5 * time.Second
	maxHopMessage  = 4096 // bytes
	forwardBuffer  = 4096 // bytes, for each direction

	publicDelay  = 250 * time.Millisecond // lets a private address win, whose traffic costs nothing
	forwardDelay = 500 * time.Millisecond // lets a direct connection win
)

// ViaMember is the address that stands for "through a member that is connected to both". A node
// that others cannot dial has it among its addresses.
var ViaMember = multiaddr.StringCast("/p2p-circuit")

// Forwarder returns the member through which a connection with this remote address goes, "" if it
// is a direct one.
func Forwarder(remote multiaddr.Multiaddr) peer.ID {
	if n := len(remote); n >= 2 && remote[n-1].Code() == multiaddr.P_CIRCUIT {
		id, _ := peer.IDFromP2PAddr(remote[:n-1])
		return id
	}
	return ""
}

// DirectConn returns the newest connection to a peer that no member forwards, nil if there is
// none.
func DirectConn(n network.Network, id peer.ID) network.Conn {
	for _, c := range slices.Backward(n.ConnsToPeer(id)) {
		if !c.IsClosed() && Forwarder(c.RemoteMultiaddr()) == "" {
			return c
		}
	}
	return nil
}

// rankAddrs says when to dial each address of a peer: private ones first, ViaMember last. If all
// dials so far have failed, libp2p begins the next one at once.
func rankAddrs(addrs []multiaddr.Multiaddr) []network.AddrDelay {
	private := slices.ContainsFunc(addrs, manet.IsPrivateAddr)
	ranked := swarm.DefaultDialRanker(addrs)
	for i, r := range ranked {
		switch {
		case r.Addr.Equal(ViaMember):
			ranked[i].Delay = forwardDelay
		case private && manet.IsPublicAddr(r.Addr):
			ranked[i].Delay += publicDelay
		}
	}
	return ranked
}

// viaTransport dials ViaMember, with libp2p's client for circuits. The two ends prove the mesh key
// and their identities to each other, so the member between them can neither read nor change
// anything.
type viaTransport struct {
	*client.Client
	keys       *Keyring
	forwarders func(to peer.ID) []peer.ID
}

// addForwarding lets a host dial and accept connections through members, and forward those of
// others.
func addForwarding(h host.Host, sw *swarm.Swarm, up transport.Upgrader, c HostConfig) error {
	circuits, err := client.New(h, up)
	if err != nil {
		return err
	}
	if err := sw.AddTransport(&viaTransport{circuits, c.MeshKeys, c.Forwarders}); err != nil {
		return err
	}
	if err := sw.AddListenAddr(ViaMember); err != nil {
		return err
	}
	circuits.Start()
	f := &forwarding{host: h, slots: share.New(maxForwarded, maxForwardedOf)}
	h.SetStreamHandler(proto.ProtoIDv2Hop, f.serve)
	return nil
}

// CanDial implements transport.Transport.
func (t *viaTransport) CanDial(a multiaddr.Multiaddr) bool { return a.Equal(ViaMember) }

// Dial implements transport.Transport. This node chooses the members, whatever the address says.
func (t *viaTransport) Dial(ctx context.Context, _ multiaddr.Multiaddr, to peer.ID) (c transport.CapableConn, err error) {
	err = errors.New("no other member is connected")
	for _, via := range t.forwarders(to) {
		if c, err = t.dialVia(ctx, via, to); err == nil || ctx.Err() != nil {
			return c, err
		}
	}
	return nil, fmt.Errorf("no member forwards a connection: %w", err)
}

func (t *viaTransport) dialVia(ctx context.Context, via, to peer.ID) (c transport.CapableConn, err error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "forward"), forwardTimeout)
	defer cancel()
	addr, err := multiaddr.NewMultiaddr("/p2p/" + via.String() + ViaMember.String())
	if err != nil {
		return nil, err
	}
	for _, key := range t.keys.all() {
		if c, err = t.Client.Dial(context.WithValue(ctx, dialKey{}, key), addr, to); !errors.Is(err, ErrOtherKey) {
			break
		}
	}
	return c, err
}

// forwarding joins two peers of this node that cannot dial each other. It speaks libp2p's protocol
// for circuits, but unlike libp2p's relay it wants no reservations: every member may use it, and
// two members may find out only when they need each other that they have no direct way. It never
// dials.
type forwarding struct {
	host  host.Host
	slots *share.Slots
}

func (f *forwarding) serve(from network.Stream) {
	defer func() { _ = from.Reset() }()
	release, ok := f.slots.Try(string(from.Conn().RemotePeer()))
	if !ok {
		return
	}
	defer release()
	_ = from.SetDeadline(time.Now().Add(forwardTimeout))
	to, err := f.connect(from)
	if err != nil {
		log.Debugw("cannot forward a control connection", "peer", from.Conn().RemotePeer(), "err", err)
		return
	}
	defer func() { _ = to.Reset() }()
	if util.NewDelimitedWriter(from).WriteMsg(&pb.HopMessage{Type: pb.HopMessage_STATUS.Enum(), Status: pb.Status_OK.Enum()}) != nil {
		return
	}
	_, _ = from.SetDeadline(time.Time{}), to.SetDeadline(time.Time{})
	ended := make(chan struct{}, 2)
	pass := func(w io.Writer, r io.Reader) {
		_, _ = io.CopyBuffer(w, r, make([]byte, forwardBuffer))
		ended <- struct{}{}
	}
	go pass(from, to)
	go pass(to, from)
	<-ended
}

// connect reads whom a peer wants, and returns a stream that this one has accepted.
func (f *forwarding) connect(from network.Stream) (network.Stream, error) {
	var want pb.HopMessage
	r := util.NewDelimitedReader(from, maxHopMessage)
	defer r.Close()
	if err := r.ReadMsg(&want); err != nil {
		return nil, err
	}
	dest, err := util.PeerToPeerInfoV2(want.GetPeer())
	if err != nil || want.GetType() != pb.HopMessage_CONNECT {
		return nil, errors.New("no request to connect")
	}
	if Forwarder(from.Conn().RemoteMultiaddr()) != "" || DirectConn(f.host.Network(), dest.ID) == nil {
		return nil, errors.New("not connected directly to both")
	}
	ctx, cancel := context.WithTimeout(network.WithNoDial(context.Background(), "forward"), forwardTimeout)
	defer cancel()
	to, err := f.host.NewStream(ctx, dest.ID, proto.ProtoIDv2Stop)
	if err != nil {
		return nil, err
	}
	if err := offerConn(to, from.Conn().RemotePeer()); err != nil {
		return nil, errors.Join(err, to.Reset())
	}
	return to, nil
}

// offerConn asks the peer at the other end of a stream to take it as a connection from another
// peer.
func offerConn(to network.Stream, from peer.ID) error {
	_ = to.SetDeadline(time.Now().Add(forwardTimeout))
	offer := pb.StopMessage{Type: pb.StopMessage_CONNECT.Enum(), Peer: util.PeerInfoToPeerV2(peer.AddrInfo{ID: from})}
	if err := util.NewDelimitedWriter(to).WriteMsg(&offer); err != nil {
		return err
	}
	var answer pb.StopMessage
	r := util.NewDelimitedReader(to, maxHopMessage)
	defer r.Close()
	if err := r.ReadMsg(&answer); err != nil {
		return err
	}
	if answer.GetStatus() != pb.Status_OK {
		return fmt.Errorf("refused: %s", answer.GetStatus())
	}
	return nil
}

// tcpNetwork is a swarm that does not list ViaMember among the addresses on which it listens, and that
// tells full peers from dead ones (full.go).
type tcpNetwork struct {
	*swarm.Swarm
	full *lru.Cache[peer.ID, struct{}] // peers that were full at the last dial
}

// ListenAddresses implements network.Network.
func (n tcpNetwork) ListenAddresses() []multiaddr.Multiaddr {
	return slices.DeleteFunc(n.Swarm.ListenAddresses(), ViaMember.Equal)
}

// ClearBackoff lets the next dial to a peer begin at once. It is for callers with pauses of their
// own.
func ClearBackoff(h host.Host, id peer.ID) {
	if s, ok := h.Network().(interface{ Backoff() *swarm.DialBackoff }); ok {
		s.Backoff().Clear(id)
	}
}
