// Package verified checks a file against its digest while the file is being read.
package verified

import (
	"crypto/sha1" //nolint:gosec // git names its blobs so
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
)

// ErrMismatch means that a file has the wrong content.
var ErrMismatch = errors.New("the content does not match its digest")

// Sum hashes the bytes that are written to it, and knows the expected result.
type Sum struct {
	hash.Hash
	want string // in hex
}

// SHA256 returns the Sum for a file with the given SHA-256, in hex.
func SHA256(want string) Sum { return Sum{sha256.New(), want} }

// SHA1 returns the Sum for a file with the given SHA-1, in hex.
func SHA1(want string) Sum { return Sum{sha1.New(), want} } //nolint:gosec // caches of the hub name files so

// Git returns the Sum for a file with the given git object ID and size.
func Git(want string, size int64) Sum {
	h := sha1.New() //nolint:gosec // git names its blobs so
	fmt.Fprintf(h, "blob %d\x00", size)
	return Sum{h, want}
}

// Check returns ErrMismatch unless the bytes written so far are the expected file.
func (s Sum) Check() error {
	if hex.EncodeToString(s.Sum(nil)) != s.want {
		return ErrMismatch
	}
	return nil
}

// Body returns a reader for a whole file of size bytes. If the file does not match sum, the reader
// fails instead of returning the last bytes.
func Body(from io.ReadCloser, size int64, sum Sum) io.ReadCloser {
	return &body{ReadCloser: from, sum: sum, left: size}
}

type body struct {
	io.ReadCloser
	sum  Sum
	left int64
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	_, _ = b.sum.Write(p[:n])
	b.left -= int64(n)
	if b.left > 0 && err != io.EOF {
		return n, err
	}
	if bad := b.sum.Check(); bad != nil {
		return 0, bad
	}
	return n, err
}
