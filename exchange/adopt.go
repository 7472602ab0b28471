package exchange

import (
	"context"

	"github.com/opencontainers/go-digest"
)

// Adopt offers a blob of the store's external directory to clients and peers (store.Adopt). Only the DHT
// is told: gossip about all old blobs of all nodes would be too much.
func (x *Exchange) Adopt(ctx context.Context, name digest.Digest) error {
	if err := x.store.AdoptContext(ctx, name); err != nil {
		return err
	}
	x.provide(name)
	return nil
}

// Busy reports whether anybody on this node waits for a blob that is on its way.
func (x *Exchange) Busy() bool { return x.waiting.Load() > 0 }
