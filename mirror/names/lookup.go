package names

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Preheats, pins and kept images resolve names by the calls in this file. The rules are those for
// clients, and the registry is asked as little as for pulls.

// maxTagAge is how old a trusted node's response may be when this node checks whether a tag has moved.
const maxTagAge = 2 * time.Minute

// Authorization returns the header with the operator's own credentials, or "" if there are none.
func (r *Resolver) Authorization(ctx context.Context, ref oci.Ref) (string, error) {
	if ref.Model && r.hub != nil {
		return r.hub.Authorization()
	}
	return r.registries.Authorization(ctx, ref.Registry)
}

// nameOf returns the name by which this node itself asks for an image. If the image has both a tag
// and a digest, the digest counts. A model is always named by its tag, because the hub knows no
// digests.
func (r *Resolver) nameOf(i oci.Image) Name {
	i.Registry = oci.Canonical(i.Registry)
	switch {
	case i.Model:
		return TagName(i.Ref, i.Tag)
	case i.Digest != "":
		return ManifestName(i.Ref, i.Digest)
	}
	return TagName(i.Ref, i.Tag).For(r.registries.HostRuntime(i.Registry))
}

// Lookup returns the manifest of an image, or the list of a model's files, if these credentials may
// read it. What a tag names is taken from memory only in an outage. The tag's record does not move
// before Fetched.
func (r *Resolver) Lookup(ctx context.Context, i oci.Image, auth string) (Document, error) {
	return r.lookUp(ctx, i, Query{Auth: auth, by: ownNode, now: i.Digest == ""})
}

// Digest returns the digest that a tag names. Unless now is true, the result may come from a
// trusted node and be some minutes old. So a registry gets few requests about a kept image.
func (r *Resolver) Digest(ctx context.Context, i oci.Image, auth string, now bool) (digest.Digest, error) {
	switch n := r.nameOf(i); {
	case !now:
		if m, ok := r.askWitness(ctx, Question{Name: n, Mode: Watched, MaxAge: maxTagAge}); ok {
			return m.Digest, nil
		}
		if _, known := r.grantFor(auth, n, r.newestVersion(n), nil); known && !n.Model {
			return r.recheckTag(ctx, auth, n)
		}
	case r.cfg.TagShare > 0: // refresh the trusted node too, or the runtime might get an older response from it
		r.askWitness(ctx, Question{Name: n, Mode: Watched})
	}
	doc, err := r.lookUp(ctx, i, Query{Auth: auth, Head: true, Final404: true, by: ownNode, now: now})
	return doc.Digest, err
}

// recheckTag returns the digest of a tag that the caller could read before. If the budget stays used
// up or the registry fails, that is the last known digest.
func (r *Resolver) recheckTag(ctx context.Context, auth string, n Name) (digest.Digest, error) {
	ctx, cancel := context.WithTimeout(ctx, StalePatience)
	defer cancel()
	q := headOf(auth, n, ownNode)
	q.Final404 = true
	q.polls = true
	err := awaitBudget(ctx, func() error { return r.check(ctx, q, timely) })
	if err != nil && !isSilence(err) {
		return "", err
	}
	return r.newestVersion(n).Digest, nil
}

func (r *Resolver) lookUp(ctx context.Context, i oci.Image, q Query) (doc Document, err error) {
	q.Name = r.nameOf(i)
	q.Accept = oci.AcceptAll
	switch {
	case !q.Valid():
		err = fmt.Errorf("%w: %.300q", origin.ErrReference, i)
	case q.Model:
		doc, err = r.modelManifest(ctx, q, i.Digest)
	default:
		doc, err = r.Manifest(ctx, q)
	}
	if err != nil && ctx.Err() != nil {
		return Document{}, ctx.Err()
	}
	return doc, err
}

// Public reports whether anonymous clients may read an image that Lookup has returned for some
// credentials. manifest is its digest, and blob that of one of its blobs.
func (r *Resolver) Public(ctx context.Context, i oci.Image, auth string, manifest, blob digest.Digest) bool {
	n := r.nameOf(i)
	if i.Model {
		return r.hub.IsPublicLayer(i.Ref, blob)
	}
	if !r.askPublic(ctx, n) || r.newestVersion(n).Digest != manifest {
		return r.hasFailedLately(n.Ref) && r.isPublicInOutage(ctx, n, manifest)
	}
	g, fresh := r.ledger.fresh(auth, BlobName(n.Ref, blob))
	return !fresh || r.lastFailure(Caller{n.Ref, auth}) != nil || r.isPublicBlob(ctx, BlobName(n.Ref, blob), g)
}

// isPublicInOutage reports whether a trusted node's record gives a manifest to anonymous clients by a name.
func (r *Resolver) isPublicInOutage(ctx context.Context, n Name, manifest digest.Digest) bool {
	reports := r.recall(ctx, Question{Name: n}, true)
	return slices.ContainsFunc(r.versions(n, reports), func(m Resolution) bool {
		_, ok := r.publicGrant(anonymous, n, m, reports)
		return ok && m.Digest == manifest
	})
}

// Fetched is called when this node has fetched an image for a preheat, a pin or a kept image. It
// gets the records that a pull of the image would have written, and moves the record of its tag.
// Another node may have given the order, so only the registry says what the tag names.
func (r *Resolver) Fetched(ctx context.Context, i oci.Image, attestations []digest.Digest, private bool, auth string) {
	fetched := i.Digest
	if i.Tag != "" {
		i.Digest = ""
	}
	n := r.nameOf(i)
	if !n.Valid() {
		return
	}
	if !private {
		auth = anonymous
	}
	if !private || r.Vouches(i.Ref) {
		r.checkFetched(ctx, auth, n, fetched, attestations)
	}
	if m := r.newestVersion(n); (m.Digest == fetched || n.Model) && r.move(n, m.Version) {
		r.tell(n)
		r.tellGrants(auth, n)
	}
}

// checkFetched asks the registry about the names of an image, except those that it has just given to
// this node. A host without egress has a trusted node check the tag.
func (r *Resolver) checkFetched(ctx context.Context, auth string, n Name, fetched digest.Digest, attestations []digest.Digest) {
	all := []Name{n}
	if !n.Model {
		all = append(all, r.manifestsHere(ManifestName(n.Ref, fetched))...)
	}
	for _, name := range all {
		if slices.Contains(attestations, name.Digest) || r.isJustAllowed(auth, name, fetched) {
			continue
		}
		_, err := askIfReached(WithOwnWay(ctx), func(ctx context.Context) (any, error) {
			q := headOf(auth, name, ownNode)
			q.Head = auth == anonymous // an order has no private manifests, and a node that vouches needs them
			return nil, r.refresh(ctx, q)
		})
		if isSilence(err) && auth == anonymous {
			r.askWitness(ctx, Question{Name: n, Mode: Current, MaxAge: maxTagAge})
		}
		if err != nil {
			return
		}
	}
	for _, d := range attestations {
		r.learnReferrers(ctx, oci.Image{Ref: n.Ref, Digest: d}, auth)
	}
}

// isJustAllowed reports whether the registry has given a name to a caller within maxTagAge. A tag has to
// have named the manifest fetched.
func (r *Resolver) isJustAllowed(auth string, n Name, fetched digest.Digest) bool {
	m := r.newestVersion(n)
	allowed := later(m.PublicAt, r.ledger.raw(auth, n).at)
	return age(allowed) < maxTagAge && (n.Kind == Manifest || m.Digest == fetched)
}
