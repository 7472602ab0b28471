package preheat

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	// attestationTimeout is how long the registry may take for the manifests and referrers of one
	// attestation. Docker waits as long for each response.
	attestationTimeout = 30 * time.Second
	// resolvePatience is the time after which Manager.Resolve leaves out the remaining attestations.
	// The command that waits for it gives up after 15 s.
	resolvePatience = 12 * time.Second

	incompleteAttestation = "an attestation that Docker 29 needs is incomplete"
)

// attestationPolicy says how much effort goes into the attestations of an image.
type attestationPolicy struct {
	skip     bool
	deadline time.Time // zero for none
	// recent means that a trusted node's list of referrers is good enough, so that not every host
	// asks the registry.
	recent bool
}

// Attested describes the parts of an image that only Docker pulls (see oci.AttestedImage). They are
// among the Documents and Layers of its Contents too.
type Attested struct {
	Attestations []digest.Digest
	Signatures   []digest.Digest // of the attestations
	Err          error           // why some are in LeftOut, or nil
}

// ImageLayers returns the blobs that every client pulls. They come first in Layers.
func (c Contents) ImageLayers() []Layer {
	return slices.DeleteFunc(slices.Clone(c.Layers), func(l Layer) bool { return l.Attestation })
}

// Referrers is the list of an attestation's referrers.
type Referrers struct {
	Index  []byte   // as clients get it
	Stored Document // as nodes keep it; empty if the registry has no list
}

// addAttestations adds attestations with their referrers and signatures. Most clients can do without
// them, so it leaves out those that it cannot read.
func (r *resolver) addAttestations(ctx context.Context, attestations []digest.Digest) {
	if r.policy.skip {
		return
	}
	if !r.policy.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.policy.deadline)
		defer cancel()
	}
	images, layers := r.images, len(r.Layers)
	var err error
	for _, d := range attestations {
		if !errors.Is(err, context.DeadlineExceeded) { // after a timeout, the other attestations would time out too
			err = r.addAttestation(ctx, Image{Ref: r.repository, Digest: d})
		}
		if err != nil {
			r.Attested.Err = cmp.Or(r.Attested.Err, err)
			r.leaveOut(d, clip(incompleteAttestation+": "+err.Error()))
		}
	}
	r.images = images // no runtime unpacks an attestation
	for i := layers; i < len(r.Layers); i++ {
		r.Layers[i].Attestation = true
	}
}

func (r *resolver) addAttestation(ctx context.Context, attestation Image) error {
	ctx, cancel := context.WithTimeout(ctx, attestationTimeout)
	defer cancel()
	if err := r.addArtifact(ctx, attestation.Digest); err != nil {
		return err
	}
	list, err := r.referrers(ctx, attestation)
	if err == nil && list.Stored.Digest != "" && !r.hasDocument(list.Stored.Digest) {
		err = r.addDocument(list.Stored)
	}
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	r.Attested.Attestations = append(r.Attested.Attestations, attestation.Digest)
	for _, signature := range oci.Signatures(list.Index) {
		if err := r.addArtifact(ctx, signature); err != nil {
			return err
		}
		r.Attested.Signatures = append(r.Attested.Signatures, signature)
	}
	return nil
}

// referrers lists the referrers of a public image without credentials if it can, because only such
// a list serves every client in an outage.
func (r *resolver) referrers(ctx context.Context, attestation Image) (Referrers, error) {
	if !r.Private && r.authorization != "" {
		if list, err := r.origin.Referrers(ctx, attestation, "", !r.policy.recent); err == nil {
			return list, nil
		}
	}
	return r.origin.Referrers(ctx, attestation, r.authorization, !r.policy.recent)
}

// addArtifact adds a manifest and its blobs.
func (r *resolver) addArtifact(ctx context.Context, manifest digest.Digest) error {
	if r.hasDocument(manifest) {
		return nil
	}
	d, err := r.origin.Artifact(ctx, Image{Ref: r.repository, Digest: manifest}, r.authorization)
	if err == nil {
		err = r.addDocument(d)
	}
	if err == nil {
		_, err = r.addManifest(ctx, d, maxDepth)
	}
	return err
}

func (r *resolver) hasDocument(d digest.Digest) bool {
	return slices.ContainsFunc(r.Documents, func(doc Document) bool { return doc.Digest == d })
}

// FetchAttestation brings an attestation with its referrers and signatures onto this node. It uses
// the operator's credentials only if the attestation is private.
func (m *Manager) FetchAttestation(ctx context.Context, attestation Image, private bool) error {
	request, err := m.validate(Request{Image: attestation})
	r := resolver{origin: m.origin, repository: attestation.Ref, Contents: Contents{Private: private}}
	if err == nil && private {
		r.authorization, err = m.authorization(ctx, request)
	}
	if err == nil {
		err = r.addAttestation(ctx, attestation)
	}
	if err == nil {
		_, err = m.fetchHere(ctx, newOrder(request, r.Contents), r.authorization, func(report) {})
	}
	return err
}
