package exchange

import (
	"math/bits"
	"sync"
	"sync/atomic"
)

// buffers lends memory for pieces and blocks on their way from the network to the disk, and for
// bytes on their way to clients (Reader.WriteTo). The size of each buffer is a power of two.
//
// get never waits for a free buffer, because slow senders may hold theirs for minutes. Instead, a
// piece for which there is no room goes to the disk block by block, which needs a sixteenth of the
// memory. Blocks may exceed the limit. So may pieces that have to come whole: pieces of a blob that
// is not stored or has failed its digest check, pieces from a peer that has sent wrong blocks, and
// second copies. While half of the limit is free, pieces that come in blocks get larger buffers
// (download.receiveBlocks).
type buffers struct {
	limit int64
	lent  atomic.Int64 // bytes
	pools [maxClass + 1]sync.Pool
}

const (
	minClass = 12 // buffers of 2^12 bytes: 4 KiB
	maxClass = 23 // buffers of 2^23 bytes: 8 MiB, the largest piece
)

// hasRoom reports whether n more bytes stay within the limit.
func (b *buffers) hasRoom(n int64) bool { return b.lent.Load()+n <= b.limit }

// get returns a buffer of n bytes, at most swarm.MaxPieceSize.
func (b *buffers) get(n int64) []byte {
	class := max(bits.Len64(uint64(max(n, 1)-1)), minClass)
	b.lent.Add(1 << class)
	if p, ok := b.pools[class].Get().(*[]byte); ok {
		return (*p)[:n]
	}
	return make([]byte, n, 1<<class)
}

// put takes back a buffer from get. It ignores nil.
func (b *buffers) put(buf []byte) {
	if buf == nil {
		return
	}
	class := bits.Len64(uint64(cap(buf) - 1))
	buf = buf[:cap(buf)]
	b.pools[class].Put(&buf)
	b.lent.Add(-1 << class)
}
