package names

import (
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// limitTTL is how long credentials are used at once after a 429 to an anonymous request.
const limitTTL = time.Minute

// limitOf returns towards which limit a request counts. Docker Hub limits only requests for
// manifests. The layers of a public image then stay public, although its manifest needs credentials.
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

// LoginMayHelp reports whether a request that has failed with err without credentials may succeed
// with them, although the registry has not asked for any. Credentials have a limit of their own, and
// in an outage they have their earlier grants.
func (r *Resolver) LoginMayHelp(ref oci.Ref, err error) bool {
	at, _ := r.loggedIn.Get(ref)
	return oci.IsLimit(err) || isSilence(err) && age(at) < r.cfg.StalePrivateTTL
}

// LoginWorked reports whether a client's credentials are to be sent at once: the registry has given
// the same content to them, and not to anonymous clients since.
func (r *Resolver) LoginWorked(auth string, n Name) bool {
	if n.Kind == Referrers {
		n, _ = n.Subject()
	}
	g, ok := r.ledger.own(auth, r.contentOf(n))
	return ok && (n.Kind != Tag || g.at.After(r.meaning(n).PublicAt))
}

// TryLogin returns the error that challenges a client because of cause.
func TryLogin(cause error) error { return fmt.Errorf("%w: %w", ErrTryLogin, cause) }
