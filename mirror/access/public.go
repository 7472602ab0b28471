package access

import (
	"context"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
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
	return c.Auth == "" || !a.refusesAnonymous(c.Ref) && a.public(c.Ref, ask)
}

// refusesAnonymous reports whether the registry has just answered an anonymous client with a 401.
// If nothing else is known about the repository, publicForRange takes it as private from then on.
func (a *Rules) refusesAnonymous(ref oci.Ref) bool {
	refused := a.cachedDenial(a.repositoryKey(Caller{Ref: ref})) != nil
	if refused {
		a.repositories.ContainsOrAdd(ref, visibility{})
	}
	return refused
}

// public reports whether anonymous clients may read a repository. The registry's answer for one
// blob or manifest counts for the whole repository for a while. Without a clear answer the
// repository is treated as private, and the next call asks again. While the registry is away, clients do
// not wait for it.
func (a *Rules) public(ref oci.Ref, ask func() (bool, error)) bool {
	if known, ok := a.repositories.Get(ref); ok && time.Now().Before(known.until) {
		return known.public
	}
	if a.Away(ref) {
		return false
	}
	public, _ := a.renewVisibility(ref, ask)
	return public
}

// renewVisibility asks whether anonymous clients may read a repository, and records a clear answer.
func (a *Rules) renewVisibility(ref oci.Ref, ask func() (bool, error)) (bool, error) {
	public, err := ask()
	if err != nil {
		return false, err
	}
	ttl := PrivateTTL
	if public {
		ttl = PublicTTL
	}
	a.repositories.Add(ref, visibility{public: public, until: time.Now().Add(ttl)})
	return public, nil
}

// PublicBlob reports whether anonymous clients may read a blob of a repository.
func (a *Rules) PublicBlob(ctx context.Context, ref oci.Ref, d digest.Digest) bool {
	return a.public(ref, func() (bool, error) { return a.askPublic(ctx, ref, d) })
}

// PublicAsLastKnown is like PublicBlob. But if the registry gives no clear answer, a grant to anonymous
// clients that may serve in an outage counts. It is for callers that have no grant for the blob.
func (a *Rules) PublicAsLastKnown(ctx context.Context, ref oci.Ref, d digest.Digest) bool {
	if a.PublicBlob(ctx, ref, d) {
		return true
	}
	known, _ := a.repositories.Get(ref)
	_, granted := a.OwnGrant(Caller{Ref: ref}, d)
	return granted && !time.Now().Before(known.until)
}

// askPublic asks whether anonymous clients may read a blob. An error means that the registry gave no
// clear answer.
func (a *Rules) askPublic(ctx context.Context, ref oci.Ref, d digest.Digest) (bool, error) {
	_, err := a.origin.AskBlob(ctx, ref, d, "", false)
	a.AnonymousFailed(ref, Blobs, err)
	a.NoteError(Caller{Ref: ref}, d, a.CheckPage(ctx, Caller{Ref: ref}, d, err))
	if status := oci.Status(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
		return false, nil
	}
	return err == nil, err
}
