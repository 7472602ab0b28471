package exchange

import (
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
)

// Adopt offers a blob of the store's external directory to clients and peers (store.Adopt). It
// announces the blob only in the DHT, because gossip about all old blobs of all nodes would cause
// too much traffic.
func (x *Exchange) Adopt(ctx context.Context, name digest.Digest, public bool) error {
	if err := x.store.AdoptContext(ctx, name); err != nil {
		return err
	}
	if public {
		x.store.MarkPublic(name)
	}
	x.provide(name)
	return nil
}

// adoptFor adopts the blob that a client wants if Config.MayAdopt agrees, and reports whether it has.
func (x *Exchange) adoptFor(q fetch.Request) bool {
	if !q.From.Has(fetch.Containerd) || x.cfg.MayAdopt == nil || !x.cfg.MayAdopt(q) {
		return false
	}
	name := storeName(q)
	if x.store.Adopt(name) != nil {
		return false
	}
	if q.Authorization == "" { // MayAdopt has asked the registry
		x.store.MarkPublic(name)
	}
	x.announce(name, true)
	return true
}

// Busy reports whether any caller on this node waits for a blob that is being fetched.
func (x *Exchange) Busy() bool { return x.waiting.Load() > 0 }
