package names

import "github.com/meshd-project/meshd/internal/oci"

// NoteRefusal records a refusal that a client of the proxy has got from the registry or its token
// server. It counts for the whole registry if the caller names no repository.
func (r *Resolver) NoteRefusal(c Caller) {
	kind := repository
	if c.Ref.Repository == "" {
		kind = registry
	}
	r.refusedAlone(c.Auth, Name{Ref: c.Ref, Kind: kind})
}

// NoteToken records that a client of the proxy has got a new token for its login. The token may
// have other rights than the last one, so the next request asks the registry.
func (r *Resolver) NoteToken(c Caller) {
	if c.Auth == anonymous {
		return
	}
	now := r.clock.now()
	r.ledger.change(r.ledger.key(c.Auth, Name{Ref: c.Ref, Kind: repository}), func(e *entry) { e.newToken = now })
	r.denials.Remove(r.repositoryKey(c))
}

// LimitedWithoutLogin reports whether the registry has just limited anonymous requests for a
// repository that no login has read here.
func (r *Resolver) LimitedWithoutLogin(ref oci.Ref) bool {
	return r.Limited(Name{Ref: ref, Kind: Manifest}) && r.lastLogin(Name{Ref: ref}).IsZero()
}
