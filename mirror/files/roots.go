package files

import (
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/lrucache"
)

// roots is what this node remembers of the contents of files. A root is a hash over all pieces of
// a file. It is safe for concurrent use.
type roots struct {
	mu    sync.Mutex                            // makes each change of first one step
	first *lru.Cache[digest.Digest, sealedRoot] // what this node was told first, as a witness

	own       *lru.Cache[digest.Digest, store.Hash] // what this node has last sealed
	disproved *lru.Cache[digest.Digest, store.Hash] // what the origin has last contradicted
}

// sealedRoot is the first root that this node was told for a file.
type sealedRoot struct {
	root store.Hash
	at   time.Time
}

func newRoots() *roots {
	return &roots{
		first:     lrucache.New[digest.Digest, sealedRoot](maxSeals),
		own:       lrucache.New[digest.Digest, store.Hash](maxSeals),
		disproved: lrucache.New[digest.Digest, store.Hash](maxSeals),
	}
}

// witness returns the first root that this node was told for a file within sealTTL. If it was told
// none, it remembers and returns the given root.
func (rs *roots) witness(name digest.Digest, root store.Hash) store.Hash {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if s, ok := rs.first.Get(name); ok && time.Since(s.at) < sealTTL {
		return s.root
	}
	rs.first.Add(name, sealedRoot{root: root, at: time.Now()})
	return root
}

// disprove notes that the origin sends another content than the one with this root. If that was
// the first root, the next one takes its place.
func (rs *roots) disprove(name digest.Digest, root store.Hash) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.disproved.Add(name, root)
	if s, ok := rs.first.Peek(name); ok && s.root == root {
		rs.first.Remove(name)
	}
}
