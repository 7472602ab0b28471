package names

import (
	"cmp"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/grants"
)

// learn merges a response into the record of a name. If the response has the newest version, learn
// then calls the function also, if that is not nil, to change the rest of the record.
func (r *Resolver) learn(n Name, m Meaning, also func(*Record)) {
	r.records.change(n, n.Key(), func(rec *Record) {
		before := *rec
		rec.add(m)
		r.trim(rec)
		if rec.Version != before.Version {
			rec.asked = time.Time{}
		}
		if also != nil && rec.Version == m.Version {
			also(rec)
		}
		if rec.Direct {
			r.usedRegistries.Add(n.Registry, struct{}{})
		}
		if rec.Meaning != before.Meaning || !slices.Equal(rec.Earlier, before.Earlier) {
			r.noteChange()
		}
	})
	if n.Model && m.Commit != "" && n.Tag != m.Commit {
		m.LostAt = time.Time{} // the commit may outlive a branch
		r.learn(TagName(n.Ref, m.Commit), m, nil)
	}
	r.noteOpen(n.Ref, m.PublicAt)
}

// noteOpen records that the registry has given something of a repository to an anonymous request.
func (r *Resolver) noteOpen(ref oci.Ref, at time.Time) {
	if at.IsZero() {
		return
	}
	if last, _ := r.opened.Peek(ref); at.After(last) {
		r.opened.Add(ref, at)
	}
	if r.ledger.dropRefusal(Name{Ref: ref, Kind: unchecked}, at) {
		r.noteChange()
	}
}

// remember makes a manifest appear in Known and Saved, with the permission that the ledger has for it.
func (r *Resolver) remember(n Name) {
	r.learn(n, Means(Target{Digest: n.Digest}, time.Time{}, false), nil)
}

// allowed records that the registry has answered a query with doc. at is when the query was sent.
func (r *Resolver) allowed(q Query, doc Document, at time.Time) {
	public := q.Auth == anonymous
	own := ManifestName(q.Ref, doc.Digest)
	if q.decision != nil {
		r.unbar(q.Auth, q.Name, at)
	}
	p := r.permissionBy(q.decision, at, q.Auth, q.Name, own)
	if public && q.Login != "" {
		// The client's login may have got a 404 before the name was pushed. This response ends that too.
		p.at = later(p.at, r.permissionBy(q.decision, at, q.Login, q.Name, own).at)
	}
	m := Means(Target{Digest: doc.Digest}, at, false)
	r.ledger.allow(q.Auth, own, entry{permission: p, size: doc.Size, confirmed: true})
	r.ledger.cover(q.Auth, q.Ref, doc, p)
	if public {
		m.PublicAt = p.at
	} else {
		r.noteHeld(own, at)
		r.noteLogin(q.Auth, q.Name, at)
		r.ledger.save(q.Auth, q.scope(unchecked), grants.Entry{Allowed: p.at})
		r.ledger.save(q.Auth, q.scope(registry), grants.Entry{Allowed: p.at})
		defer func() { // both need the new record
			r.checkRepositoryGrant(q, p.at)
			r.tellGrants(q.Auth, q.Name)
		}()
	}
	if q.Kind == Manifest || q.Kind == Tag && r.Vouches(q.Ref) {
		r.learn(own, m, nil)
	} else if public && q.Kind == Tag && !r.ledger.refusedAt(anonymous, own).IsZero() {
		// The earlier refusal survives a restart. So must this permission, even if the tag moves.
		r.remember(own)
	}
	if q.Kind == Manifest {
		return
	}
	m.Narrow = q.Kind == Tag && !oci.AcceptsAll(q.Accept)
	r.ledger.liftRefusal(q.Auth, q.Name, at)
	r.learn(q.Name, m, func(rec *Record) {
		rec.asked = at
		rec.accept = hashOf(q.Accept)
		rec.Direct = rec.Direct || public
		if m.Narrow {
			rec.platform = doc.Digest
		}
	})
}

// contentOf returns the name for which a caller needs a grant to get the newest version of n.
func (r *Resolver) contentOf(n Name) Name {
	if n.Kind != Tag && n.Kind != Referrers {
		return n
	}
	return contentName(n, r.records.get(n).Target)
}

// contentName is contentOf for one version of a name.
func contentName(n Name, t Target) Name {
	switch subject, aboutReferrers := n.Subject(); {
	case n.Kind != Tag && n.Kind != Referrers:
		return n
	case n.Model:
		return fileName(n.Ref, t.Commit, "")
	case aboutReferrers && t.Digest == "":
		return subject
	}
	return ManifestName(n.Ref, t.Digest)
}

// unknownDigest differs from every real digest, so that no image matches its version.
const unknownDigest digest.Digest = "unknown"

// Pushed records that a tag was pushed through this node, so that no client here gets its former
// image. d is the digest of the new image, or "" if the registry has not sent it.
func (r *Resolver) Pushed(tag Name, d digest.Digest) {
	r.pushes.Add(1)
	if tag.Kind != Tag {
		return
	}
	m := Meaning{Version: Target{Digest: cmp.Or(d, unknownDigest)}.Version(), At: r.clock.now()}
	r.learn(tag, m, func(rec *Record) {
		rec.asked = time.Time{}
		rec.Given = m.At
	})
	r.tell(tag)
}

// Deleted records that a caller has deleted a tag, manifest or blob through this node.
func (r *Resolver) Deleted(auth string, n Name) {
	save := r.beginRefusal(auth, n)
	defer save()
	r.pushes.Add(1)
	r.noteReadable(n.Ref)
	r.withdraw(n, r.clock.now())
	r.markLost(n)
	r.refuse(auth, n)
	r.refuse(anonymous, n)
	r.tell(n)
}

// Label records that a public manifest is in a repository, for the list of the cache.
func (r *Resolver) Label(ref oci.Ref, d digest.Digest) {
	r.learn(ManifestName(ref, d), Means(Target{Digest: d}, time.Time{}, false), func(rec *Record) { rec.Labelled = r.clock.now() })
}

// newestVersion returns the newest known version of a name. Its PublicAt is zero if the registry
// has refused the name to anonymous clients since.
func (r *Resolver) newestVersion(n Name) Meaning { return r.newestVersionOf(r.records.get(n)) }

// newestVersionOf is newestVersion for a record that the caller already has.
func (r *Resolver) newestVersionOf(rec Record) Meaning {
	m := rec.Meaning
	n := rec.Name
	if n.Kind == Manifest || n.Kind == Blob {
		if at := r.ledger.raw(anonymous, n).at; !at.IsZero() {
			m = m.merge(Means(Target{Digest: n.Digest}, at, true))
		}
	}
	if !m.PublicAt.After(r.ledger.refusedAt(anonymous, n)) {
		m.PublicAt = time.Time{}
	}
	return m
}

// isOpen reports whether anonymous clients may have something of a repository in an outage.
func (r *Resolver) isOpen(ref oci.Ref) bool {
	at, _ := r.opened.Get(ref)
	return at.After(r.ledger.refusedAt(anonymous, Name{Ref: ref, Kind: repository}))
}
