package names

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// Preheats, pins and kept images resolve names by the calls in this file. The rules are those for
// clients, and the registry is asked as little as for pulls.

// maxTagAge is how old a trusted node's response may be when this node checks whether a tag has moved.
const maxTagAge = 2 * time.Minute

// Listed reports whether the operator has configured or allowed the registry of a repository.
func (r *Resolver) Listed(ref oci.Ref) bool {
	switch {
	case ref.Model && r.hub != nil:
		return true
	case r.registries.Listed(ref.Registry), strings.EqualFold(ref.Registry, r.cfg.DefaultRegistry):
		return true
	}
	return !ref.Model && r.cfg.Allowed != nil && r.cfg.Allowed(oci.Canonical(ref.Registry))
}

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
// read it. What a tag names is taken from memory only in an outage.
func (r *Resolver) Lookup(ctx context.Context, i oci.Image, auth string) (Document, error) {
	return r.lookUp(ctx, i, Query{Auth: auth, by: ownNode, now: i.Digest == ""})
}

// Digest returns the digest that a tag names. Unless now is true, the result may come from a
// trusted node and be some minutes old. So a registry gets few requests about a kept image.
func (r *Resolver) Digest(ctx context.Context, i oci.Image, auth string, now bool) (digest.Digest, error) {
	switch n := r.nameOf(i); {
	case !now:
		if m, ok := r.askWitness(ctx, n, maxTagAge); ok {
			return m.Digest, nil
		}
		if _, known := r.grantFor(auth, n, r.newestVersion(n)); known && !n.Model {
			return r.recheckTag(ctx, auth, n)
		}
	case r.cfg.TagShare > 0:
		r.askWitness(ctx, n, 0) // Refresh the trusted node too, or the runtime might get an older response from it.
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
		return false
	}
	g, fresh := r.ledger.fresh(auth, BlobName(n.Ref, blob))
	return !fresh || r.lastFailure(Caller{n.Ref, auth}) != nil || r.isPublicBlob(ctx, BlobName(n.Ref, blob), g)
}

// Fetching is called when another node has asked this one to fetch an image. It makes sure that
// this node and the trusted nodes know the image's names. It takes these only from a trusted node
// or from the registry.
func (r *Resolver) Fetching(ctx context.Context, i oci.Image, attestations []digest.Digest, private bool, auth string) {
	fetched := i.Digest
	if i.Tag != "" {
		i.Digest = ""
	}
	n := r.nameOf(i)
	m := r.newestVersion(n)
	justResolved := m.Digest == fetched && age(m.At) < maxTagAge
	upToDate := justResolved && (private || !m.PublicAt.IsZero())
	switch {
	case !n.Valid(), upToDate:
	case !private && i.Tag != "":
		if m, ok := r.askWitness(ctx, n, maxTagAge); ok && m.Digest == fetched {
			r.tell(n)
		} else {
			_ = r.refresh(ctx, headOf(anonymous, n, ownNode))
		}
	case r.Vouches(i.Ref):
		_, _ = r.Lookup(ctx, i, auth) // else this node cannot vouch for it
	}
	for _, d := range attestations {
		r.learnReferrers(ctx, oci.Image{Ref: i.Ref, Digest: d}, private, auth)
	}
}
