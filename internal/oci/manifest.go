package oci

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// MaxParts is how many parts of a manifest Parts returns.
const MaxParts = 4096

// Manifest has the fields of manifests and indexes.
type Manifest struct {
	SchemaVersion int               `json:"schemaVersion"`
	MediaType     string            `json:"mediaType"`
	ArtifactType  string            `json:"artifactType"`
	Config        *v1.Descriptor    `json:"config,omitempty"`
	Layers        []v1.Descriptor   `json:"layers"`
	Blobs         []v1.Descriptor   `json:"blobs,omitempty"` // in a manifest of TypeArtifact
	Manifests     []v1.Descriptor   `json:"manifests,omitempty"`
	Subject       *v1.Descriptor    `json:"subject,omitempty"`
	Annotations   map[string]string `json:"annotations"`
}

// ParseManifest parses a manifest or an index. It skips fields whose values have a wrong type, and
// checks no digest. It refuses what CheckEntries refuses.
func ParseManifest(data []byte) (m Manifest, err error) {
	if err := CheckEntries(data); err != nil {
		return Manifest{}, err
	}
	var wrongType *json.UnmarshalTypeError
	if err := json.Unmarshal(data, &m); err != nil && (!errors.As(err, &wrongType) || wrongType.Field == "") {
		return Manifest{}, err
	}
	return m, nil
}

// LooksLikeManifest reports whether data is a JSON object with a field that manifests have. Sign-in
// pages and error pages of proxies are not, even if they are JSON.
func LooksLikeManifest(data []byte) bool {
	m, _ := ParseManifest(data)
	return m.SchemaVersion != 0 || m.MediaType != "" || m.Manifests != nil || m.Layers != nil
}

// AllBlobs returns the layers, the configuration and the other blobs of a manifest, in this order.
func (m Manifest) AllBlobs() []v1.Descriptor {
	if m.Config == nil {
		return slices.Concat(m.Layers, m.Blobs)
	}
	return slices.Concat(m.Layers, []v1.Descriptor{*m.Config}, m.Blobs)
}

// Part is a blob or manifest that a manifest refers to and that the registry holds.
type Part struct {
	Digest   digest.Digest
	Size     int64 // bytes as the manifest claims, -1 if unknown
	Manifest bool
}

// Parts returns the blobs and manifests whose presence the registry checked when it accepted a
// manifest or index. It leaves out what registries do not check: the subject, and layers that are
// kept elsewhere. Data that is no manifest has no parts.
func Parts(data []byte) []Part {
	m, _ := ParseManifest(data)
	return m.parts()
}

func (m Manifest) parts() (parts []Part) {
	blobs := m.AllBlobs()
	for i, desc := range append(blobs, m.Manifests...) {
		if p, ok := PartOf(desc); ok && len(parts) < MaxParts {
			p.Manifest = i >= len(blobs) && IsManifest(desc.MediaType)
			parts = append(parts, p)
		}
	}
	return parts
}

// PartOf returns what a descriptor names. ok is false for a foreign layer or an invalid digest.
func PartOf(desc v1.Descriptor) (_ Part, ok bool) {
	d, err := ParseDigest(desc.Digest.String())
	if err != nil || IsForeign(desc) {
		return Part{}, false
	}
	if desc.Size < 0 || desc.Size == 0 && !Matches(d, nil) {
		desc.Size = -1
	}
	return Part{Digest: d, Size: desc.Size}, true
}

// IsForeign reports whether clients get a layer from another server than the registry.
func IsForeign(desc v1.Descriptor) bool {
	return len(desc.URLs) > 0 || strings.Contains(desc.MediaType, ".foreign.") || strings.Contains(desc.MediaType, ".nondistributable.")
}

// Matches reports whether data has the digest d, which has to be valid.
func Matches(d digest.Digest, data []byte) bool { return d.Algorithm().FromBytes(data) == d }
