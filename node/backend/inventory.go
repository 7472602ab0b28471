package backend

import (
	"context"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// Name returns the name in the store of a manifest, a blob or a model's file. It returns "" for an
// invalid digest, which the store refuses.
func Name(ref oci.Ref, d digest.Digest) digest.Digest {
	name, _ := store.Name(ref.Encoded().Registry, d)
	return name
}

// Inventory tells which blobs the mesh has. It implements names.Inventory.
type Inventory struct {
	Mesh *Mesh
	// AtPeers is Count for the other nodes.
	AtPeers func(ctx context.Context, blobs []fetch.Copy) int
}

// Name implements names.Inventory.
func (Inventory) Name(ref oci.Ref, d digest.Digest) digest.Digest { return Name(ref, d) }

// IsHere implements names.Inventory.
func (i Inventory) IsHere(c fetch.Copy) bool { return i.Mesh.has(c) }

// Count implements names.Inventory.
func (i Inventory) Count(ctx context.Context, blobs []fetch.Copy) int {
	elsewhere := slices.DeleteFunc(slices.Clone(blobs), i.IsHere)
	return len(blobs) - len(elsewhere) + i.AtPeers(ctx, elsewhere)
}

func (b *Mesh) has(c fetch.Copy) bool {
	info, _ := b.Store.Stat(c.Name)
	return info.Complete && (info.Public || c.Private)
}
