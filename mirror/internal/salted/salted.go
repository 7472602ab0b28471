// Package salted makes map keys of secrets.
package salted

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
)

// Hash is a map key made of strings, such as credentials, that must not be kept themselves.
type Hash [sha256.Size]byte

// Hasher makes hashes. Each has a random salt, so that nobody can guess credentials from a
// hash.
type Hasher struct{ salt [32]byte }

// New returns a Hasher with a salt of its own.
func New() Hasher {
	var h Hasher
	_, _ = rand.Read(h.salt[:]) // never fails since Go 1.24
	return h
}

// Sum hashes the parts with their lengths, so that ("a", "bc") and ("ab", "c") differ.
func (h Hasher) Sum(parts ...string) Hash {
	buf := make([]byte, 0, 512)
	buf = append(buf, h.salt[:]...)
	for _, p := range parts {
		buf = binary.AppendUvarint(buf, uint64(len(p)))
		buf = append(buf, p...)
	}
	return sha256.Sum256(buf)
}

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(h)) {
		return hex.ErrLength
	}
	_, err := hex.Decode(h[:], text)
	return err
}
