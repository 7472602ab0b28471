package exchange

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/opencontainers/go-digest"
)

// provideDelay is how long a node waits before it announces a new blob in the DHT. The layers of an
// image then share their DHT messages, and these messages do not slow down the pull. Gossip
// announces a blob at once.
const provideDelay = 5 * time.Second

// announce tells gossip that this node has a blob, or if holding is false, that it is bringing the
// blob into the zone. The DHT is told later, and only if the blob is still in the store.
func (x *Exchange) announce(d digest.Digest, holding bool) {
	if x.gossip != nil {
		x.gossip.Announce(d, holding)
	}
	if holding {
		x.provideLater(d)
	}
}

// provideLater calls provide after at most provideDelay.
func (x *Exchange) provideLater(d digest.Digest) {
	if x.providers != nil && x.newBlobs.add(d) {
		time.AfterFunc(provideDelay, func() {
			for _, d := range x.newBlobs.take() {
				x.provide(d)
			}
		})
	}
}

// provide announces a stored blob in the DHT. A partial blob is announced only in this zone.
func (x *Exchange) provide(d digest.Digest) {
	if b, err := x.store.Stat(d); err == nil {
		x.provideStored(b)
	}
}

func (x *Exchange) provideStored(b store.Info) {
	switch {
	case x.providers == nil:
	case b.Complete:
		x.providers.Provide(b.Digest)
	case b.Have > 0:
		x.providers.ProvidePart(b.Digest)
	}
}

// newBlobs gathers the blobs that arrive within provideDelay after a first one.
type newBlobs struct {
	mu   sync.Mutex
	list []digest.Digest
}

func (n *newBlobs) add(d digest.Digest) (first bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(n.list, d)
	return len(n.list) == 1
}

func (n *newBlobs) take() []digest.Digest {
	n.mu.Lock()
	defer n.mu.Unlock()
	list := n.list
	n.list = nil
	return list
}

// maxGossiped is how many of the blobs on disk a node announces by gossip, which every member has
// to read. They fit into one message. The others are found in the DHT.
const maxGossiped = 64

// These times say when a node that has just started announces the blobs on its disk. It has to do
// so soon, because until then no peer knows that the restarted node has them.
const (
	peerPoll      = 500 * time.Millisecond // how often to look for the first peer
	firstAnnounce = time.Second            // after the first peer; gossip has neighbours by then
	nextAnnounce  = 15 * time.Second       // after the first announcement, for peers that came later
)

// reannounceStored announces the blobs on disk: twice soon after the first peer was seen, and then
// every Config.Reannounce, because gossip forgets them.
func (x *Exchange) reannounceStored(ctx context.Context) {
	if x.cfg.Reannounce < 0 {
		return
	}
	for x.peers.Count() == 0 {
		if !sleep.For(ctx, min(peerPoll, x.cfg.Reannounce)) {
			return
		}
	}
	pauses := []time.Duration{firstAnnounce, nextAnnounce, x.cfg.Reannounce}
	for i := 0; sleep.For(ctx, min(pauses[min(i, 2)], x.cfg.Reannounce)); i++ {
		x.announceStored()
	}
}

// announceStored tells the DHT of all blobs, and gossip of the complete ones that were used last.
func (x *Exchange) announceStored() {
	blobs := x.store.ListForPeers()
	for _, b := range blobs {
		x.provideStored(b)
	}
	if x.gossip == nil || x.peers.Count() == 0 {
		return
	}
	blobs = slices.DeleteFunc(blobs, func(b store.Info) bool { return !b.Complete })
	slices.SortFunc(blobs, func(a, b store.Info) int { return b.Used.Compare(a.Used) })
	for _, b := range blobs[:min(len(blobs), maxGossiped)] {
		x.gossip.Announce(b.Digest, true)
	}
}
