// Package lrucache makes caches that replace what was used least recently.
package lrucache

import lru "github.com/hashicorp/golang-lru/v2"

// New returns a cache of at most size entries, which is safe for concurrent use. It panics unless
// size is positive.
func New[K comparable, V any](size int) *lru.Cache[K, V] {
	return WithEvict[K, V](size, nil)
}

// WithEvict is like New, but the cache calls evicted for each entry that it evicts or removes.
func WithEvict[K comparable, V any](size int, evicted func(K, V)) *lru.Cache[K, V] {
	c, err := lru.NewWithEvict(size, evicted)
	if err != nil {
		panic(err) // the size is not positive
	}
	return c
}
