package names

import (
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
)

// Many registries decide about a client's rights when they issue a token. Harbor accepts that
// token for half an hour, whatever happens to the account. So a permission has the date of the
// token that was used to get it, and only a recent token renews a permission.

// renewalAge returns the age at which a token no longer renews a grant. It is less than GrantTTL, so
// that a new grant stays fresh for a while.
func (c *Config) renewalAge() time.Duration { return c.GrantTTL / 4 * 3 }

// withDecision returns q with the limit for the age of its token. Call it just before q is sent.
func (r *Resolver) withDecision(q Query) Query {
	limit := r.renewalLimit()
	if q.polls { // the permission only has to stay good for an outage
		limit = earlier(limit, time.Now().Add(-r.cfg.staleFor(q.Auth)/4))
	}
	q.decision = r.decisionSince(q.Auth, q.Name, later(q.tokenSince, limit))
	return q
}

// renewalLimit returns the date of the newest token that is too old to renew a grant.
func (r *Resolver) renewalLimit() time.Time { return time.Now().Add(-r.cfg.renewalAge()) }

// decisionSince returns a decision that needs a token newer than since. The token also has to be
// newer than the refusals of the whole repository, which an older token cannot lift.
func (r *Resolver) decisionSince(auth string, n Name, since time.Time) *origin.Decision {
	since = later(since, r.ledger.refusedAt(auth, n.scope(repository)))
	return &origin.Decision{TokenSince: since.Add(time.Nanosecond)}
}

// permissionBy returns the permission that a response gives. sent is when the request was sent. d
// is nil if the response did not come from the registry.
//
// Even with an old token, the response shows that the given names are not deleted or blocked now.
// So in an outage, the permission counts as newer than earlier refusals of those names.
func (r *Resolver) permissionBy(d *origin.Decision, sent time.Time, auth string, given ...Name) permission {
	if d == nil || d.TokenDate.IsZero() {
		return askedAt(sent)
	}
	p := askedAt(earlier(d.TokenDate, sent))
	for _, n := range given {
		if refused := r.ledger.refusalOf(auth, n); refused.Before(sent) {
			p.at = later(p.at, refused.Add(time.Nanosecond))
		}
	}
	return p
}
