// Package blobid hides the names of blobs from the nodes that do not know them.
//
// The name of a blob contains its digest, and whoever knows the name can fetch the blob. So nodes
// talk about a blob by its id, a hash of the name, and prove that they know the name when they
// request a piece.
package blobid

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/opencontainers/go-digest"
)

// Of returns the id of the blob with a name. The names of package store have the form of a sha512
// digest, and ids that of a sha256 digest. The id of an id is that id.
func Of(name digest.Digest) digest.Digest {
	if !strings.HasPrefix(string(name), "sha512:") {
		return name
	}
	sum := sha256.Sum256([]byte("meshd blob id\x00" + name))
	return digest.Digest("sha256:" + hex.EncodeToString(sum[:]))
}

// Proof returns the text by which a node shows that it knows a name. It is of no use to other nodes.
func Proof(name digest.Digest, node string) string {
	mac := hmac.New(sha256.New, []byte(name))
	mac.Write([]byte(node))
	return hex.EncodeToString(mac.Sum(nil))
}

// IsProof reports whether proof is the Proof of a name and a node.
func IsProof(proof string, name digest.Digest, node string) bool {
	return hmac.Equal([]byte(proof), []byte(Proof(name, node)))
}
