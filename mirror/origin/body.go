package origin

import (
	"errors"
	"fmt"
	"io"

	"github.com/opencontainers/go-digest"
)

// Body is the content of a blob, from Offset on. Read returns io.EOF only after all announced
// bytes. A body that ends earlier fails with an *Error that wraps io.ErrUnexpectedEOF, a longer
// one with ErrInvalid. If the origin announces no length, the digest shows whether the body is
// complete. Otherwise the content is not verified. Only one goroutine may read a Body, and it has to
// be closed.
type Body struct {
	// Size is the size of the whole blob, -1 if the origin does not tell.
	Size int64
	// Offset is the position of the first byte in the blob.
	Offset int64
	// Ranged means that the origin sends a range. Otherwise it sends the whole blob, whatever
	// Length was requested.
	Ranged bool
	// FromMirror means that a mirror sends the bytes, not the registry itself: one of the host's, or
	// one of Registry.Mirrors.
	FromMirror bool

	*stream
	left int64           // announced bytes that are still to come, -1 if unknown
	sum  digest.Verifier // of the whole blob, if its length is unknown; else nil
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	if len(p) == 0 {
		return 0, nil
	}
	if b.left == 0 {
		return 0, b.expectEnd()
	}
	if b.left > 0 && int64(len(p)) > b.left {
		p = p[:b.left]
	}
	n, err := b.stream.Read(p)
	if b.left > 0 {
		b.left -= int64(n)
	}
	if b.sum != nil {
		_, _ = b.sum.Write(p[:n])
	}
	switch {
	case err == io.EOF && b.left > 0:
		err = b.fail(fmt.Errorf("%w: %d bytes missing: %w", ErrUnreachable, b.left, io.ErrUnexpectedEOF), true)
	case err == io.EOF && b.sum != nil && !b.sum.Verified():
		err = b.fail(fmt.Errorf("%w: the digest does not match after %d bytes: %w", ErrUnreachable, b.n, io.ErrUnexpectedEOF), true)
	}
	if err == nil || errors.Is(err, io.EOF) && n > 0 {
		return n, nil // the next Read returns the EOF
	}
	return n, err
}

// abandon closes the body without reading the rest of it.
func (b *Body) abandon() {
	b.a.abandon()
	_ = b.Close()
}

// expectEnd checks that nothing follows the announced bytes.
func (b *Body) expectEnd() error {
	var one [1]byte
	for {
		n, err := b.stream.Read(one[:])
		switch {
		case n > 0:
			return b.fail(fmt.Errorf("%w: body longer than announced", ErrInvalid), false)
		case err != nil:
			return err
		}
	}
}
