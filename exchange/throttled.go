package exchange

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Nothing is prefetched from a registry that limits the rate of requests. If a seed reads for its
// hosts, only the seed sees the refusals, so it reports them to the hosts that ask it for blobs.

const (
	throttledTime = 5 * time.Minute // how long a seed's report counts
	maxThrottled  = 256             // registries that are remembered
)

var errThrottled = errors.New("recently rate limited by the registry")

// isThrottled reports whether a registry has recently rate limited this node or one of its seeds.
func (x *Exchange) isThrottled(registry string) bool {
	return x.throttled.has(registry) || x.cfg.Throttled(registry)
}

// tellThrottled answers a request for a blob with swarm.Throttled if the blob's registry has
// recently rate limited this node. For a private blob, it waits until that blob is held up
// (limitedseed.go).
func (x *Exchange) tellThrottled(ctx context.Context, to peer.ID, ask swarm.AskSeed) {
	watched := ask.Private && x.watchedAsks.TryAcquire(1)
	switch {
	case watched:
		x.workers.start(func() {
			defer x.watchedAsks.Release(1)
			if x.awaitHeldUp(ctx, ask) {
				x.sendThrottled(ctx, to, ask)
			}
		})
	case x.cfg.Throttled(ask.Origin.Registry):
		x.sendThrottled(ctx, to, ask)
	}
}

func (x *Exchange) sendThrottled(ctx context.Context, to peer.ID, ask swarm.AskSeed) {
	sent := x.peers.Send(ctx, to, swarm.Throttled{Digest: ask.Digest})
	if !sent {
		x.post(swarm.MemberLost{ID: swarm.PeerID(to)})
	}
}

// noteThrottled records a seed's report. It ignores reports about blobs that this node does not fetch.
func (x *Exchange) noteThrottled(ctx context.Context, seed peer.ID, m swarm.Throttled) {
	if p := x.pulls.get(m.Digest); p != nil {
		x.throttled.add(p.origins.responsible().Registry)
		x.leaveLimitedSeed(ctx, seed, p)
	}
}
