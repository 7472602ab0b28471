package access

import (
	"context"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// WithoutRegistry returns a copy of the rules for which every registry is away. The copy starts
// with the registries' answers so far, and what it learns does not change a. Close it after use.
func (a *Rules) WithoutRegistry() *Rules {
	cfg := a.cfg
	cfg.Renew = func(context.Context, Caller, digest.Digest) {}
	b := New(cfg, awayRegistry{})
	b.hasher, b.logOutage = a.hasher, func(string, ...any) {}
	copyCache(b.known, a.known)
	copyCache(b.revoked, a.revoked)
	copyCache(b.held, a.held)
	copyCache(b.limits, a.limits)
	copyCache(b.repositories, a.repositories)
	return b
}

func copyCache[K comparable, V any](to, from *lru.Cache[K, V]) {
	for _, key := range from.Keys() {
		if value, ok := from.Peek(key); ok {
			to.Add(key, value)
		}
	}
}

// awayRegistry is a Registry that never answers.
type awayRegistry struct{}

func (awayRegistry) AskBlob(context.Context, oci.Ref, digest.Digest, string, bool) (int64, error) {
	return 0, ErrAway
}

func (awayRegistry) Sent(oci.Ref, digest.Digest, string) bool { return false }
func (awayRegistry) Waiting(string) error                     { return nil }
func (awayRegistry) Answers(context.Context, string) bool     { return false }
