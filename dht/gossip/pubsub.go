package gossip

import (
	"context"
	"crypto/sha256"
	"errors"
	"slices"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/meshd-project/meshd/internal/meshproto"
)

const zoneTopicPrefix = "/meshd/" + meshproto.Version + "/zone/"

// maxUnread is how many messages of a topic may wait for read. pubsub drops further ones, and does
// not accept them again. So there is room for a burst from each neighbour in the topic's mesh.
const maxUnread = maxMeshPeers * messageBurst

// maxMeshPeers is the most neighbours with which gossipsub exchanges all messages of a topic.
const maxMeshPeers = 6

func (g *Gossip) join(ctx context.Context) error {
	names := []string{zoneTopicPrefix + g.cfg.Zone, "/meshd/" + meshproto.Version + "/backbone"}
	g.subscriptions = &subscriptions{topics: names, byPeer: make(map[peer.ID]map[string]*pb.RPC_SubOpts)}
	params := pubsub.DefaultGossipSubParams()
	params.D, params.Dlo, params.Dhi, params.Dout, params.Dscore = 4, 3, maxMeshPeers, 1, 3
	// Lists of recent messages (IHAVE) go to two neighbours outside of the topic's gossipsub mesh,
	// for two heartbeats.
	params.Dlazy, params.GossipFactor, params.HistoryGossip = 2, 0, 2
	ps, err := pubsub.NewGossipSub(ctx, g.host,
		pubsub.WithGossipSubParams(params),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(),
		pubsub.WithMessageIdFn(messageID),
		pubsub.WithMaxMessageSize(64<<10), // of a frame, which has several messages and control data
		pubsub.WithPeerOutboundQueueSize(128),
		pubsub.WithRawTracer(tracer{&g.traffic, &g.limits, g.host.ConnManager(), names}),
		pubsub.WithAppSpecificRpcInspector(func(from peer.ID, rpc *pubsub.RPC) error {
			g.traffic.in.Add(int64(proto.Size(&rpc.RPC))) // before the next two calls change the frame
			g.screen(from, rpc)
			g.subscriptions.repeat(from, rpc)
			return nil
		}),
	)
	if err != nil {
		return err
	}
	var topics [2]*pubsub.Topic
	for i, name := range names {
		if topics[i], err = ps.Join(name); err != nil {
			return err
		}
	}
	g.zone, g.backbone = topics[0], topics[1]
	g.zoneSub, err = g.zone.Subscribe(pubsub.WithBufferSize(maxUnread))
	return err
}

func messageID(m *pb.Message) string {
	h := sha256.New()
	h.Write([]byte(m.GetTopic()))
	h.Write([]byte{0})
	h.Write(m.GetData())
	return string(h.Sum(nil)[:16])
}

// screen removes those messages from a neighbour's frame that are malformed or exceed the
// neighbour's limits. pubsub delivers and forwards the others before it takes the next frame.
//
// A validator of pubsub cannot do this job. It runs after pubsub has marked the message as seen, so
// dropping one neighbour's copy would drop those of all others. And its queue overflows in a burst.
func (g *Gossip) screen(from peer.ID, rpc *pubsub.RPC) {
	if len(rpc.Publish) == 0 {
		return
	}
	limits := g.limits.of(from)
	left := limits.allowance()
	rpc.Publish = slices.DeleteFunc(rpc.Publish, func(m *pb.Message) bool {
		msg, err := decode(m.GetData())
		if err != nil {
			g.traffic.rejected.Add(1)
			if limits.warnings.Allow() {
				log.Warnw("invalid gossip message", "peer", from, "err", err)
			}
			return true
		}
		fits := left.take(msg)
		if !fits {
			g.traffic.dropped.Add(1)
		}
		return !fits
	})
}

// read passes the messages of a topic to handlePresence and handleHave until ctx is done.
func (g *Gossip) read(ctx context.Context, sub *pubsub.Subscription, backbone bool) error {
	for {
		m, err := sub.Next(ctx)
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, pubsub.ErrSubscriptionCancelled) {
				return nil
			}
			return err
		}
		msg, err := decode(m.GetData())
		if err != nil { // screen has checked all messages but this node's own
			log.Warnw("invalid gossip message", "peer", m.ReceivedFrom, "err", err)
			continue
		}
		switch msg := msg.(type) {
		case presence:
			g.handlePresence(msg, m.GetData(), backbone)
		case have:
			g.handleHave(msg, backbone)
		}
	}
}

func (g *Gossip) topic(backbone bool) *pubsub.Topic {
	if backbone {
		return g.backbone
	}
	return g.zone
}
