//go:build lean

package storage

import (
	"context"
	"errors"

	"github.com/meshd-project/meshd/exchange/store"
)

// errLean is returned by all functions of a lean build (make demo). Such a build leaves out the
// libraries of the providers, so it has no buckets.
var errLean = errors.New("this is a lean build of meshd, which has no buckets: make build")

// Bucket is a bucket, which a lean build cannot open.
type Bucket struct{ store.Backend }

// Check returns errLean.
func Check(string) error { return errLean }

// Open returns errLean.
func Open(context.Context, string) (*Bucket, error) { return nil, errLean }

// Close implements io.Closer.
func (b *Bucket) Close() error { return nil }

func problem(error) string { return "unreachable" }
