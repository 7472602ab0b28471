package names

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// Docker needs the referrers of an image's attestations. It asks for them in two ways: by the
// referrers API and, after any error, by the tag sha256-HEX. A 404 for that tag means that there are
// none. This file takes the same steps.

const emptyIndex = `{"schemaVersion":2,"mediaType":"` + v1.MediaTypeImageIndex + `","manifests":[]}`

// Listing is the list of an attestation's referrers, from either source.
type Listing struct {
	List
	Stored Document // what some node has to keep for an outage; empty if the registry has no list
}

// referrersOf returns the two names of a manifest's referrers, as this node itself asks for them.
func (r *Resolver) referrersOf(ref oci.Ref, subject digest.Digest) (api, tag Name) {
	tag = r.nameOf(oci.Image{Ref: ref, Tag: oci.ReferrersTag(subject)})
	return Name{Ref: tag.Ref, Kind: Referrers, Digest: subject, Runtime: tag.Runtime}, tag
}

// ReferrersForDocker is like Referrers, but answers from the tag if the registry has no API. After an
// error, Docker would connect to the registry itself before it asks for the tag, which takes 30 s
// without egress. Other clients need the error: it makes them update the tag when they push.
func (r *Resolver) ReferrersForDocker(ctx context.Context, q Query) (List, error) {
	l, err := r.Referrers(ctx, q)
	if !lacksAPI(err) || !q.Valid() {
		return l, err
	}
	subject := q
	subject.Name, subject.Accept, subject.Head = ManifestName(q.Ref, q.Digest), oci.AcceptAll, false
	if _, hidden := r.Manifest(ctx, subject); hidden != nil {
		return l, err // the registry may respond with a 404 to all requests of this client
	}
	if byTag, failed := r.listingByTag(ctx, q); failed == nil {
		return byTag.List, nil
	}
	return l, err
}

// lacksAPI reports whether an error is one with which registries respond to a route that they do
// not know.
func lacksAPI(err error) bool {
	switch oci.Status(err) {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotAcceptable:
		return true
	}
	return errors.Is(err, ErrNoReferrers)
}

// listingByTag answers a query for referrers from the tag that lists them.
func (r *Resolver) listingByTag(ctx context.Context, q Query) (Listing, error) {
	q.Name = TagName(q.Ref, oci.ReferrersTag(q.Digest)).For(q.Runtime)
	q.Accept, q.Head, q.Final404 = oci.AcceptAll, false, true
	doc, err := r.Manifest(ctx, q)
	l := List{doc.Data, http.Header{"Content-Type": {v1.MediaTypeImageIndex}, "Warning": doc.Warnings}, doc.Basis}
	if errors.Is(err, oci.ErrNotFound) || oci.IsGone(err) {
		l.Data, err = []byte(emptyIndex), nil
	}
	return Listing{l, doc}, err
}

// LookupReferrers returns the referrers of an attestation that Lookup has returned.
func (r *Resolver) LookupReferrers(ctx context.Context, attestation oci.Image, auth string) (Listing, error) {
	return r.listing(ctx, attestation, Query{Auth: auth, by: ownNode, now: true})
}

func (r *Resolver) listing(ctx context.Context, attestation oci.Image, q Query) (Listing, error) {
	q.Name, _ = r.referrersOf(attestation.Ref, attestation.Digest)
	q.Accept = v1.MediaTypeImageIndex
	switch l, err := r.Referrers(ctx, q); {
	case err != nil:
		return r.listingByTag(ctx, q)
	case !l.isStorable():
		return Listing{}, fmt.Errorf("the list of referrers has several pages, or more than %d bytes", maxPrivateSize)
	default:
		return Listing{l, l.saved()}, nil
	}
}

// learnReferrers does the work of Fetching for one attestation.
func (r *Resolver) learnReferrers(ctx context.Context, attestation oci.Image, private bool, auth string) {
	switch api, tag := r.referrersOf(attestation.Ref, attestation.Digest); {
	case !api.Valid(), private && !r.Vouches(attestation.Ref):
		return
	case !private && r.learnFromWitness(ctx, api) && (!r.meaning(api).Missing || r.learnFromWitness(ctx, tag)):
		return
	case !private:
		auth = anonymous
	}
	if _, err := r.Lookup(ctx, attestation, auth); err == nil {
		_, _ = r.LookupReferrers(ctx, attestation, auth)
	}
}

// learnFromWitness reports whether this node has the registry's recent response for a public list.
// It asks a trusted node if need be.
func (r *Resolver) learnFromWitness(ctx context.Context, n Name) bool {
	if age(r.meaning(n).PublicAt) > maxTagAge {
		r.askWitness(ctx, n, maxTagAge)
	}
	switch m := r.meaning(n); {
	case age(m.PublicAt) > maxTagAge:
		return false
	case m.Missing:
		return true
	}
	_, here := r.copyOf(ctx, r.contentOf(n), false)
	return here
}
