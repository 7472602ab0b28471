package access

import (
	"context"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"
)

// visibility is the registry's answer to whether anonymous clients may read a repository, and how
// long it counts.
type visibility struct {
	public bool
	until  time.Time
}

// IsPublic reports whether anonymous clients may read what the caller may read. ask puts the
// question to the registry.
func (a *Rules) IsPublic(c Caller, ask func() (bool, error)) bool {
	return c.Auth == "" || a.cachedDenial(a.repositoryKey(c.Anonymous())) == nil && a.public(c.Ref, ask)
}

// public reports whether anonymous clients may read a repository. The registry's answer for one
// blob or manifest counts for the whole repository for a while. Without a clear answer the
// repository is treated as private, and the next call asks again. While the registry is away, clients do
// not wait for it.
func (a *Rules) public(ref Ref, ask func() (bool, error)) bool {
	if known, ok := a.repositories.Get(ref); ok && time.Now().Before(known.until) {
		return known.public
	}
	if a.Away(ref) {
		return false
	}
	public, err := ask()
	if err != nil {
		return false
	}
	ttl := PrivateTTL
	if public {
		ttl = PublicTTL
	}
	a.repositories.Add(ref, visibility{public: public, until: time.Now().Add(ttl)})
	return public
}

// PublicBlob reports whether anonymous clients may read a blob of a repository.
func (a *Rules) PublicBlob(ctx context.Context, ref Ref, d digest.Digest) bool {
	return a.public(ref, func() (bool, error) { return a.askPublic(ctx, ref, d) })
}

// askPublic asks whether anonymous clients may read a blob. An error means that the registry gave no
// clear answer.
func (a *Rules) askPublic(ctx context.Context, ref Ref, d digest.Digest) (bool, error) {
	_, err := a.origin.AskBlob(ctx, ref, d, "", false)
	a.AnonymousFailed(ref, Blobs, err)
	if status := Status(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
		return false, nil
	}
	return err == nil, err
}
