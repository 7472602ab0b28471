package gossip

import (
	"context"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"
)

const (
	relayLinger  = 30 * time.Second       // how long a former relay stays on the backbone
	forwardDelay = 150 * time.Millisecond // from one relay's turn to forward a message to the next
)

// backboneSub is this node's subscription to the backbone. Only heartbeat uses it.
type backboneSub struct {
	g             *Gossip
	sub           *pubsub.Subscription
	unneededSince time.Time // when this node stopped being a relay
}

// elect finds out whether this node is a relay now. It joins the backbone when the node becomes
// one, and leaves it relayLinger after another node has taken over. Seeds always stay on it. It
// returns the members that this node watches.
func (b *backboneSub) elect(ctx context.Context, eg *errgroup.Group) ([]peer.ID, error) {
	b.g.mu.Lock()
	relay, watched := b.g.table.isRelay(b.g.cfg.Zone, b.g.cfg.Relays, time.Now())
	changed := relay != b.g.relay
	b.g.relay = relay
	if changed {
		b.g.emit(func() { b.g.cfg.RelayChanged(relay) })
	}
	b.g.emit(func() { b.g.cfg.Elected(relay || b.g.cfg.Seed, watched) })
	b.g.mu.Unlock()
	if changed {
		wake(b.g.wakePresence)
	}
	switch on := relay || b.g.cfg.Seed; {
	case on:
		b.unneededSince = time.Time{}
		if b.sub != nil {
			return watched, nil
		}
		sub, err := b.g.backbone.Subscribe(pubsub.WithBufferSize(maxUnread))
		if err != nil {
			return nil, err
		}
		b.sub = sub
		eg.Go(func() error { return b.g.read(ctx, sub, true) })
	case b.sub != nil && b.unneededSince.IsZero():
		b.unneededSince = time.Now()
	case b.sub != nil && time.Since(b.unneededSince) > relayLinger:
		b.leave()
	}
	return watched, nil
}

func (b *backboneSub) leave() {
	if b.sub != nil {
		b.sub.Cancel() // ends its reader
		b.sub = nil
	}
}

// forward is a message from one topic that this relay will publish on its other topic, unless
// another relay does so first.
type forward struct {
	backbone bool   // publish on the backbone, else in the zone
	data     []byte // an encoded presence, to be published unchanged; or nil
	have     *have  // an announcement; or nil
}

// enqueueForward queues a message for this relay's other topic. The relays of a zone take turns,
// so that usually only the first one sends it. Their order depends on about, the peer that the
// message describes. mu is held.
func (g *Gossip) enqueueForward(r forward, about peer.ID) {
	place := 0
	mine := rank(string(about), g.self)
	for _, m := range g.table.members {
		forwards := (m.Relay || m.Seed) && !m.isReported()
		if forwards && m.Zone == g.cfg.Zone && rank(string(about), m.ID) > mine {
			place++
		}
	}
	g.forwards.add(r, time.Duration(place)*forwardDelay)
	wake(g.wakeFlush)
}

// publishForwards publishes the queued messages whose turn has come, each on its other topic. It
// returns the time until the next one is due.
func (g *Gossip) publishForwards(ctx context.Context) time.Duration {
	g.mu.Lock()
	due, wait := g.forwards.take(time.Now())
	g.mu.Unlock()
	for _, r := range due {
		switch {
		case r.have != nil:
			g.publishHave(ctx, *r.have, r.backbone)
		default:
			if err := g.topic(r.backbone).Publish(ctx, r.data); err != nil && ctx.Err() == nil {
				log.Debugw("cannot forward presence", "err", err)
			}
		}
	}
	return wait
}
