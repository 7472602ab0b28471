package names

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/origin"
)

// errUnreached means that this node cannot connect to the registry, although the client perhaps
// can. The client may have a name server, a proxy or a mirror that this node lacks.
var errUnreached = fmt.Errorf("%w: meshd gets no connection to it", ErrAway)

const (
	// peerBlockedTimeout is how long another node's question waits for a registry to which this
	// node has never connected. It is short because that node's client has waited already, and
	// that node may ask a second trusted node.
	peerBlockedTimeout = 700 * time.Millisecond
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

// WithLikelyOwnWay marks the request of a client that probably asks the registry itself if the
// mirror fails. The request does not show whether meshd is the client's mirror or part of the
// image's name. It fails early only with ErrNeedsProxy.
func WithLikelyOwnWay(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownWayKey{}, likelyOwnWay)
}

// isLeftToClient reports whether a client should read a manifest from the registry itself, although
// a trusted node could download it. That is so if no node has the manifest and there is no seed.
// Nobody would then read its layers for this node, and the client would wait for them in vain.
func (r *Resolver) isLeftToClient(ctx context.Context, q Query, cause error) bool {
	if q.Kind != Manifest || q.by != client || !errors.Is(cause, errUnreached) {
		return false
	}
	return !r.mesh().Content.HasSeeds() && !r.isInMesh(ctx, q.Ref, q.Digest)
}

// leaveIfBlocked calls leave if the registry of a repository that this node has never read is
// blocked for peerBlockedTimeout. It returns when ctx ends.
func (r *Resolver) leaveIfBlocked(ctx context.Context, ref oci.Ref, leave func()) {
	if ref.Model || r.isReadable(ref) {
		return
	}
	for sleep.For(ctx, blockedCheckInterval) {
		if r.registries.BlockedFor(ref.Registry) >= peerBlockedTimeout {
			leave()
			return
		}
	}
}

// askIfReached calls ask. If the client can ask the registry itself (WithOwnWay), askIfReached
// returns errUnreached soon when this node cannot connect.
func askIfReached[V any](ctx context.Context, ask func(context.Context) (V, error)) (V, error) {
	if ctx.Value(ownWayKey{}) != certainOwnWay {
		return ask(ctx)
	}
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	value, err := ask(origin.WhenUnreached(ctx, func() { leave(errUnreached) }))
	if err != nil && errors.Is(context.Cause(ctx), errUnreached) {
		err = errUnreached
	}
	return value, err
}
