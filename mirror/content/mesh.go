package content

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/send"
)

// Mesh is this node's disk, its peers and its seeds. exchange.Exchange describes the methods.
type Mesh interface {
	Source
	Stat(digest.Digest) (size int64, ok bool)
	Has(fetch.Request) bool
	HasRoom([]fetch.Request) bool
	Offered(context.Context, fetch.Request) bool
	WorthPieces(context.Context, fetch.Request) bool
	Expects(context.Context, fetch.Request) bool
	IsQueued(context.Context, oci.Ref) bool
}

// Exchange implements Mesh. A node that has just started looks for its peers before it fetches.
type Exchange struct {
	*exchange.Exchange
	// Settled returns when the node has found the mesh, or has given up waiting for it.
	Settled func(context.Context) error
}

// Offered implements Mesh.
func (x Exchange) Offered(ctx context.Context, q fetch.Request) bool {
	return x.Settled(ctx) == nil && x.Exchange.Offered(ctx, q)
}

// WorthPieces implements Mesh.
func (x Exchange) WorthPieces(ctx context.Context, q fetch.Request) bool {
	return x.Settled(ctx) != nil || x.Exchange.WorthPieces(ctx, q)
}

// Prefetch implements mirror.Prefetcher.
func (x Exchange) Prefetch(ctx context.Context, q fetch.Request) (wait func() error) {
	if err := x.Settled(ctx); err != nil {
		return func() error { return err }
	}
	return x.Exchange.Prefetch(ctx, q)
}

// privateHeadStart is how long the search for a private copy runs before the public copy is looked
// for too.
const privateHeadStart = 500 * time.Millisecond

// Open implements Mesh. It takes the public copy of a private blob if peers deliver that first: a host
// that has the public base of an image never fetches it under the private name.
func (x Exchange) Open(ctx context.Context, q fetch.Request) (send.Content, error) {
	switch {
	case q.PublicName == "":
		return x.open(ctx, q)
	case x.Has(q.PublicCopy()):
		return x.open(ctx, q.PublicCopy())
	}
	ctx, found := context.WithCancel(ctx)
	defer found()
	var public send.Content
	var search sync.WaitGroup
	search.Go(func() {
		if sleep.For(ctx, privateHeadStart) {
			public, _ = x.open(ctx, q.PublicCopy())
		}
		if public != nil {
			found()
		}
	})
	private, err := x.open(ctx, q)
	if err == nil || errors.Is(err, store.ErrNoSpace) || oci.IsRefusal(err) {
		found()
	}
	search.Wait()
	if public == nil {
		return private, err
	}
	if err == nil {
		_ = private.Close()
	}
	return public, nil
}

func (x Exchange) open(ctx context.Context, q fetch.Request) (send.Content, error) {
	if !x.Has(q) {
		if err := x.Settled(ctx); err != nil {
			return nil, err
		}
	}
	h, err := x.Exchange.Open(ctx, q)
	if err != nil {
		return nil, err
	}
	return h, nil
}
