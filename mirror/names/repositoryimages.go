package names

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/grants"
)

// This file says which images a repository grant (repositorygrants.go) gives in an outage.

// byRepositoryGrant returns the grant for a manifest or commit that follows from the caller's
// repository grant. A repository grant gives blobs only through their manifests.
func (r *Resolver) byRepositoryGrant(auth string, n Name) (Grant, bool) {
	at := r.repositoryGrantAt(auth, n)
	until := earlier(at.Add(r.cfg.StalePrivateTTL), r.lastGiven(auth, n).Add(r.cfg.repositoryImageTTL()))
	if !r.cfg.servesPrivate() || age(until) >= 0 {
		return Grant{}, false
	}
	if !r.grants.IsClaimed(loginFor(auth, n)) {
		return Grant{}, false // without the login's slow hash, we might miss a saved refusal
	}
	g := Grant{entry: entry{permission: permission{at: at}, size: -1}, holder: auth, until: until, stale: true, ofRepository: true}
	return g, !r.isWithheld(auth, n)
}

// lastGiven returns when the registry last gave a manifest to any credentials. The index that led this
// caller to the manifest counts too, because nodes do not ask for a manifest that a fresh index covers.
func (r *Resolver) lastGiven(auth string, n Name) time.Time {
	index := ManifestName(n.Ref, r.ledger.raw(auth, n).via)
	return later(r.grants.Content(n.accessKey()).Allowed, r.grants.Content(index.accessKey()).Allowed)
}

// versionByRepositoryGrant is like byRepositoryGrant, for one version of a tag or of a list.
func (r *Resolver) versionByRepositoryGrant(auth string, n Name, m Meaning) (Grant, bool) {
	g, ok := r.byRepositoryGrant(auth, contentName(n, m.Target))
	g.until = earlier(g.until, m.At.Add(r.cfg.repositoryImageTTL()))
	return g, ok && age(g.until) < 0 && !r.isVersionWithheld(auth, n, m)
}

func (r *Resolver) isVersionWithheld(auth string, n Name, m Meaning) bool {
	return m.isLost() || r.isWithheld(auth, n)
}

// coverStale extends a grant for a manifest to its parts during an outage. If the grant follows
// from a repository grant, it covers only blobs. A manifest needs its own check, because trusted
// nodes report that it is withheld only when they are asked about that manifest.
func (r *Resolver) coverStale(ref oci.Ref, doc Document, g Grant) {
	for _, p := range oci.Parts(doc.Data) {
		switch part := partName(ref, p); {
		case g.ofRepository && p.Manifest:
			r.ledger.allow(g.holder, part, entry{size: -1, via: doc.Digest}) // records only the index, for lastGiven
		case !g.ofRepository || !r.isWithheld(g.holder, part):
			r.ledger.allow(g.holder, part, entry{permission: g.permission, size: p.Size, via: doc.Digest})
		}
	}
}

// withheldKey returns the key under which a login's last refusal of this very name is saved,
// whatever the scope of that refusal was. A permission for another image can lift a refusal of the
// repository, but it cannot lift this entry.
func withheldKey(n Name) Hash {
	key := n.accessKey()
	return hashOf("withheld", string(key[:]))
}

// withhold excludes a refused name and its manifests from the caller's repository grant, even if
// the caller gets that grant only later.
func (r *Resolver) withhold(auth string, n Name) {
	if auth == anonymous {
		return
	}
	refusal := refusalAt(r.clock.now(), !r.isReadable(n.Ref))
	for _, name := range r.withManifests(n) {
		r.grants.Put(loginFor(auth, n), withheldKey(name), refusal)
	}
}

func (r *Resolver) withheldAt(auth string, n Name) time.Time {
	return r.grants.Get(loginFor(auth, n), withheldKey(n)).LastRefusal()
}

// withdraw excludes a deleted or blocked name and its manifests from all repository grants. With
// shared grants it records even names that this node has never seen allowed, because it may hear
// of such a permission later.
func (r *Resolver) withdraw(n Name, at time.Time) {
	for _, name := range r.withManifests(n) {
		if r.isHeld(name) || r.SharesGrants() {
			r.grants.PutContent(name.accessKey(), grants.Entry{Refused: at})
		}
	}
}

// withManifests returns a name, and the manifests that it is known to stand for.
func (r *Resolver) withManifests(n Name) []Name {
	image := r.contentOf(n)
	_, aboutReferrers := n.Subject()
	if aboutReferrers || image.Kind != Manifest || image.Digest == "" {
		return []Name{n}
	}
	index, ok := r.privateCopy(image)
	if !ok {
		index, _ = r.local(Caller{Ref: n.Ref}, image.Digest)
	}
	return append(imagesIn(n.Ref, index), image, n)
}

// isWithheld reports whether a name is excluded from the caller's repository grant. The refusal of
// a tag or an index also counts for the images that it names, unless the registry has allowed them
// since.
func (r *Resolver) isWithheld(auth string, n Name) bool {
	if content := r.grants.Content(n.accessKey()); content.Refused.After(content.Allowed) {
		return true
	}
	allowed := r.ledger.raw(auth, n).at
	isRefused := func(alias Name) bool {
		return later(r.ledger.refusalOf(auth, alias), r.withheldAt(auth, alias)).After(allowed)
	}
	if slices.ContainsFunc(append(r.tagsOf(n), n), isRefused) {
		return true
	}
	return n.Kind == Manifest && slices.ContainsFunc(r.records.in(n.Ref), func(index Record) bool {
		return isRefused(index.Name) && slices.Contains(r.withManifests(index.Name), n)
	})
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
