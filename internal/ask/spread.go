package ask

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/share"
)

const (
	spreadTimeout   = 5 * time.Second // for one exchange
	spreadInterval  = time.Minute     // between two exchanges with a random peer
	maxQueued       = 1024            // peers waiting for an exchange
	exchangesAtOnce = 8

	// A node of a large mesh dials many peers for one request each. The first newPeerBurst of them get
	// an exchange, and then one in each newPeerInterval.
	newPeerBurst    = 64
	newPeerInterval = 10 * time.Second
)

// Spread keeps a list that all nodes share up to date, until ctx is done. exchange sends this
// node's list to a peer and takes the peer's. Spread calls it for peers that this node connects
// to, for all connected peers when changed gets a value, and for a random peer every minute. So a
// change reaches all nodes within seconds, and reaches absent nodes when they return.
func Spread(ctx context.Context, h host.Host, changed <-chan struct{}, exchange func(context.Context, peer.ID) error) {
	queue := make(chan peer.ID, maxQueued)
	offer := func(p peer.ID) {
		select {
		case queue <- p:
		default: // a later exchange with a random peer makes up for it
		}
	}
	newPeers := rate.NewLimiter(rate.Every(newPeerInterval), newPeerBurst)
	notifiee := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if c.Stat().Direction == network.DirOutbound && (h.ConnManager().IsProtected(c.RemotePeer(), "") || newPeers.Allow()) {
			offer(c.RemotePeer())
		}
	}}
	h.Network().Notify(notifiee)
	defer h.Network().StopNotify(notifiee)
	offerAll := func() {
		for _, p := range h.Network().Peers() {
			offer(p)
		}
	}
	offerAll()
	running := exchanges{exchange: exchange, slots: share.New(exchangesAtOnce, 1)}
	defer running.all.Wait()
	ticker := time.NewTicker(spreadInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-queue:
			running.start(ctx, p)
		case <-changed:
			offerAll()
		case <-ticker.C:
			if peers := h.Network().Peers(); len(peers) > 0 {
				offer(peers[rand.IntN(len(peers))])
			}
		}
	}
}

// exchanges runs one exchange at a time with each peer, so that a peer that hangs holds one slot.
type exchanges struct {
	exchange func(context.Context, peer.ID) error
	slots    *share.Slots
	waiting  sync.Map // the peers whose next exchange waits for a slot
	all      sync.WaitGroup
}

// start begins an exchange with a peer. It does nothing if an exchange with that peer is waiting,
// because that one will send the newest list.
func (e *exchanges) start(ctx context.Context, p peer.ID) {
	if _, ok := e.waiting.LoadOrStore(p, nil); ok {
		return
	}
	e.all.Go(func() {
		release, err := e.slots.Wait(ctx, string(p))
		if err != nil {
			return
		}
		defer release()
		e.waiting.Delete(p)
		ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "spread"), spreadTimeout)
		defer cancel()
		if err := e.exchange(ctx, p); err != nil {
			log.Debugw("exchange with a peer failed", "peer", p, "err", err)
		}
	})
}
