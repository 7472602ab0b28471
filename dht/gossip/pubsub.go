package gossip

import (
	"context"
	"crypto/sha256"
	"errors"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/meshd-project/meshd/internal/meshproto"
)

const zoneTopicPrefix = "/meshd/" + meshproto.Version + "/zone/"

func (g *Gossip) join(ctx context.Context) error {
	names := []string{zoneTopicPrefix + g.cfg.Zone, "/meshd/" + meshproto.Version + "/backbone"}
	g.subscriptions = &subscriptions{topics: names, byPeer: make(map[peer.ID]map[string]*pb.RPC_SubOpts)}
	params := pubsub.DefaultGossipSubParams()
	params.D, params.Dlo, params.Dhi, params.Dout, params.Dscore = 4, 3, 6, 1, 3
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
		pubsub.WithRawTracer(tracer{&g.traffic, g.host.ConnManager(), names}),
		pubsub.WithAppSpecificRpcInspector(func(from peer.ID, rpc *pubsub.RPC) error {
			g.traffic.in.Add(int64(proto.Size(&rpc.RPC))) // before repeat adds to the frame
			g.subscriptions.repeat(from, rpc)
			return nil
		}),
	)
	if err != nil {
		return err
	}
	var topics [2]*pubsub.Topic
	for i, name := range names {
		if err := ps.RegisterTopicValidator(name, g.validate, pubsub.WithValidatorInline(true)); err != nil {
			return err
		}
		if topics[i], err = ps.Join(name); err != nil {
			return err
		}
	}
	g.zone, g.backbone = topics[0], topics[1]
	g.zoneSub, err = g.zone.Subscribe(pubsub.WithBufferSize(512))
	return err
}

func messageID(m *pb.Message) string {
	h := sha256.New()
	h.Write([]byte(m.GetTopic()))
	h.Write([]byte{0})
	h.Write(m.GetData())
	return string(h.Sum(nil)[:16])
}

// validate tells pubsub whether to deliver and forward a message: not if it is malformed, or if
// the neighbour that sent it has exceeded its limit. It runs on pubsub's workers.
func (g *Gossip) validate(_ context.Context, from peer.ID, m *pubsub.Message) pubsub.ValidationResult {
	msg, err := decode(m.GetData())
	if err != nil {
		if g.limits.of(from).warnings.Allow() {
			log.Warnw("invalid gossip message", "peer", from, "err", err)
		}
		return pubsub.ValidationReject
	}
	if from != g.self && !g.limits.of(from).allow(msg) {
		return pubsub.ValidationIgnore
	}
	m.ValidatorData = msg
	return pubsub.ValidationAccept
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
		switch msg := m.ValidatorData.(type) {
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
