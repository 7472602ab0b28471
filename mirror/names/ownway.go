package names

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/seed/origin"
)

// errUnreached means that this node may lack a way to the registry that the client has: a name
// server, a proxy or a mirror.
var errUnreached = fmt.Errorf("%w: meshd gets no connection to it", ErrAway)

// errBlocked means the same, with enough evidence that an earlier response may serve.
var errBlocked = fmt.Errorf("%w: meshd gets no connection to it, and has never had one", ErrAway)

// These times apply to a registry that has never given this node a connection.
const (
	// blockedTimeout is how long dials may fail before the registry counts as blocked. One lost
	// packet takes a second.
	blockedTimeout = 2 * time.Second
	// peerBlockedTimeout is the same for another node's question. Its client has waited already, and
	// it may ask a second node.
	peerBlockedTimeout = 700 * time.Millisecond
	// redialTimeout is how long each request still waits, in case the registry has come back.
	redialTimeout = 400 * time.Millisecond
	// blockedCheckInterval is how often a waiting request looks at the dials.
	blockedCheckInterval = 50 * time.Millisecond
)

// ownWay says whether a client asks the registry itself if the mirror fails.
type ownWay uint8

const (
	likelyOwnWay ownWay = iota + 1
	certainOwnWay
)

type ownWayKey struct{}

// WithOwnWay marks the request of a client that asks the registry itself if the mirror fails, and
// any other request that should not wait for a registry without a connection.
func WithOwnWay(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownWayKey{}, certainOwnWay)
}

// WithLikelyOwnWay marks a request that looks the same whether meshd is the client's mirror or part
// of the image's name. It fails early only if the registry is blocked, and not if it is slow.
func WithLikelyOwnWay(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownWayKey{}, likelyOwnWay)
}

// shouldGoOwnWay reports whether a client to which the mesh has nothing to give should stop waiting.
func (r *Resolver) shouldGoOwnWay(ctx context.Context, ref oci.Ref) bool {
	return ctx.Value(ownWayKey{}) != nil && r.isBlocked(ref, blockedTimeout)
}

func (r *Resolver) isBlocked(ref oci.Ref, timeout time.Duration) bool {
	return !ref.Model && r.registries.BlockedFor(ref.Registry) >= timeout
}

// leaveIfBlocked waits for delay, and calls leave as soon as the registry has been blocked for
// timeout. It returns when ctx ends.
func (r *Resolver) leaveIfBlocked(ctx context.Context, ref oci.Ref, delay, timeout time.Duration, leave func()) {
	for ; sleep.For(ctx, delay); delay = blockedCheckInterval {
		if r.isBlocked(ref, timeout) {
			leave()
			return
		}
	}
}

// askIfReached calls ask. For a client with a way of its own, it returns errUnreached soon if the
// registry gives no connection.
func askIfReached[V any](ctx context.Context, r *Resolver, ref oci.Ref, ask func(context.Context) (V, error)) (V, error) {
	if ctx.Value(ownWayKey{}) != certainOwnWay {
		return ask(ctx)
	}
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	go r.leaveIfBlocked(ctx, ref, blockedCheckInterval, blockedTimeout, func() { leave(errUnreached) })
	value, err := ask(origin.WhenUnreached(ctx, func() { leave(errUnreached) }))
	if err != nil && errors.Is(context.Cause(ctx), errUnreached) {
		err = errUnreached
	}
	return value, err
}
