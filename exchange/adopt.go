package exchange

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
)

// Adopt offers a blob of the store's external directory to clients and peers (store.Adopt). It
// announces the blob only in the DHT, because gossip about all old blobs of all nodes would cause
// too much traffic.
func (x *Exchange) Adopt(ctx context.Context, name digest.Digest) error {
	if err := x.store.AdoptContext(ctx, name); err != nil {
		return err
	}
	x.provide(name)
	return nil
}

// adoptFor adopts the blob that a client wants if Config.MayAdopt agrees, and reports whether it has.
func (x *Exchange) adoptFor(q fetch.Request) bool {
	if !q.From.Has(fetch.Containerd) || x.cfg.MayAdopt == nil || !x.cfg.MayAdopt(q) {
		return false
	}
	err := x.store.Adopt(storeName(q))
	if err == nil {
		x.announce(storeName(q), true)
	}
	return err == nil
}

// Busy reports whether any caller on this node waits for a blob that is being fetched.
func (x *Exchange) Busy() bool { return x.waiting.Load() > 0 }
