//go:build linux

package runtimes

import (
	"encoding/json"
	"hash/crc32"
	"testing"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2"
	orasremote "oras.land/oras-go/v2/registry/remote"

	"github.com/meshd-project/meshd/e2e/harness"
)

// image is an attested and signed image, like the official ones on Docker Hub.
type image struct {
	*harness.Image
	ref                   string        // the name by which runtimes pull it
	provenance, signature digest.Digest // blobs
}

// pushImage pushes an index with an image and BuildKit's attestation of it. A sigstore bundle
// refers to the attestation. Images of different repositories have different layers.
func (h *host) pushImage(repo string) image {
	t := h.t
	t.Helper()
	img := h.hub.PushImage(t, repo, int64(crc32.ChecksumIEEE([]byte(repo))), 2*harness.MiB, 100_000)
	remote, err := orasremote.NewRepository(h.hub.Addr + "/" + repo)
	harness.Must(t, err)
	remote.PlainHTTP = true
	r := repository{t, remote}

	runnable, err := r.Resolve(t.Context(), img.Tag)
	harness.Must(t, err)
	runnable.Platform = &oci.Platform{OS: "linux", Architecture: "amd64"}
	attestation, provenance := r.attest(runnable)
	bundle := r.sign(attestation)
	index := r.pushJSON(oci.MediaTypeImageIndex, oci.Index{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: oci.MediaTypeImageIndex,
		Manifests: []oci.Descriptor{runnable, attestation},
	})
	harness.Must(t, r.Tag(t.Context(), index, img.Tag))
	return image{img, "docker.io/" + repo + ":" + img.Tag, provenance.Digest, bundle.Digest}
}

// repository pushes the parts of an image.
type repository struct {
	t *testing.T
	*orasremote.Repository
}

// attest pushes an attestation as BuildKit does. It returns the index entry and the layer.
func (r repository) attest(subject oci.Descriptor) (entry, provenance oci.Descriptor) {
	const predicate = "https://slsa.dev/provenance/v0.2"
	unknown := oci.Platform{OS: "unknown", Architecture: "unknown"}
	provenance = r.pushJSON("application/vnd.in-toto+json", map[string]any{"predicateType": predicate, "subject": subject.Digest})
	provenance.Annotations = map[string]string{"in-toto.io/predicate-type": predicate}
	config := r.pushJSON(oci.MediaTypeImageConfig, oci.Image{
		Platform: unknown, RootFS: oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{provenance.Digest}},
	})
	entry = r.pushManifest(oci.Manifest{Config: config, Layers: []oci.Descriptor{provenance}})
	entry.Platform = &unknown
	entry.Annotations = map[string]string{
		"vnd.docker.reference.type":   "attestation-manifest",
		"vnd.docker.reference.digest": subject.Digest.String(),
	}
	return entry, provenance
}

// sign pushes a signature as a referrer of subject, and returns its layer. docker-registry has no
// referrers API, so oras lists the signature under the tag sha256-HEX.
func (r repository) sign(subject oci.Descriptor) oci.Descriptor {
	const kind = "application/vnd.dev.sigstore.bundle.v0.3+json"
	bundle := r.pushJSON(kind, map[string]any{"mediaType": kind, "subject": subject.Digest})
	r.pushManifest(oci.Manifest{
		ArtifactType: kind, Config: r.pushJSON(oci.MediaTypeEmptyJSON, struct{}{}), Layers: []oci.Descriptor{bundle},
		Subject: &oci.Descriptor{MediaType: subject.MediaType, Digest: subject.Digest, Size: subject.Size},
	})
	return bundle
}

func (r repository) pushManifest(m oci.Manifest) oci.Descriptor {
	m.SchemaVersion, m.MediaType = 2, oci.MediaTypeImageManifest
	return r.pushJSON(m.MediaType, m)
}

func (r repository) pushJSON(mediaType string, value any) oci.Descriptor {
	data, err := json.Marshal(value)
	harness.Must(r.t, err)
	desc, err := oras.PushBytes(r.t.Context(), r.Repository, mediaType, data)
	harness.Must(r.t, err)
	return desc
}
