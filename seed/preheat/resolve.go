package preheat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/oci/platform"
)

// Limits for the contents of an image. Images that registries and clients accept stay far below
// them. Each file of a model or dataset is a blob.
const (
	maxLayers    = 1 << 16  // blobs
	maxManifests = 256      // indexes and image manifests
	maxDocuments = 24 << 20 // bytes of all manifests together
	maxDepth     = 4        // nested indexes
)

// Layer is a blob of an image: a layer or the configuration.
type Layer struct {
	Digest digest.Digest `json:"digest"`
	Size   int64         `json:"size"` // bytes, from the manifest; -1 if unknown
	// Attestation marks a blob that only Docker pulls. A job leaves it out if it cannot be fetched.
	Attestation bool `json:"attestation,omitempty"`
}

// Contents lists the manifests and blobs of an image, for the requested platforms.
type Contents struct {
	Digest    digest.Digest // of the manifest or index that the reference names
	Documents []Document    // that manifest or index, and all below it
	Layers    []Layer       // in the order of the manifests, without duplicates
	LeftOut   []LeftOut     // parts that the manifests name and that cannot be fetched
	Private   bool          // reading the image needs credentials
	Attested  Attested

	images []imageParts // among Documents
}

// imageParts is what the manifest of a container image names.
type imageParts struct {
	config  Layer
	layers  []Layer         // the lowest first
	diffIDs []digest.Digest // of layers; nil until the configuration has been read
	indexed bool            // an index says which platform it is for
}

// LeftOut is a part of an image that a job does not fetch. The image works without it, or clients
// get it from elsewhere.
type LeftOut struct {
	Digest digest.Digest `json:"digest"`
	Reason string        `json:"reason"`
}

// resolver collects the contents of one image.
type resolver struct {
	origin        manifestSource
	repository    oci.Ref
	authorization string
	platforms     []platform.Platform    // empty: all
	firstOnly     bool                   // of several images for a platform, only the first counts, as for containerd
	found         []bool                 // for each of platforms: an image for it was read
	absent        []bool                 // for each of platforms: an index names an image for it that the registry lacks
	offered       []string               // platforms that the indexes name
	bytes         int                    // of the manifests so far
	seen          map[digest.Digest]bool // the blobs so far
	attestations  []digest.Digest        // of the images so far; they are added last
	policy        attestationPolicy
	Contents
}

// resolve reads the manifests of an image and returns its contents.
func resolve(ctx context.Context, o manifestSource, i Image, platforms []platform.Platform, authorization string, policy attestationPolicy) (Contents, error) {
	r := resolver{policy: policy, origin: o, authorization: authorization, platforms: platforms}
	return r.resolve(ctx, i)
}

func (r *resolver) resolve(ctx context.Context, i Image) (Contents, error) {
	r.repository, r.found, r.absent = i.Ref, make([]bool, len(r.platforms)), make([]bool, len(r.platforms))
	top, err := r.fetch(ctx, i)
	if err != nil {
		return Contents{}, err
	}
	r.Digest = top.Digest
	isIndex, err := r.addManifest(ctx, top, 0)
	if err == nil && isIndex {
		err = r.checkPlatforms()
	}
	if err != nil {
		return Contents{}, err
	}
	if r.authorization != "" && len(r.Layers) > 0 {
		r.Private = !r.origin.Public(ctx, i, r.authorization, r.Digest, r.Layers[0].Digest)
	}
	r.addAttestations(ctx, r.attestations)
	return r.Contents, nil
}

// fetch reads a manifest and adds it to the contents.
func (r *resolver) fetch(ctx context.Context, i Image) (Document, error) {
	d, err := r.origin.Manifest(ctx, i, r.authorization)
	if err != nil {
		return d, err
	}
	return d, r.addDocument(d)
}

func (r *resolver) addDocument(d Document) error {
	if r.bytes += len(d.Data); r.bytes > maxDocuments || len(r.Documents) == maxManifests {
		return fmt.Errorf("%w: %s: more than %d manifests or %d bytes of them", ErrInvalid, r.repository, maxManifests, maxDocuments)
	}
	r.Documents = append(r.Documents, d)
	return nil
}

// addManifest adds the blobs of a manifest to the contents, or the images of an index. depth says
// how many indexes it is nested in. The result isIndex reports whether the manifest is an index.
func (r *resolver) addManifest(ctx context.Context, d Document, depth int) (isIndex bool, err error) {
	if oci.IsSchema1(d.MediaType) {
		return false, fmt.Errorf("%w: %s has only a schema 1 manifest, which is obsolete and not supported: push the image again", ErrInvalid, r.repository)
	}
	m, err := oci.ParseManifest(d.Data)
	if err != nil {
		return false, fmt.Errorf("%w: manifest %s of %s is not valid JSON", ErrInvalid, d.Digest, r.repository)
	}
	if len(m.Manifests) > 0 {
		return true, r.addIndex(ctx, m.Manifests, depth)
	}
	if m.Config != nil {
		r.images = append(r.images, partsOf(m))
	}
	for _, desc := range m.AllBlobs() {
		if err := r.addBlob(ctx, desc); err != nil {
			return false, err
		}
	}
	return false, nil
}

// partsOf returns the parts of a manifest that has a configuration.
func partsOf(m oci.Manifest) imageParts {
	p := imageParts{config: Layer{Digest: m.Config.Digest, Size: cmp.Or(max(m.Config.Size, 0), -1)}}
	for _, l := range m.Layers {
		p.layers = append(p.layers, Layer{Digest: l.Digest, Size: l.Size})
	}
	return p
}

