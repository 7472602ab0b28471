package store

import "github.com/opencontainers/go-digest"

// nameCounts counts claims on blobs that need not be in the store yet.
type nameCounts map[digest.Digest]int

func (c nameCounts) remove(d digest.Digest) {
	if c[d]--; c[d] <= 0 {
		delete(c, d)
	}
}

// Hold keeps blobs from eviction until Release, so that the last blob of an image does not evict the
// first. Unlike a Pin it is only in memory.
type Hold struct {
	s     *Store
	names map[digest.Digest]bool // guarded by Store.mu; nil after Release
}

// NewHold returns a Hold without blobs.
func (s *Store) NewHold() *Hold { return &Hold{s, make(map[digest.Digest]bool)} }

// Add adds a blob, which need not be in the store yet.
func (h *Hold) Add(d digest.Digest) {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	if h.names != nil && !h.names[d] {
		h.names[d] = true
		h.s.held[d]++
	}
}

// Release ends the hold. Later calls of its methods do nothing.
func (h *Hold) Release() {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	for d := range h.names {
		h.s.held.remove(d)
	}
	h.names = nil
}
