package names

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// Many registries send the same 401 for a wrong password and for a missing right. The refusal counts
// for its repository at once. It covers the whole registry only if the password itself fails.

// isPassword reports whether credentials are a user and password. Tokens cannot be tested.
func isPassword(auth string) bool { return strings.HasPrefix(auth, "Basic ") }

// suggestsBadCredentials reports whether an error is most likely about the credentials as such: the
// token server has refused them, or they could read this very name before.
func (r *Resolver) suggestsBadCredentials(auth string, n Name, err error) bool {
	return errors.Is(err, oci.ErrBadCredentials) || oci.Status(err) == http.StatusUnauthorized && r.couldRead(auth, n)
}

// couldRead reports whether the registry has ever given a name to these credentials.
func (r *Resolver) couldRead(auth string, n Name) bool {
	return !r.ledger.raw(auth, n).at.IsZero() || !r.ledger.raw(auth, r.contentOf(n)).at.IsZero()
}

// passwordFails reports whether an error about one name holds for the whole registry. If no test
// can tell, it does so unless the refusal is likely to be about a missing right.
func (r *Resolver) passwordFails(ctx context.Context, auth string, n Name, err error) bool {
	if !isPassword(auth) {
		return false
	}
	suspect := r.suggestsBadCredentials(auth, n, err)
	if !suspect && !errors.Is(err, origin.ErrPasswordUnchecked) {
		return false
	}
	if !r.isWorthTesting(auth, n) {
		return suspect
	}
	switch r.registries.TestLogin(ctx, n.Registry, auth) {
	case origin.LoginAccepted:
		return false
	case origin.LoginWrong:
		return true
	default:
		return suspect && !r.allowsOtherRepository(ctx, auth, n)
	}
}

// isWorthTesting reports whether a password may have grants that the result of a test would end.
// Each test of a wrong password is a failed login, and some registries lock an account after a few.
func (r *Resolver) isWorthTesting(auth string, n Name) bool {
	account := r.ledger.raw(auth, n.scope(registry))
	if account.refused.After(account.at) {
		return false
	}
	return !account.at.IsZero() || r.couldRead(auth, n) || r.SharesGrants()
}

// allowsOtherRepository asks the registry about an image that a password could read elsewhere. It is
// for registries whose login proves nothing.
func (r *Resolver) allowsOtherRepository(ctx context.Context, auth string, refused Name) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, rec := range r.records.all() {
		if rec.Name.Registry != refused.Registry || rec.Name.Ref == refused.Ref || rec.Name.Kind != Tag && rec.Name.Kind != Manifest {
			continue
		}
		image := ManifestName(rec.Name.Ref, rec.Digest)
		// Some registries ignore a wrong password if the image is public.
		if _, granted := r.ledger.own(auth, image); granted && r.isMember(auth, image) {
			return r.probe(ctx, auth, image) == nil
		}
	}
	return false
}