// addBlob adds a blob, unless it is a duplicate, empty, or not stored in the registry.
func (r *resolver) addBlob(ctx context.Context, desc v1.Descriptor) error {
	d := desc.Digest
	if err := d.Validate(); err != nil {
		return fmt.Errorf("%w: a manifest of %s has the invalid digest %.100q", ErrInvalid, r.repository, d)
	}
	if d == d.Algorithm().FromBytes(nil) || r.seen[d] {
		return nil
	}
	if r.seen == nil {
		r.seen = map[digest.Digest]bool{}
	}
	r.seen[d] = true
	if len(r.Layers)+len(r.LeftOut) >= maxLayers {
		return fmt.Errorf("%w: %s has more than %d blobs", ErrInvalid, r.repository, maxLayers)
	}
	inline := len(desc.Data) > 0 && d.Algorithm().FromBytes(desc.Data) == d
	switch {
	case oci.IsForeign(desc):
		r.leaveOut(d, "foreign layer, which clients get from its own server")
		return nil
	case inline && !r.origin.Has(ctx, r.repository, d, r.authorization):
		r.leaveOut(d, "the registry has it only inside the manifest")
		return nil
	}
	if desc.Size <= 0 {
		desc.Size = -1
	}
	r.Layers = append(r.Layers, Layer{Digest: d, Size: desc.Size})
	return nil
}

// leaveOut records a part of the image that is not fetched.
func (r *resolver) leaveOut(d digest.Digest, reason string) {
	if !slices.ContainsFunc(r.LeftOut, func(l LeftOut) bool { return l.Digest == d }) {
		r.LeftOut = append(r.LeftOut, LeftOut{d, reason})
	}
}

// addIndex adds the images of an index that are for the requested platforms. It leaves out those
// that the registry lacks.
func (r *resolver) addIndex(ctx context.Context, list []v1.Descriptor, depth int) error {
	if depth == maxDepth {
		return fmt.Errorf("%w: %s: too many nested indexes", ErrInvalid, r.repository)
	}
	wanted := make([][]int, len(list)) // for each entry the positions in r.platforms
	entries := platform.Entries(list)
	for i, p := range r.platforms {
		for _, entry := range p.Choose(entries) {
			wanted[entry] = append(wanted[entry], i)
			if r.firstOnly && list[entry].Platform != nil {
				break
			}
		}
	}
	for i, desc := range list {
		if p := entries[i].Platform; p != nil && p.OS != "unknown" {
			r.offer(p.String())
		}
		if len(r.platforms) > 0 && len(wanted[i]) == 0 || oci.AttestedImage(desc) != "" {
			continue
		}
		if err := r.addEntry(ctx, desc, wanted[i], depth); err != nil {
			return err
		}
	}
	for _, desc := range list {
		image := oci.AttestedImage(desc)
		needed := r.hasDocument(image) || image != "" && len(r.platforms) == 0
		if needed && len(r.attestations) < maxManifests && !slices.Contains(r.attestations, desc.Digest) {
			r.attestations = append(r.attestations, desc.Digest)
		}
	}
	return nil
}

// addEntry adds what an entry of an index names: an image, another index, or a blob, as in the index
// that BuildKit writes for the cache of a build. wanted has the positions in r.platforms that the
// entry is for.
func (r *resolver) addEntry(ctx context.Context, desc v1.Descriptor, wanted []int, depth int) error {
	if !oci.IsManifest(desc.MediaType) || desc.Digest.Validate() != nil { // addBlob refuses an invalid digest
		set(r.found, wanted)
		return r.addBlob(ctx, desc)
	}
	d, err := r.fetch(ctx, Image{Ref: r.repository, Digest: desc.Digest})
	if errors.Is(err, ErrUnknown) {
		r.leaveOut(desc.Digest, "the registry lacks this manifest, which the index names")
		set(r.absent, wanted)
		return nil
	}
	if err != nil {
		return err
	}
	first := len(r.images)
	isIndex, err := r.addManifest(ctx, d, depth+1)
	if !isIndex && first < len(r.images) {
		r.images[first].indexed = desc.Platform != nil
	}
	if err == nil && (!isIndex || desc.Platform != nil) { // otherwise the entries of the nested index count
		set(r.found, wanted)
	}
	return err
}

func set(flags []bool, positions []int) {
	for _, i := range positions {
		flags[i] = true
	}
}

// checkPlatforms returns an error if an index has no image for a requested platform, or if the
// registry lacks it. Nested indexes count as parts of the index.
func (r *resolver) checkPlatforms() error {
	for i, p := range r.platforms {
		switch {
		case r.found[i]:
		case r.absent[i]:
			return fmt.Errorf("%w: %s: the index has no image for %s that the registry has", ErrUnknown, r.repository, p)
		default:
			return fmt.Errorf("%s: %w: %s is not in the index, which has %s", r.repository, ErrPlatform, p, r.platformNames())
		}
	}
	if len(r.Documents) == 1 && len(r.LeftOut) > 0 {
		return fmt.Errorf("%w: %s: the registry lacks all images that the index names", ErrUnknown, r.repository)
	}
	return nil
}

// offer records a platform that an index has, for error messages.
func (r *resolver) offer(platform string) {
	if len(r.offered) < maxPlatforms && len(platform) <= 128 {
		r.offered = append(r.offered, platform)
	}
}

// platformNames returns the platforms of the indexes for an error message.
func (r *resolver) platformNames() string {
	if len(r.offered) == 0 {
		return "no named platform"
	}
	slices.Sort(r.offered)
	return strings.Join(slices.Compact(r.offered), ", ")
}
