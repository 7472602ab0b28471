package names

import (
	"context"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/grants"
)

// Credentials have a repository grant if the registry has given them a name in that repository
// which it refuses to anonymous clients. In an outage, they then also get what other credentials
// have pulled from the repository. So a new password can roll back to an image that the old
// password has pulled.
//
// A public name proves nothing, because some registries ignore a wrong password.

// proofTimeout is how long a client waits for the anonymous request of checkRepositoryGrant. A
// response that arrives after that still counts.
const proofTimeout = time.Second

// proofWindow is how long after a permission the refusal of an anonymous request counts as proof.
const proofWindow = time.Minute

// noteRepositoryGrant takes a permission for a name, and reports whether the caller has a
// repository grant now. The proof is that an anonymous request for the name was refused just after
// the permission. An earlier refusal proves nothing, because the name may have turned public in
// between.
func (r *Resolver) noteRepositoryGrant(auth string, n Name, at time.Time) bool {
	refused, _ := r.strangers.Peek(n)
	ofImage, _ := r.strangers.Peek(r.contentOf(n))
	refused = later(refused, ofImage)
	private := refused.After(at) && refused.Sub(at) < proofWindow
	granted := private || r.hasRepositoryGrant(auth, n)
	if granted {
		r.addRepositoryGrant(auth, n, at)
	}
	return granted
}

func (r *Resolver) addRepositoryGrant(auth string, n Name, at time.Time) {
	r.grants.Prove(loginFor(auth, n))
	r.ledger.save(auth, n.scope(repository), grants.Entry{Allowed: at})
}

// checkRepositoryGrant calls noteRepositoryGrant for the response to a query. If the proof is
// missing and the repository seems private, it sends an anonymous request to get the proof. The
// client waits briefly for that request.
func (r *Resolver) checkRepositoryGrant(q Query, at time.Time) {
	granted := r.noteRepositoryGrant(q.Auth, q.Name, at)
	if granted || q.Kind == Referrers || r.Limited(q.Name) {
		return
	}
	if !isPassword(q.Auth) {
		return // a token may be new for each pull
	}
	opened, _ := r.opened.Peek(q.Ref)
	if !r.cfg.servesPrivate() || !r.ledger.refusedAt(anonymous, q.scope(repository)).After(opened) {
		return
	}
	check := r.renewals.start(r.ledger.key(q.Auth, q.scope(repository)), func(ctx context.Context) error {
		err := r.askAsStranger(ctx, q.Name)
		proven := r.noteRepositoryGrant(q.Auth, q.Name, at)
		if proven {
			r.tellGrants(q.Auth, q.Name)
		}
		return err
	})
	if check != nil {
		check.silent(context.Background(), proofTimeout)
	}
}

// askAsStranger asks the registry for a name without credentials, although a denial may be cached.
func (r *Resolver) askAsStranger(ctx context.Context, n Name) error {
	ctx, cancel := context.WithTimeout(ctx, publicPatience)
	defer cancel()
	q := r.withDecision(headOf(anonymous, n, ownNode))
	q.Final404 = true
	q.background = true
	at := r.clock.now()
	doc, err := r.headOrGet(ctx, q)
	if err != nil {
		r.refused(ctx, anonymous, n, err)
	} else if !oci.IsSchema1(doc.MediaType) {
		r.allowed(q, doc, at)
	}
	r.passOn(q, err)
	return err
}

// mayHaveLostRepositoryGrant reports whether a 404 may mean that credentials with a repository
// grant have lost their access. Some registries then respond with a 404 for everything.
func (r *Resolver) mayHaveLostRepositoryGrant(auth string, n Name, err error) bool {
	if !oci.IsGone(err) || r.ledger.isUnknownTo(auth, n) {
		return false
	}
	return r.isHeld(n) && r.hasRepositoryGrant(auth, n)
}

// recheckRepositoryGrant ends a repository grant, unless the registry still allows another image
// than n.
func (r *Resolver) recheckRepositoryGrant(ctx context.Context, auth string, n Name) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
	defer cancel()
	if !r.allowsOtherImage(ctx, auth, n) {
		r.withhold(auth, n.scope(repository))
	}
}

func (r *Resolver) hasRepositoryGrant(auth string, n Name) bool {
	return !r.repositoryGrantAt(auth, n).IsZero()
}

// repositoryGrantAt returns when the registry last confirmed the caller's repository grant for the
// repository of n. The result is zero if the caller was refused since, or if the repository has
// been public since.
func (r *Resolver) repositoryGrantAt(auth string, n Name) time.Time {
	if auth == anonymous {
		return time.Time{}
	}
	scope := n.scope(repository)
	g, _ := r.ledger.own(auth, scope)
	opened, _ := r.opened.Peek(n.Ref)
	if !g.at.After(later(opened, r.withheldAt(auth, scope))) {
		return time.Time{}
	}
	return g.at
}
