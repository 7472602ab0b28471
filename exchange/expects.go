package exchange

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// loopPatience is how long the event loop may take to answer before it counts as stuck.
const loopPatience = 10 * time.Second

// question is an event that the loop handles by calling ask with the core, instead of stepping the
// core.
type question struct {
	swarm.Event
	ask func(*swarm.Core)
}

// Expects reports whether it is worth waiting for more bytes of a blob that is being fetched. The
// bytes may take minutes if the origin pauses, and a second read from that origin would be no
// faster.
func (x *Exchange) Expects(ctx context.Context, q fetch.Request) bool {
	return x.expects(ctx, storeName(q), q.OriginDown)
}

func (x *Exchange) expects(ctx context.Context, name digest.Digest, peersOnly bool) bool {
	return x.askCore(ctx, func(c *swarm.Core) bool { return c.Expects(name, peersOnly) })
}

// IsQueued reports whether a blob of the repository that is late is probably only queued. That is
// so if its registry limits downloads, or if other bytes of the repository are arriving.
func (x *Exchange) IsQueued(ctx context.Context, ref oci.Ref) bool {
	o := wire.OriginOf(ref)
	return x.isThrottled(o.Registry) || x.askCore(ctx, func(c *swarm.Core) bool { return c.Receives(o) })
}

// askCore calls ask in the event loop. It returns false if the loop is stuck or has ended.
func (x *Exchange) askCore(ctx context.Context, ask func(*swarm.Core) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, loopPatience)
	defer cancel()
	inbox, answer := x.events, make(chan bool, 1)
	for {
		select {
		case inbox <- question{ask: func(c *swarm.Core) { answer <- ask(c) }}:
			inbox = nil
		case yes := <-answer:
			return yes
		case <-x.ended:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
