package store

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/opencontainers/go-digest"
)

// Backend stores complete blobs elsewhere, for example in a bucket. All methods may be called from
// any goroutine. Callers do not retry: a backend that needs retries does them itself. Errors name
// the blob.
type Backend interface {
	// Open opens a blob for reading. It returns ErrNotFound if the backend does not have the whole
	// blob. Callers verify what they read: neither the Outline nor the bytes of a backend are
	// trusted. ctx applies to Open alone, not to later reads of the Object.
	Open(ctx context.Context, d digest.Digest) (Object, error)
	// Keep reads o.Size bytes from r and stores them as the blob d, completely or not at all. It
	// returns when they are as durable as the backend makes them. If the backend has the blob
	// already, Keep does nothing. It returns ErrDigestMismatch if the bytes do not match d or the
	// pieces do not match o, and ErrNoSpace if the backend is full.
	Keep(ctx context.Context, d digest.Digest, o Outline, r io.ReaderAt) error
	// Drop removes a blob. It is no error if the backend does not have it.
	Drop(ctx context.Context, d digest.Digest) error
}

// Object is an open blob of a Backend. If the blob is dropped meanwhile, reads either still return
// its bytes or fail.
type Object interface {
	io.ReaderAt
	io.Closer
	// Size returns the length of the blob in bytes.
	Size() int64
	// Outline returns the outline that was stored with the blob, or ErrNotFound if none was.
	Outline() (Outline, error)
}

// CopyVerified copies a blob from r to w, piece by piece from the start. It compares the hash of
// every piece with o, and the digest of all bytes with d, unless d is a File, which has no digest.
// On a mismatch it returns ErrDigestMismatch before it writes the last piece, so w never gets the
// whole of a wrong blob. Backends use it in Keep.
func CopyVerified(ctx context.Context, w io.Writer, d digest.Digest, o Outline, r io.ReaderAt) error {
	if err := checkDigest(d); err != nil {
		return err
	}
	if _, err := o.MarshalBinary(); err != nil {
		return err
	}
	content, _ := Content(d)
	whole := content.Algorithm().Hash()
	buf := make([]byte, min(o.PieceSize, o.Size))
	l := pieceLayout{o.Size, o.PieceSize}
	for i := range l.pieces() {
		if err := ctx.Err(); err != nil {
			return err
		}
		off, n := l.span(i)
		piece := buf[:n]
		if got, err := r.ReadAt(piece, off); int64(got) < n {
			return fmt.Errorf("read piece %d: %w", i, shortRead(err))
		}
		if sha256.Sum256(piece) != o.Hashes[i] {
			return fmt.Errorf("piece %d: %w", i, ErrDigestMismatch)
		}
		_, _ = whole.Write(piece)
		if i == l.pieces()-1 && !IsFile(d) && digest.NewDigest(content.Algorithm(), whole) != content {
			return ErrDigestMismatch
		}
		if _, err := w.Write(piece); err != nil {
			return err
		}
	}
	if o.Size == 0 && digest.NewDigest(content.Algorithm(), whole) != content {
		return ErrDigestMismatch
	}
	return nil
}

// shortRead returns the error to report when a read gave too few bytes and err:
// io.ErrUnexpectedEOF if err is nil or io.EOF, else err itself.
func shortRead(err error) error {
	if err == nil || err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
