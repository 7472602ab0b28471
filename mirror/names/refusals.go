package names

import (
	"context"
	"errors"
	"net/http"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/origin"
)

// isRefusal reports whether the registry itself has refused a request.
func isRefusal(err error) bool { return oci.IsRefusal(err) && !errors.Is(err, origin.ErrLoginPaused) }

// isRefusedToken reports whether the token server has refused some credentials. That concerns all their
// pulls from the repository, also if the token was meant for referrers or an attestation.
func isRefusedToken(auth string, err error) bool {
	return auth != anonymous && errors.Is(err, oci.ErrBadCredentials)
}

// isAboutName reports whether a refusal may say that a name is deleted or blocked for everybody.
func isAboutName(err error) bool { return oci.IsGone(err) || oci.IsForbidden(err) }

// refused records an error of the registry for a manifest or blob, if that is a refusal.
func (r *Resolver) refused(ctx context.Context, q Query, err error) {
	switch {
	case !isRefusal(err):
	case q.Auth != anonymous && r.isNewBlob(q.Name, err):
		r.ledger.refuseUnsaved(q.Auth, q.Name, r.clock.now())
	default:
		r.recordRefusal(q, err)
		r.checkPassword(ctx, q.Auth, q.Name, err)
	}
}

// isNewBlob reports whether an error is a 404 for a blob that the repository was never seen to have. It
// ends no saved record.
func (r *Resolver) isNewBlob(n Name, err error) bool {
	return n.Kind == Blob && oci.IsGone(err) && !r.isHeld(n)
}

// recordRefusal ends the records that a refusal reaches.
func (r *Resolver) recordRefusal(q Query, err error) {
	save := r.beginRefusal(q.Auth, q.Name)
	defer save()
	if isAboutName(err) && !q.publicCheck && r.hadRecord(q.Auth, q.Name, err) {
		if oci.IsGone(err) || r.Vouches(q.Ref) {
			r.markLost(q.Name)
		}
		r.endForAll(q.Name)
		r.ledger.expire(q.Auth, r.contentOf(q.Name)) // a scanner that blocks a tag may block its digest too
		defer r.tell(q.Name)
	}
	if isAboutName(err) || q.Kind == Blob { // so that no other record stands in for it
		r.refuse(q.Auth, q.Name)
	}
	switch oci.Status(err) {
	case http.StatusUnauthorized:
		r.refuseAccess(q.Auth, q.Name, err)
	case http.StatusForbidden:
		r.refuseAccess(q.Auth, q.Name, err)
		r.forbid(q.Auth, q.Ref)
	}
}

// hadRecord reports whether the registry had given a name to a caller before it sent err, and no
// refusal had ended that record. For credentials, a public record counts too, but not after a 403:
// some registries send that for a wrong password, which must not end a public image.
func (r *Resolver) hadRecord(auth string, n Name, err error) bool {
	refused := r.ledger.refusalOf(auth, n)
	if auth != anonymous && r.ledger.raw(auth, n).at.After(refused) {
		return true
	}
	public := later(r.records.get(n).PublicAt, r.ledger.raw(anonymous, n).at)
	mayBePassword := auth != anonymous && oci.Status(err) == http.StatusForbidden
	return !mayBePassword && public.After(later(refused, r.ledger.refusedAt(anonymous, n)))
}

// endForAll ends the records of all callers for a name.
func (r *Resolver) endForAll(n Name) {
	r.refuse(anonymous, n)
	if r.isHeld(n) || r.SharesGrants() { // a node may hear of a shared grant later
		r.grants.RefuseContent(n.accessKey(), r.clock.now())
	}
}

// refuseAccess records a 401 or 403. It counts for the repository, or for the whole registry if the
// client's own token seems invalid. checkPassword decides the same for a password.
func (r *Resolver) refuseAccess(auth string, n Name, err error) {
	scope := n.scope(repository)
	testable := isPassword(auth) && !n.Model
	if auth != anonymous && !testable && r.suggestsBadCredentials(auth, n, err) {
		scope = n.scope(registry)
	}
	if auth != anonymous && oci.Status(err) == http.StatusUnauthorized {
		r.ledger.refuse(auth, scope, r.clock.now()) // for other hosts too, because it is not about an address
	}
	r.refuse(auth, scope)
}

// forbid records a 403, see ledger.isForbidden.
func (r *Resolver) forbid(auth string, ref oci.Ref) {
	scope := Name{Ref: ref, Kind: forbidden}
	if auth == anonymous {
		r.ledger.refuseAnonymous(RefusalKey{Key: r.ledger.key(anonymous, scope), Local: true}, r.clock.now())
		r.noteChange()
		return
	}
	r.ledger.save(auth, scope, grants.Entry{RefusedHere: r.clock.now()})
}

// refusedAlone records a refusal that counts for exactly one name or scope.
func (r *Resolver) refusedAlone(auth string, n Name) {
	save := r.beginRefusal(auth, n)
	defer save()
	r.refuse(auth, n)
}

// refuse records a refusal for a name or a scope. It counts for other hosts only if this node
// could read the repository before, because otherwise the registry may be refusing only this
// node's address. A refusal of credentials for the whole registry always counts for other hosts.
func (r *Resolver) refuse(auth string, scope Name) {
	r.outages.Remove(scope.Ref) // the registry is there
	if auth != anonymous {
		local := scope.Kind != registry && !r.isReadable(scope.Ref)
		r.ledger.refuseLogin(auth, scope, refusalAt(r.clock.now(), local))
		return
	}
	if scope.Kind == repository && r.isOpen(scope.Ref) {
		defer signal(r.upkeepDue)
	}
	r.ledger.refuseAnonymous(RefusalKey{Key: r.ledger.key(anonymous, scope), Local: !r.isReadable(scope.Ref)}, r.clock.now())
	r.noteChange()
}

// WasRefused reports whether the registry has refused a caller its whole repository, and has allowed
// it nothing since. Earlier runs count once an outage or a refusal has claimed the login.
func (r *Resolver) WasRefused(c Caller) bool {
	scope := Name{Ref: c.Ref, Kind: repository}
	lastAllowed := r.ledger.raw(c.Auth, scope.scope(forbidden)).at // each permission lifts that scope
	return r.ledger.refusedAt(c.Auth, scope).After(lastAllowed)
}

// markLost records that the registry no longer gives a name.
func (r *Resolver) markLost(n Name) {
	if m := r.recorded(n); !m.At.IsZero() {
		m.LostAt = r.clock.now()
		r.learn(n, m, nil)
	}
}
