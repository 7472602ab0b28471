package tags

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// maxMirrors keeps a question below maxMessage.
const maxMirrors = 32

// mirrors returns a short hash for each mirror from which this node may have learned a tag.
func (t *Tags) mirrors(n Name) (hashes []string) {
	if t.cfg.Mirrors == nil {
		return nil
	}
	for _, url := range t.cfg.Mirrors(n) {
		sum := sha256.Sum256([]byte(url))
		hashes = append(hashes, hex.EncodeToString(sum[:8]))
	}
	return hashes
}

// mayTell reports whether a node with some mirrors has all that this node has.
func (t *Tags) mayTell(n Name, theirs []string) bool {
	return !slices.ContainsFunc(t.mirrors(n), func(own string) bool { return !slices.Contains(theirs, own) })
}
