package names

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Many registries send the same 401 for a wrong password and for a missing right. The refusal counts
// for its repository at once. It covers the whole registry only if the password itself fails.

// probeTimeout is how long the request of askOtherRepository may take.
const probeTimeout = 4 * time.Second

// passwordPatience is how long a refused client waits for the test of its password. The wait must
// not be so long that the registry counts as down. Harbor needs 1.5 s to refuse a password.
const passwordPatience = 2500 * time.Millisecond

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

// checkPassword tests a password after the registry has refused it one name. If the password
// fails, the refusal counts for the whole registry. Concurrent refusals share one test.
func (r *Resolver) checkPassword(ctx context.Context, auth string, n Name, err error) {
	suspect := r.suggestsBadCredentials(auth, n, err)
	if !isPassword(auth) || !suspect && !errors.Is(err, origin.ErrPasswordUnchecked) {
		return
	}
	key := r.ledger.key(auth, n.scope(repository))
	if accepted, _ := r.onlyLacksRight.Get(key); age(accepted) < r.cfg.GrantTTL {
		return
	}
	var test *renewal
	if r.isWorthTesting(auth, n) {
		test = r.renewals.start(r.ledger.key(auth, n.scope(registry)), func(life context.Context) error {
			testCtx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // with the client's User-Agent
			defer cancel()
			defer context.AfterFunc(life, cancel)()
			if r.passwordFails(testCtx, auth, n, err) {
				r.refusePassword(auth, n)
			} else {
				r.onlyLacksRight.Add(key, time.Now())
			}
			return nil
		})
	}
	switch {
	case test != nil:
		test.silent(ctx, passwordPatience)
	case suspect:
		r.refusePassword(auth, n)
	}
}

func (r *Resolver) refusePassword(auth string, n Name) {
	save := r.beginRefusal(auth, n)
	defer save()
	r.refuse(auth, n.scope(registry))
}

// passwordFails tests a password after an error about one name. If no test can tell, the password
// fails unless the error is likely to be about a missing right.
func (r *Resolver) passwordFails(ctx context.Context, auth string, n Name, err error) bool {
	switch r.registries.TestLogin(ctx, n.Registry, auth) {
	case origin.LoginWrong:
		return true
	case origin.LoginAccepted:
		if errors.Is(err, origin.ErrPasswordUnchecked) {
			return false // this registry's login endpoint is known to check passwords
		}
		// The login endpoints of other registries may treat a wrong password as anonymous.
		return oci.Status(r.askOtherRepository(ctx, auth, n)) == http.StatusUnauthorized
	default:
		return r.suggestsBadCredentials(auth, n, err) && r.askOtherRepository(ctx, auth, n) != nil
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

var errNoOtherRepository = errors.New("the password has read no other private repository")

// askOtherRepository asks the registry, with a new token, about a private image that a password
// could read in another repository. A public image would prove nothing.
func (r *Resolver) askOtherRepository(ctx context.Context, auth string, refused Name) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, rec := range r.records.all() {
		image := ManifestName(rec.Name.Ref, rec.Digest)
		elsewhere := image.Registry == refused.Registry && image.Ref != refused.Ref
		if !elsewhere || !rec.Name.isImage() {
			continue
		}
		if _, granted := r.ledger.own(auth, image); granted && !r.isOpen(image.Ref) {
			q := headOf(auth, image, ownNode)
			q.tokenSince = time.Now()
			q.background = true
			q = r.withDecision(q)
			at := r.clock.now()
			doc, err := r.headOrGet(ctx, q)
			if err == nil {
				r.allowed(q, doc, at)
			}
			return err
		}
	}
	return errNoOtherRepository
}
