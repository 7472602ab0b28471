package names

import (
	"context"
	"errors"
	"fmt"

	"github.com/meshd-project/meshd/seed/origin"
)

// errUnreached means that this node may lack a way to the registry that the client has: a name
// server, a proxy or a mirror.
var errUnreached = fmt.Errorf("%w: meshd gets no connection to it", ErrAway)

type ownWayKey struct{}

// WithOwnWay marks the request of a client that asks the registry itself if the mirror fails, and
// any other request that should not wait for a registry without a connection.
func WithOwnWay(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownWayKey{}, true)
}

// askIfReached calls ask. For a client with a way of its own, it returns errUnreached soon if the
// registry gives no connection.
func askIfReached[V any](ctx context.Context, ask func(context.Context) (V, error)) (V, error) {
	if ctx.Value(ownWayKey{}) == nil {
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
