package file

import (
	"crypto/sha256"
	"fmt"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/crypto/argon2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// The cost of Argon2id, one of those that OWASP recommends. The names of stored files depend on it.
const (
	hashMemory = 12 << 10 // KiB
	hashPasses = 3
)

const maxHashes = 1024 // that a Hasher remembers

// Hasher hashes the headers of requests, which may have passwords. Other nodes see names that are
// made from these hashes, and know the key, so the hash is slow. It is safe for concurrent use.
type Hasher struct {
	key   func() []byte
	known *lru.Cache[[sha256.Size]byte, []byte] // by a fast hash, which never leaves the memory
	turn  sync.Mutex                            // held during a slow hash, to bound their memory
}

// NewHasher returns a Hasher with a key that may change. Nodes that share files need the same key.
func NewHasher(key func() []byte) *Hasher {
	return &Hasher{key: key, known: lrucache.New[[sha256.Size]byte, []byte](maxHashes)}
}

// sum returns the hash of a request's headers.
func (h *Hasher) sum(r Request) []byte {
	salt := sha256.Sum256(fmt.Appendf(nil, "meshd private file %q %q", h.key(), r.URL.Host))
	fast := sha256.Sum256(fmt.Appendf(salt[:], "%q", r.Header)) // fmt sorts maps
	if slow, ok := h.known.Get(fast); ok {
		return slow
	}
	h.turn.Lock()
	defer h.turn.Unlock()
	slow, ok := h.known.Get(fast)
	if !ok {
		slow = argon2.IDKey(fast[:], salt[:], hashPasses, hashMemory, 1, sha256.Size)
		h.known.Add(fast, slow)
	}
	return slow
}
