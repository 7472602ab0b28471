package content

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/send"
)

// Mesh is this node's disk, its peers and its seeds. exchange.Exchange describes the methods.
type Mesh interface {
	Source
	Stat(oci.Ref, digest.Digest) (size int64, ok bool)
	SizeFromRanges(fetch.Request) int64
	Has(fetch.Request) bool
	HasRoom([]fetch.Request) bool
	Offered(context.Context, fetch.Request) bool
	WorthPieces(context.Context, fetch.Request) bool
	Expects(context.Context, fetch.Request) bool
	IsQueued(context.Context, oci.Ref) bool
	NewKeeper(fetch.Request) exchange.Keeper
	AwaitTurn(ctx context.Context, q fetch.Request, maxWait time.Duration) (leave func())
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

// AwaitTurn implements Mesh.
func (x Exchange) AwaitTurn(ctx context.Context, q fetch.Request, maxWait time.Duration) (leave func()) {
	began := time.Now()
	if x.Has(q) || x.Settled(ctx) != nil {
		return func() {}
	}
	return x.Exchange.AwaitTurn(ctx, q, maxWait-time.Since(began))
}

// Open implements Mesh.
func (x Exchange) Open(ctx context.Context, q fetch.Request) (send.Content, error) {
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
