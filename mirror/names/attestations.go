package names

import (
	"context"
	"encoding/json"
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

// ExpectDocker records that this host has a Docker that pulls attestations.
func (r *Resolver) ExpectDocker() { r.attested.Store(true) }

// NeedsAttestations reports whether this host has a client that fails without attestations.
func (r *Resolver) NeedsAttestations() bool { return r.attested.Load() }

// ReferrersForDocker is like Referrers, but answers from the tag if the registry has no API. After an
// error, Docker would connect to the registry itself before it asks for the tag, which takes 30 s
// without egress. Other clients need the error: it makes them update the tag when they push.
func (r *Resolver) ReferrersForDocker(ctx context.Context, q Query) (List, error) {
	r.ExpectDocker()
	l, err := r.Referrers(ctx, q)
	// After a refusal, Docker may get the list with credentials of its own, but only if it has egress.
	final := lacksAPI(err) || oci.IsRefusal(err) && r.registries.Tunnelled(q.Registry)
	if !final || !q.Valid() {
		return l, err
	}
	subject := q
	subject.Name = ManifestName(q.Ref, q.Digest)
	subject.Accept = oci.AcceptAll
	subject.Head = false
	if _, hidden := r.Manifest(ctx, subject); hidden != nil {
		return l, err // the registry may respond with a 404 to all requests of this client
	}
	if byTag, failed := r.listingByTag(ctx, q); failed == nil {
		return byTag.List, nil
	}
	return l, err
}

// lacksAPI reports whether an error means that the registry has no referrers API.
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
	q.Accept = oci.AcceptAll
	q.Head = false
	q.Final404 = true
	doc, err := r.Manifest(ctx, q)
	l := List{doc.Data, http.Header{"Content-Type": {v1.MediaTypeImageIndex}, "Warning": doc.Warnings}, doc.Basis}
	if errors.Is(err, oci.ErrNotFound) || oci.IsGone(err) {
		l.Data = []byte(emptyIndex)
		err = nil
	}
	return Listing{l, doc}, err
}

// LookupArtifact is like Lookup, for an attestation or a signature. Most clients can do without
// these, so it does not wait for a registry that is away, and a refusal counts only for this manifest.
func (r *Resolver) LookupArtifact(ctx context.Context, i oci.Image, auth string) (Document, error) {
	return r.lookUp(WithOwnWay(ctx), i, Query{Auth: auth, by: ownNode, optional: true})
}

// LookupReferrers returns the referrers of an attestation that LookupArtifact has returned. Unless
// now is true, a public list may be a trusted node's response and some minutes old.
func (r *Resolver) LookupReferrers(ctx context.Context, attestation oci.Image, auth string, now bool) (Listing, error) {
	if !now && auth == anonymous {
		if l, ok := r.recentListing(ctx, attestation); ok {
			return l, nil
		}
	}
	return r.listing(WithOwnWay(ctx), attestation, Query{Auth: auth, by: ownNode, now: true})
}

func (r *Resolver) listing(ctx context.Context, attestation oci.Image, q Query) (Listing, error) {
	q.Name, _ = r.referrersOf(attestation.Ref, attestation.Digest)
	q.Accept = v1.MediaTypeImageIndex
	switch l, err := r.Referrers(ctx, q); {
	case err != nil:
		byTag, tagErr := r.listingByTag(ctx, q)
		if q.by == ownNode && byTag.Stored.Digest == "" && isSilence(err) {
			return Listing{}, err // Docker would go on, but the API may have signatures to preheat
		}
		return byTag, tagErr
	case !l.isStorable():
		return Listing{}, fmt.Errorf("the list of referrers has several pages, or more than %d bytes", maxPrivateSize)
	default:
		return Listing{l, l.saved()}, nil
	}
}

// learnReferrers looks up one attestation and its referrers for Fetched, so that this node knows
// them in an outage.
func (r *Resolver) learnReferrers(ctx context.Context, attestation oci.Image, auth string) {
	if api, _ := r.referrersOf(attestation.Ref, attestation.Digest); age(r.recorded(api).At) < maxTagAge {
		return
	}
	if _, err := r.LookupArtifact(ctx, attestation, auth); err == nil {
		_, _ = r.LookupReferrers(ctx, attestation, auth, true)
	}
}

// recentListing returns the public list that this node or a trusted node has got within maxTagAge.
// In the result's List, only Data is set.
func (r *Resolver) recentListing(ctx context.Context, attestation oci.Image) (l Listing, ok bool) {
	api, tag := r.referrersOf(attestation.Ref, attestation.Digest)
	l.Stored, ok = r.recentResponse(ctx, api)
	if ok && l.Stored.missing {
		l.Stored, ok = r.recentResponse(ctx, tag)
		l.Data = l.Stored.Data
		return l, ok
	}
	var saved savedList
	_ = json.Unmarshal(l.Stored.Data, &saved)
	l.Data = saved.Referrers
	return l, l.Data != nil
}

func (r *Resolver) recentResponse(ctx context.Context, n Name) (Document, bool) {
	m := r.recorded(n)
	if age(m.PublicAt) > maxTagAge {
		m, _ = r.askWitness(ctx, Question{Name: n, Mode: Current, MaxAge: maxTagAge})
	}
	switch {
	case age(m.PublicAt) > maxTagAge:
		return Document{}, false
	case m.Missing:
		return Document{missing: true}, true
	}
	return r.copyOf(ctx, contentName(n, m.Target), false)
}
