package exchange

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Errors for callers to compare with errors.Is. The errors that the package returns wrap them and
// name the blob. Errors of Config.Origin are wrapped, so that errors.As finds the origin's own
// types.
var (
	ErrNoProvider    = errors.New("no peer and no origin has the blob")
	ErrNotPublic     = errors.New("the blob is not known to be public")
	ErrCorruptOrigin = errors.New("origin's bytes do not match the digest")
	ErrRestarted     = errors.New("bytes already read proved wrong and are being fetched again")
	ErrAbandoned     = errors.New("fetch stopped because no client reads the blob")
	ErrClosed        = errors.New("exchange is closed")
	ErrBusy          = errors.New("too many clients are waiting for blobs")
	ErrReaderClosed  = errors.New("reader is closed")
	ErrRange         = errors.New("range outside the blob")
	ErrSize          = errors.New("size of the blob changed")
	ErrInvalidDigest = errors.New("invalid digest")
	ErrSealed        = errors.New("the origin sent other bytes of this file version to other nodes")
	ErrTooLarge      = errors.New("blob too large")
)

// CorruptOriginError says that the bytes that an origin serves for a digest do not match the
// digest. It wraps ErrCorruptOrigin.
type CorruptOriginError struct {
	Digest digest.Digest
	Origin swarm.OriginRef
}

func (e *CorruptOriginError) Error() string {
	return fmt.Sprintf("%v: %s from %s/%s", ErrCorruptOrigin, contentOf(e.Digest), e.Origin.Registry, e.Origin.Repository)
}

func (e *CorruptOriginError) Unwrap() error { return ErrCorruptOrigin }

// RefusedError says that a seed could not fetch a blob from its origin and no other node has it.
// It wraps ErrNoProvider.
type RefusedError struct {
	Digest digest.Digest
	Seed   peer.ID
	Kind   swarm.OriginErrorKind
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("seed %s cannot fetch %s: %s", e.Seed, contentOf(e.Digest), cmp.Or(kindTexts[e.Kind], "unknown error"))
}

func (e *RefusedError) Unwrap() error { return ErrNoProvider }

var kindTexts = map[swarm.OriginErrorKind]string{
	swarm.OriginUnreachable:  "origin unreachable",
	swarm.OriginUnauthorized: "origin requires credentials",
	swarm.OriginNotFound:     "not found at the origin",
	swarm.OriginThrottled:    "origin limits the request rate",
	swarm.OriginRefused:      "registry not listed",
	swarm.OriginNoRange:      "origin ignores ranges",
	swarm.OriginInvalid:      "origin's answer is invalid",
	swarm.OriginWrongBytes:   "origin sent wrong bytes",
}
