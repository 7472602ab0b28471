package exchange

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/meshd-project/meshd/internal/lrucache"
)

// recent is a set of limited size whose keys expire. It is safe for concurrent use.
type recent[K comparable] struct {
	added *lru.Cache[K, time.Time]
	ttl   time.Duration
}

func newRecent[K comparable](size int, ttl time.Duration) recent[K] {
	return recent[K]{lrucache.New[K, time.Time](size), ttl}
}

func (r recent[K]) add(key K) { r.added.Add(key, time.Now()) }

func (r recent[K]) has(key K) bool {
	at, ok := r.added.Get(key)
	return ok && time.Since(at) < r.ttl
}
