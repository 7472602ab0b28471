package harness

import (
	"fmt"
	"path/filepath"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// StoredAs returns where stores and buckets keep the blob of RegistryHost that has the digest d. The
// path is relative to their directory of blobs.
func StoredAs(d fmt.Stringer) string {
	name, err := store.Scoped(RegistryHost, digest.Digest(d.String()))
	if err != nil {
		panic(err)
	}
	return filepath.Join(name.Algorithm().String(), name.Encoded())
}

// BlobFile returns the path of a complete blob of RegistryHost on the node's disk.
func (n *Node) BlobFile(d fmt.Stringer) string {
	return filepath.Join(n.Dir, "blobs", "blobs", StoredAs(d))
}

// PartialFile is BlobFile for a blob that is not complete.
func (n *Node) PartialFile(d fmt.Stringer) string {
	return filepath.Join(n.Dir, "blobs", "partial", StoredAs(d))
}
