package oci

import (
	"fmt"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// From version 29.1 on, Docker pulls more than the image of its platform: the attestations that the
// index has for that image, the referrers of each attestation, and the signatures among these.

// AttestedImage returns the image that an entry of an index is about, or "" if it is no attestation.
func AttestedImage(entry v1.Descriptor) digest.Digest {
	subject := entry.Annotations["io.containerd.manifest.subject"]
	if entry.Annotations["vnd.docker.reference.type"] == "attestation-manifest" {
		subject = entry.Annotations["vnd.docker.reference.digest"]
	}
	d, err := ParseDigest(subject)
	if err != nil || entry.Digest.Validate() != nil || !IsManifest(entry.MediaType) {
		return ""
	}
	return d
}

// Signatures returns the manifests in a list of referrers that Docker pulls.
func Signatures(list []byte) (signatures []digest.Digest) {
	m, _ := ParseManifest(list)
	for _, entry := range m.Manifests {
		switch entry.ArtifactType {
		case "application/vnd.dev.cosign.artifact.sig.v1+json", "application/vnd.dev.sigstore.bundle.v0.3+json":
			if entry.Digest.Validate() == nil {
				signatures = append(signatures, entry.Digest)
			}
		}
	}
	return signatures
}

// ReferrersTag returns the tag that lists the referrers of a manifest in a registry without an API
// for them.
func ReferrersTag(subject digest.Digest) string {
	return fmt.Sprintf("%s-%.64s", subject.Algorithm(), subject.Encoded())
}

// IsReferrersTag reports whether a tag is a result of ReferrersTag.
func IsReferrersTag(tag string) bool {
	hex, ok := strings.CutPrefix(tag, "sha256-")
	return ok && digest.SHA256.Validate(hex) == nil
}
