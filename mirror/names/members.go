package names

import (
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/grants"
)

// Credentials are a member of a repository if the registry has given them something there that it
// refuses to anonymous clients. In an outage, a member also gets what other credentials have pulled
// from that repository. So a new password can roll back to an image of the old one.

// noteMember takes a permission for a name, and records whether it makes the caller a member. A
// public image proves nothing, because some registries ignore a wrong password.
func (r *Resolver) noteMember(auth string, n Name, at time.Time) {
	opened, _ := r.opened.Peek(n.Ref)
	refused := r.ledger.refusedAt(anonymous, n)
	private := refused.After(opened) && at.Sub(refused).Abs() < PrivateTTL
	if private || !r.memberAt(auth, n).IsZero() {
		r.grants.Prove(loginFor(auth, n))
		r.ledger.save(auth, n.scope(repository), grants.Entry{Allowed: at})
	}
}

// memberAt returns when a caller last proved to be a member of the repository of n. The result is
// zero if the caller was refused since, or if the repository has been public since.
func (r *Resolver) memberAt(auth string, n Name) time.Time {
	g, _ := r.ledger.own(auth, n.scope(repository))
	opened, _ := r.opened.Peek(n.Ref)
	if auth == anonymous || !g.at.After(opened) {
		return time.Time{}
	}
	return g.at
}

// asMember returns the grant that a caller has for some content as a member of its repository.
func (r *Resolver) asMember(auth string, n Name) (Grant, bool) {
	at := r.memberAt(auth, n)
	until := at.Add(r.cfg.StalePrivateTTL)
	if n.Kind != Blob { // the registry confirms a blob only once
		until = earlier(until, r.grants.Content(n.accessKey()).Allowed.Add(r.cfg.memberImageTTL()))
	}
	if !r.cfg.servesPrivate() || age(until) >= 0 {
		return Grant{}, false
	}
	g := Grant{entry: entry{permission: permission{at: at}, size: -1}, holder: auth, until: until, stale: true, member: true}
	return g, r.isHeld(n) && !r.isWithheld(auth, n)
}

// memberGrantFor is grantFor for members.
func (r *Resolver) memberGrantFor(auth string, n Name, m Meaning) (Grant, bool) {
	g, ok := r.asMember(auth, contentName(n, m.Target))
	g.until = earlier(g.until, m.At.Add(r.cfg.memberImageTTL()))
	return g, ok && age(g.until) < 0 && !r.isVersionWithheld(auth, n, m)
}

func (r *Resolver) isVersionWithheld(auth string, n Name, m Meaning) bool {
	return m.isLost() || r.isWithheld(auth, n)
}

// staleGrant returns a grant that may serve a manifest or blob in an outage.
func (r *Resolver) staleGrant(auth string, n Name) (Grant, bool) {
	if g, ok := r.ledger.stale(auth, n); ok {
		return g, true
	}
	return r.asMember(auth, n)
}

// coverStale extends a grant for a manifest to its parts during an outage.
func (r *Resolver) coverStale(ref oci.Ref, doc Document, g Grant) {
	for _, p := range oci.Parts(doc.Data) {
		part := partName(ref, p)
		if !g.member || !r.isWithheld(g.holder, part) {
			r.ledger.allow(g.holder, part, entry{permission: g.permission, size: p.Size, via: doc.Digest})
		}
	}
}

// withheldKey is the key of a login's last refusal in response to a name, however far that refusal
// reaches. A permission for another image can lift a refusal of the repository, but not this one.
func withheldKey(n Name) Hash {
	key := n.accessKey()
	return hashOf("withheld", string(key[:]))
}

// withhold keeps a refused name from a caller that is a member, or becomes one.
func (r *Resolver) withhold(auth string, n Name) {
	if auth != anonymous {
		r.grants.Put(loginFor(auth, n), withheldKey(n), refusalAt(r.clock.now(), !r.isReadable(n.Ref)))
	}
}

// withdraw keeps a deleted or blocked name from all members.
func (r *Resolver) withdraw(n Name, at time.Time) {
	if r.isHeld(n) {
		r.grants.PutContent(n.accessKey(), grants.Entry{Refused: at})
	}
}

// isWithheld reports whether a member must not get a name. An image is withheld with its tags,
// unless the registry has allowed it since.
func (r *Resolver) isWithheld(auth string, n Name) bool {
	toCaller, toAnybody := r.ledger.raw(auth, n).at, r.grants.Content(n.accessKey()).Allowed
	for _, alias := range append(r.tagsOf(n), n) {
		refused := later(r.ledger.refusalOf(auth, alias), r.grants.Get(loginFor(auth, n), withheldKey(alias)).LastRefusal())
		if refused.After(toCaller) || r.grants.Content(alias.accessKey()).Refused.After(toAnybody) {
			return true
		}
	}
	return false
}

// tagsOf returns the tags that name a manifest.
func (r *Resolver) tagsOf(n Name) (tags []Name) {
	if n.Kind != Manifest {
		return nil
	}
	for _, rec := range r.records.in(n.Ref) {
		if rec.Name.Kind == Tag && rec.Digest == n.Digest {
			tags = append(tags, rec.Name)
		}
	}
	return tags
}
