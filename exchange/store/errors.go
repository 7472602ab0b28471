package store

import (
	"errors"
	"fmt"
	"os"

	"github.com/opencontainers/go-digest"
)

// Errors for errors.Is. Every returned error also names the operation and the blob.
var (
	ErrNotFound       = errors.New("blob not in store")
	ErrDigestMismatch = errors.New("content does not match digest")
	ErrCorrupt        = errors.New("blob has changed on disk")          // the store stops using it
	ErrIncomplete     = errors.New("pieces are missing")                // of a Partial
	ErrNoSpace        = errors.New("no space in store")                 // capacity, MinFree or disk
	ErrInUse          = errors.New("blob is in use")                    // by a Partial or Blob
	ErrComplete       = errors.New("blob is already complete")          // open it with Get
	ErrConflict       = errors.New("piece is stored with another hash") // Reset drops it
	ErrClosed         = errors.New("closed")
	ErrLocked         = errors.New("store directory is locked by another process")
	ErrUnsupported    = errors.New("digest algorithm is not supported")
	ErrInvalid        = errors.New("invalid argument")
	// ErrNoSpareRoom is the ErrNoSpace of a copy (ExpectCopy). There may be room for other blobs.
	ErrNoSpareRoom = fmt.Errorf("%w for copies", ErrNoSpace)
	ErrPinned      = fmt.Errorf("%w: pinned", ErrInUse) // Unpin releases it
)

// describe puts the operation and the blob in front of an error that is about to be returned.
func describe(op string, d digest.Digest, err *error) {
	if errors.Is(*err, os.ErrClosed) {
		*err = ErrClosed
	}
	if *err != nil {
		*err = fmt.Errorf("store: %s %.200s: %w", op, d, *err)
	}
}
