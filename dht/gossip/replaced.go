package gossip

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A new connection may replace an old one while the peer stays connected. pubsub then stops sending
// to the peer, in two ways:
//
//   - When our stream ends, pubsub forgets the peer's topics. If the peer has opened its new stream
//     already, it never names them again. subscriptions adds them to its next frame.
//   - pubsub opens our stream again only four times. reopenStream lifts that limit.

// reopenDelay gives pubsub time to notice that its stream has ended with a connection.
const reopenDelay = time.Second

// subscriptions remembers which of this node's topics each connected peer has subscribed to.
type subscriptions struct {
	topics []string // of this node

	mu     sync.Mutex // guards byPeer
	byPeer map[peer.ID]map[string]*pb.RPC_SubOpts
}

// repeat notes the subscriptions in a peer's frame, and adds the peer's earlier ones to the frame.
func (s *subscriptions) repeat(from peer.ID, rpc *pubsub.RPC) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.byPeer[from]
	if known == nil || slices.ContainsFunc(rpc.Subscriptions, beginsStream) {
		known = make(map[string]*pb.RPC_SubOpts)
	}
	for _, sub := range rpc.Subscriptions {
		if topic := sub.GetTopicid(); sub.GetSubscribe() && slices.Contains(s.topics, topic) {
			known[topic] = sub
		} else {
			delete(known, topic)
		}
	}
	if len(rpc.Subscriptions) > 0 {
		s.byPeer[from] = known
	}
	rpc.Subscriptions = slices.AppendSeq(rpc.Subscriptions, maps.Values(known))
}

// beginsStream reports whether a peer names its zone's topic. It does so once on each stream.
func beginsStream(sub *pb.RPC_SubOpts) bool {
	return sub.GetSubscribe() && strings.HasPrefix(sub.GetTopicid(), zoneTopicPrefix)
}

func (s *subscriptions) forget(id peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byPeer, id)
}

// reopenStream makes pubsub open a stream to a connected peer, unless it has one.
func (g *Gossip) reopenStream(id peer.ID) {
	emitter, err := g.host.EventBus().Emitter(new(event.EvtPeerProtocolsUpdated))
	if err != nil {
		log.Warnw("cannot resume gossip with a peer", "peer", id, "err", err)
		return
	}
	defer emitter.Close() //nolint:errcheck // it fails only if it is closed already
	_ = emitter.Emit(event.EvtPeerProtocolsUpdated{Peer: id, Added: pubsub.GossipSubDefaultProtocols})
}
