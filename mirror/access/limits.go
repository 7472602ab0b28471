package access

import (
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// limitTTL is how long logins are used at once after a 429 to an anonymous request.
const limitTTL = time.Minute

// Kind is a kind of request that has a limit of its own. Docker Hub limits only those for
// manifests. The layers of a public image then stay public, although its manifest needs a login.
type Kind uint8

// The kinds.
const (
	Manifests Kind = iota
	Blobs
)

type limitKey struct {
	ref  oci.Ref
	kind Kind
}

// AnonymousFailed takes the error of a request without credentials, and remembers a 429.
func (a *Rules) AnonymousFailed(ref oci.Ref, kind Kind, err error) {
	if oci.IsLimit(err) {
		a.limits.Add(limitKey{ref, kind}, time.Now())
	}
}

// Limited reports whether the registry has just refused anonymous requests as too many.
func (a *Rules) Limited(ref oci.Ref, kind Kind) bool {
	at, ok := a.limits.Get(limitKey{ref, kind})
	return ok && time.Since(at) < limitTTL
}

// LoginMayHelp reports whether a request that has failed with err without credentials may succeed
// with them, although the registry has not asked for any. A login has a limit of its own, and in an
// outage it has its earlier grants.
func (a *Rules) LoginMayHelp(ref oci.Ref, err error) bool {
	at, ok := a.loggedIn.Get(ref)
	return oci.IsLimit(err) || err != nil && oci.IsOutage(err) && ok && time.Since(at) < a.stalePrivateTTL
}
