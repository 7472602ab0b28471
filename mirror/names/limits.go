package names

import (
	"context"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// limitTTL is how long credentials are used at once after a 429 to an anonymous request.
const limitTTL = time.Minute

// limitOf returns the key of the rate limit that a request counts towards. Blobs have their own
// key, because Docker Hub limits only requests for manifests. The layers of a public image then
// stay public, although its manifest needs credentials.
func limitOf(n Name) Name {
	if n.Kind == Blob {
		return n.scope(Blob)
	}
	return n.scope(Manifest)
}

// NoteLimit takes the error of a request without credentials, and remembers a 429.
func (r *Resolver) NoteLimit(n Name, err error) {
	if oci.IsLimit(err) {
		r.limits.Add(limitOf(n), time.Now())
	}
}

// Limited reports whether the registry has just limited anonymous requests for names of this kind.
func (r *Resolver) Limited(n Name) bool {
	at, _ := r.limits.Get(limitOf(n))
	return age(at) < limitTTL
}

// LoginMayHelp reports whether an anonymous request that has failed with err may succeed with
// credentials, although the registry has not asked for any. Credentials have a rate limit of their
// own. In an outage they may have earlier grants, here or on other nodes.
func (r *Resolver) LoginMayHelp(ref oci.Ref, err error) bool {
	mayHaveGrant := r.SharesGrants() || age(r.lastLogin(Name{Ref: ref})) < r.cfg.StalePrivateTTL
	return oci.IsLimit(err) || isOutage(err) && mayHaveGrant
}

// LoginWorked reports whether a client's credentials should be sent without an anonymous attempt.
// That is so if the registry has given them the same content or its index, and has not given it to
// anonymous clients since.
func (r *Resolver) LoginWorked(ctx context.Context, auth string, n Name) bool {
	if n.Kind == Referrers {
		n, _ = n.Subject()
	}
	g, ok := r.ledger.own(auth, r.contentOf(n))
	if !ok && n.Kind == Blob {
		return r.mayResume(ctx, auth, n)
	}
	if !ok && n.Kind == Manifest {
		_, ok = r.ledger.own(auth, r.ledger.indexOf(auth, n))
	}
	return ok && (n.Kind != Tag || g.at.After(r.newestVersion(n).PublicAt))
}

// mayResume reports whether a caller could read a private blob before the node restarted. A pull
// that goes on does not ask for the manifest again.
func (r *Resolver) mayResume(ctx context.Context, auth string, n Name) bool {
	if !r.isHeld(n) || r.IsPublic(n) {
		return false
	}
	r.claimLogin(ctx, auth, n, optionalHashTimeout)
	_, ok := r.ledger.stale(auth, n)
	return ok
}

// TryLogin returns the error that challenges a client because of cause.
func TryLogin(cause error) error { return fmt.Errorf("%w: %w", ErrTryLogin, cause) }
