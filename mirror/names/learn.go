package names

import (
	"cmp"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// learn merges a version into the record of a name. If that is the newest version, learn then calls
// the function also, if that is not nil, to change the rest of the record.
func (r *Resolver) learn(n Name, m Resolution, also func(*Record)) {
	r.records.change(n, n.Key(), func(rec *Record) {
		before := rec.Resolution
		rec.Resolution = rec.merge(m)
		if also != nil && rec.isSameVersion(m) {
			also(rec)
		}
		if rec.Direct {
			r.usedRegistries.Add(n.Registry, struct{}{})
		}
		if rec.Resolution != before {
			r.noteChange()
		}
	})
	r.noteOpen(n.Ref, m.PublicAt)
}

// see records the registry's response for a tag, a revision or a list. That renews the record of a
// tag, but does not move it: nobody may have wanted the new image, so the mesh may lack it. The
// function also may be nil, and is called if the response is the latest.
func (r *Resolver) see(n Name, m Resolution, also func(*Record)) {
	r.records.change(n, n.Key(), func(rec *Record) {
		rec.latest = rec.latest.merge(m)
		if also != nil && rec.latest.isSameVersion(m) {
			also(rec)
		}
	})
	if n.isFixed() || !n.isImageTag() || r.records.get(n).isSameVersion(m) {
		r.learn(n, m, nil)
	}
	r.noteOpen(n.Ref, m.PublicAt)
}

// move makes a version the record of a tag, if the registry has last named it to this node. It
// reports whether the record has changed its version.
func (r *Resolver) move(n Name, version Hash) bool {
	rec := r.records.get(n)
	m := r.withCommit(rec)
	if !n.isImageTag() || m.At.IsZero() || m.Version != version {
		return false
	}
	if !n.Model {
		r.remember(fixedName(n, m.Target))
	}
	r.learn(n, m, nil)
	return rec.Version != version
}

// noteServed records that the registry has named a version of a tag for a client of this host.
func (r *Resolver) noteServed(auth string, n Name, t Target) {
	if !n.isImageTag() {
		return
	}
	moved := r.move(n, t.Version())
	r.records.change(n, n.Key(), func(rec *Record) { rec.Pulled = true })
	if moved {
		r.tell(n)
		r.tellGrants(auth, n)
	}
}

// noteOpen records that the registry has given something of a repository to an anonymous request.
func (r *Resolver) noteOpen(ref oci.Ref, at time.Time) {
	if at.IsZero() {
		return
	}
	if last, _ := r.opened.Peek(ref); at.After(last) {
		r.opened.Add(ref, at)
	}
	r.liftForbidden(ref, at)
}

// liftForbidden ends a 403 to anonymous clients, if it is older than a permission.
func (r *Resolver) liftForbidden(ref oci.Ref, allowed time.Time) {
	if r.ledger.dropRefusal(Name{Ref: ref, Kind: forbidden}, allowed) {
		r.noteChange()
	}
}

// remember makes a manifest or blob appear in Known and Saved, with the permission that the ledger has for it.
func (r *Resolver) remember(n Name) {
	r.learn(n, NewResolution(Target{Digest: n.Digest}, time.Time{}, false), nil)
}

// allowed records that the registry has answered a query with doc. at is when the query was sent.
func (r *Resolver) allowed(q Query, doc Document, at time.Time) {
	public := q.Auth == anonymous
	own := ManifestName(q.Ref, doc.Digest)
	p := r.permissionBy(q.decision, at, q.Auth, q.Name, own)
	if public && q.Login != "" {
		// The client's login may have got a 404 before the name was pushed. This response ends that too.
		p.at = later(p.at, r.permissionBy(q.decision, at, q.Login, q.Name, own).at)
	}
	m := NewResolution(Target{Digest: doc.Digest}, at, false)
	if public {
		m.PublicAt = p.at
	} else {
		r.noteLogin(q.Auth, q.Name, p.at)
		r.noteHeld(own, at)
		defer r.tellGrants(q.Auth, q.Name) // with the new record
	}
	r.ledger.allow(q.Auth, own, entry{permission: p, size: doc.Size, confirmed: true})
	r.ledger.cover(q.Auth, q.Ref, doc, p)
	if public && doc.Data == nil {
		r.uncovered.add(q.Ref, doc.Digest)
	}
	if q.Kind == Manifest || q.Kind == Tag && r.Vouches(q.Ref) {
		r.learn(own, m, nil)
	}
	if q.Kind == Manifest {
		return
	}
	m.Narrow = q.Kind == Tag && !oci.AcceptsAll(q.Accept)
	r.see(q.Name, m, func(rec *Record) {
		rec.asked = at
		rec.accept = hashOf(q.Accept)
		rec.Direct = rec.Direct || public
		if m.Narrow {
			rec.platform = doc.Digest
		}
	})
}

// contentOf returns the name of the content that the registry has last named for n.
func (r *Resolver) contentOf(n Name) Name {
	if n.Kind != Tag && n.Kind != Referrers {
		return n
	}
	return contentName(n, r.records.get(n).newest().Target)
}

// unknownDigest differs from every real digest, so that no image matches its version.
const unknownDigest digest.Digest = "unknown"

// Pushed records that a tag was pushed through this node, so that no client here gets its former
// image. d is the digest of the new image, or "" if the registry has not sent it.
func (r *Resolver) Pushed(tag Name, d digest.Digest) {
	if tag.Kind != Tag {
		return
	}
	m := Resolution{Version: Target{Digest: cmp.Or(d, unknownDigest)}.Version(), At: r.clock.now()}
	r.learn(tag, m, func(rec *Record) { rec.asked = time.Time{} })
	if !tag.isImageTag() { // the trusted nodes may have a list that hides the new signature
		r.tell(tag)
	}
}

// Deleted records that a caller has deleted a tag, manifest or blob through this node.
func (r *Resolver) Deleted(auth string, n Name) {
	save := r.beginRefusal(auth, n)
	defer save()
	r.noteReadable(n.Ref)
	r.markLost(n)
	r.refuse(auth, n)
	r.endForAll(n)
	r.tell(n)
}

// Label records that a public manifest is in a repository, for the list of the cache.
func (r *Resolver) Label(ref oci.Ref, d digest.Digest) {
	r.learn(ManifestName(ref, d), NewResolution(Target{Digest: d}, time.Time{}, false), func(rec *Record) { rec.Labelled = r.clock.now() })
}

// recorded returns the version in the record of a name. Its PublicAt is zero if the registry has
// refused the name to anonymous clients since.
func (r *Resolver) recorded(n Name) Resolution { return r.recordedIn(r.records.get(n)) }

// newestVersion is like recorded, for the version that the registry has last named. No client may
// have got that.
func (r *Resolver) newestVersion(n Name) Resolution {
	rec := r.records.get(n)
	rec.Resolution = rec.merge(r.withCommit(rec))
	return r.recordedIn(rec)
}

// recordedIn is recorded for a record that the caller already has.
func (r *Resolver) recordedIn(rec Record) Resolution {
	m := rec.Resolution
	n := rec.Name
	if n.Kind == Manifest || n.Kind == Blob {
		if at := r.ledger.raw(anonymous, n).at; !at.IsZero() {
			m = m.merge(NewResolution(Target{Digest: n.Digest}, at, true))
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
