package backend

import (
	"context"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Inventory tells which blobs the mesh has. It implements names.Inventory.
type Inventory struct {
	Mesh *Mesh
	// AtPeers is Count for the other nodes.
	AtPeers func(ctx context.Context, blobs [][]digest.Digest) int
}

// PrivateName implements names.Inventory.
func (Inventory) PrivateName(ref oci.Ref, d digest.Digest) digest.Digest {
	name, err := PrivateName(ref, d)
	if err != nil {
		return d // such a blob has no private copies
	}
	return name
}

// IsHere implements names.Inventory.
func (i Inventory) IsHere(name digest.Digest) bool { return i.Mesh.has(name) }

// Count implements names.Inventory.
func (i Inventory) Count(ctx context.Context, blobs [][]digest.Digest) int {
	elsewhere := slices.DeleteFunc(slices.Clone(blobs), func(names []digest.Digest) bool { return slices.ContainsFunc(names, i.IsHere) })
	return len(blobs) - len(elsewhere) + i.AtPeers(ctx, elsewhere)
}
