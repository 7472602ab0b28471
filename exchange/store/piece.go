package store

import (
	"crypto/sha256"
	"fmt"
	"io"
	"sync"
)

// Hash is the SHA-256 of a piece.
type Hash = [sha256.Size]byte

// pieceLayout says how a blob is cut into pieces: all have pieceSize bytes, the last one may be
// shorter.
type pieceLayout struct {
	size, pieceSize int64 // bytes
}

// newLayout returns the layout of a blob of size bytes in pieces of pieceSize bytes, or ErrInvalid
// if no blob can have these sizes.
func newLayout(size, pieceSize int64) (pieceLayout, error) {
	if size < 0 || pieceSize <= 0 || pieceSize > 1<<40 || size > MaxPieces*pieceSize {
		return pieceLayout{}, fmt.Errorf("size %d in pieces of %d: %w", size, pieceSize, ErrInvalid)
	}
	return pieceLayout{size, pieceSize}, nil
}

func (l pieceLayout) pieces() int { return int((l.size + l.pieceSize - 1) / l.pieceSize) }

// span returns the offset and length of piece i; the length is 0 if i is out of range.
func (l pieceLayout) span(i int) (off, n int64) {
	off = int64(i) * l.pieceSize
	if i < 0 || off >= l.size {
		return 0, 0
	}
	return off, min(l.pieceSize, l.size-off)
}

// bufSize is the size of one read when hashing: small enough to stay in the processor's cache.
const bufSize = 256 << 10

var buffers = sync.Pool{New: func() any { b := make([]byte, bufSize); return &b }}

// copyRange copies n bytes from r, starting at offset off, to w. It returns io.ErrUnexpectedEOF if
// r ends before that.
func copyRange(w io.Writer, r io.ReaderAt, off, n int64) error {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	for n > 0 {
		b := (*buf)[:min(n, bufSize)]
		got, err := r.ReadAt(b, off)
		if got < len(b) {
			return shortRead(err)
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
		off, n = off+int64(got), n-int64(got)
	}
	return nil
}
