package store

import (
	"hash/crc32"
	"math"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

const (
	// maxSumBytes is the memory for the checksums of complete blobs. It is enough for 50 GiB of blobs
	// with the smallest pieces, and for 115 GiB with the largest.
	maxSumBytes = 16 << 20
	// blobOverhead and pieceOverhead are the bytes that the tables of a sumCache need for each entry.
	blobOverhead, pieceOverhead = 512, 96
)

// sumCache keeps the checksums of pieces of complete blobs. When it is full, it forgets the blob that
// was read least recently. The next read of such a blob hashes its pieces again.
type sumCache struct {
	limit int // bytes

	mu    sync.Mutex // guards the fields below and each blobSums; no other lock is taken under it
	blobs *lru.Cache[*entry, *blobSums]
	bytes int // of all blobs; at most limit
}

type blobSums struct {
	pieces map[int]checksums
	bytes  int
}

func newSumCache(limit int) *sumCache {
	return &sumCache{limit: limit, blobs: lrucache.New[*entry, *blobSums](math.MaxInt)}
}

// get returns the checksums of piece i of a blob.
func (c *sumCache) get(e *entry, i int) (sums checksums, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b, found := c.blobs.Get(e); found {
		sums, ok = b.pieces[i]
	}
	return sums, ok
}

// add keeps the checksums of piece i of a blob. They must be those of verified bytes.
func (c *sumCache) add(e *entry, i int, sums checksums) {
	c.mu.Lock()
	defer c.mu.Unlock()
	size := pieceOverhead + crc32.Size*cap(sums.sums)
	b, ok := c.blobs.Get(e)
	if !ok {
		b = &blobSums{pieces: map[int]checksums{}}
		c.blobs.Add(e, b)
		size += blobOverhead
	}
	if _, ok := b.pieces[i]; ok {
		return
	}
	b.pieces[i] = sums
	b.bytes += size
	c.bytes += size
	for c.bytes > c.limit {
		_, oldest, _ := c.blobs.RemoveOldest()
		c.bytes -= oldest.bytes
	}
}

// forget frees the checksums of a blob.
func (c *sumCache) forget(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b, ok := c.blobs.Peek(e); ok {
		c.blobs.Remove(e)
		c.bytes -= b.bytes
	}
}
