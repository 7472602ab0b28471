package store

import "crypto/sha256"

// Root returns what Partial.Root has returned before the blob was committed.
func (b *Blob) Root() Hash {
	h := sha256.New()
	for i := range b.Pieces() {
		piece := b.Hash(i)
		h.Write(piece[:])
	}
	return Hash(h.Sum(nil))
}
