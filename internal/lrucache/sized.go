package lrucache

import (
	"math"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
)

// Sized is a cache whose limit is in bytes. It is safe for concurrent use.
type Sized[K comparable, V any] struct {
	limit   int
	entries *lru.Cache[K, sized[V]]

	mu    sync.Mutex // guards bytes, and is held to add or remove an entry
	bytes int        // of all entries; at most limit
}

type sized[V any] struct {
	value V
	bytes int
}

// NewSized returns a cache of at most limit bytes.
func NewSized[K comparable, V any](limit int) *Sized[K, V] {
	c := &Sized[K, V]{limit: limit}
	c.entries = WithEvict(math.MaxInt, func(_ K, e sized[V]) { c.bytes -= e.bytes })
	return c
}

// Get returns the value of a key.
func (c *Sized[K, V]) Get(key K) (value V, ok bool) {
	e, ok := c.entries.Get(key)
	return e.value, ok
}

// Add sets the value of a key. bytes is the memory that the entry needs. An entry that is larger than
// the cache is not kept, and evicts no other.
func (c *Sized[K, V]) Add(key K, value V, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Remove(key)
	if bytes > c.limit {
		return
	}
	c.entries.Add(key, sized[V]{value, bytes})
	c.bytes += bytes
	for c.bytes > c.limit {
		c.entries.RemoveOldest()
	}
}
