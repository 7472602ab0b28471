package harness

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// KeyOf returns the key of the only object in the bucket that has the digest d, or "".
func (g *S3Server) KeyOf(d v1.Hash) string {
	keys, _ := fs.Glob(os.DirFS(g.Dir), "blobs/sha512/*"+d.Hex) // the pattern is valid
	if len(keys) != 1 {
		return ""
	}
	return keys[0]
}

// storedAs returns where a store keeps the blob of RegistryHost that has the digest d. The path is
// relative to its directory of blobs.
func storedAs(d fmt.Stringer) string {
	name, err := store.Scoped(RegistryHost, digest.Digest(d.String()))
	if err != nil {
		panic(err)
	}
	return filepath.Join(name.Algorithm().String(), name.Encoded())
}

// BlobFile returns the path of a complete blob of RegistryHost on the node's disk.
func (n *Node) BlobFile(d fmt.Stringer) string {
	return filepath.Join(n.Dir, "blobs", "blobs", storedAs(d))
}

// PartialFile is BlobFile for a blob that is not complete.
func (n *Node) PartialFile(d fmt.Stringer) string {
	return filepath.Join(n.Dir, "blobs", "partial", storedAs(d))
}
