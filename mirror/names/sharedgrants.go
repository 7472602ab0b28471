package names

import (
	"cmp"
	"context"
	"time"

	"github.com/meshd-project/meshd/mirror/names/grants"
)

// With grants.Config.Share, a Question may have the slow hash of a client's credentials. The Report
// then says what the registry has told these credentials. No report has a hash of credentials.

// SharesGrants reports whether this node shares grants with trusted nodes.
func (r *Resolver) SharesGrants() bool { return r.cfg.Grants.Share }

// tellGrants has trusted nodes fetch what the registry has said to some credentials about a name.
func (r *Resolver) tellGrants(auth string, n Name) {
	if auth != anonymous && r.SharesGrants() {
		r.grants.WhenHashed(loginFor(auth, n), func(login Hash) {
			r.mesh().Witnesses.TellGrants(n, login, r.ledger.refusedAt(auth, n).After(r.ledger.raw(auth, n).at))
		})
	}
}

// addGrants adds a login's entries to a report, and the private versions that the login may have.
func (r *Resolver) addGrants(q Question, rep *Report) {
	n := q.Name
	recorded := r.records.get(n).Resolution
	pin := r.pinnedVersion(n)
	about := []Name{n, inRegistry(n), n.scope(registry), n.scope(repository)}
	for _, m := range []Resolution{recorded, pin} {
		about = append(about, contentName(n, m.Target), fixedName(n, m.Target))
	}
	var keys []Hash
	for _, name := range about {
		keys = append(keys, name.accessKey())
	}
	rep.Grants = r.grants.Excerpt(q.Login, keys)

	of := func(name Name) grants.Entry { return rep.Grants.Login[name.accessKey()] }
	refused := later(of(n.scope(registry)).Refused, of(n.scope(repository)).Refused)
	reveal := func(m Resolution, in *Report) {
		allowed := later(of(contentName(n, m.Target)).Allowed, of(fixedName(n, m.Target)).Allowed)
		if in != nil && allowed.After(refused) && age(allowed) < r.cfg.StalePrivateTTL {
			in.Target = cmp.Or(in.Target, m.Target)
		}
	}
	reveal(recorded, rep)
	reveal(pin, rep.Pin)
}

// Confirms reports whether a report says that the registry has given a name to somebody.
func (rep *Report) Confirms(n Name) bool {
	return later(rep.Grants.Content[n.accessKey()].Allowed, rep.Grants.Login[inRegistry(n).accessKey()].Allowed) != time.Time{}
}

// HearGrants takes the report that another node has given after Witnesses.TellGrants. Permissions
// count only from a trusted node. Refusals count from every node, because only a node that has
// seen the credentials knows their hash.
func (r *Resolver) HearGrants(q Question, rep Report, trusted bool) {
	if !trusted {
		r.grants.Adopt(q.Login, rep.Grants.OnlyRefusals())
		return
	}
	r.grants.Adopt(q.Login, rep.Grants)
	// Hear checks public and vouched names with the registry.
	public := !rep.PublicAt.IsZero() || !r.newestVersion(q.Name).PublicAt.IsZero()
	if !public && !r.Vouches(q.Ref) && !rep.At.IsZero() && !rep.Narrow {
		r.learn(q.Name, rep.Resolution, nil)
	}
}

// recallBlob learns what earlier runs and trusted nodes know of a caller and a private blob.
func (r *Resolver) recallBlob(ctx context.Context, auth string, n Name) {
	login, _ := r.claimLogin(ctx, auth, n, hashTimeout)
	if login != (Hash{}) {
		r.recall(ctx, Question{Name: n, Login: login, Optional: r.IsPublic(n)}, true)
	}
}
