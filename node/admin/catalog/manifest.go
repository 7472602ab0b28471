package catalog

import (
	"encoding/json"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// maxText is the maximum length of a platform in bytes.
const maxText = 64

// manifest has the digests that an image manifest or an index names.
type manifest struct {
	children []child // of an index
	config   digest.Digest
	layers   []digest.Digest
}

// child is an entry of an index.
type child struct {
	digest   digest.Digest
	platform string // "" if the index has none, or it is not a real platform
}

// digestCount returns how many digests List has to remember for the manifest. maxParts limits
// their sum.
func (m *manifest) digestCount() int { return len(m.children) + len(m.layers) + 1 }

// parseManifest parses a manifest or an index, and returns nil for anything else. It omits blobs
// that the registry does not have: empty ones, and layers that are downloaded from elsewhere.
func parseManifest(data []byte) *manifest {
	doc, err := oci.ParseManifest(data)
	if err != nil {
		return nil
	}
	m := &manifest{}
	for _, desc := range doc.Manifests {
		if isDownloadable(desc) {
			m.children = append(m.children, child{desc.Digest, platformOf(desc.Platform)})
		}
	}
	if doc.Config != nil && isDownloadable(*doc.Config) {
		m.config = doc.Config.Digest
	}
	for _, desc := range append(doc.Layers, doc.Blobs...) {
		if isDownloadable(desc) {
			m.layers = append(m.layers, desc.Digest)
		}
	}
	if m.digestCount() == 1 && m.config == "" {
		return nil
	}
	return m
}

// isDownloadable reports whether the registry serves the descriptor's blob. It does not if the
// blob is empty or is downloaded from elsewhere.
func isDownloadable(desc v1.Descriptor) bool {
	p, ok := oci.PartOf(desc)
	return ok && !oci.Matches(p.Digest, nil)
}

// platformOf returns OS/ARCH[/VARIANT], or "" for entries without a real platform, such as
// attestations.
func platformOf(p *v1.Platform) string {
	if p == nil || !isWord(p.OS) || !isWord(p.Architecture) || p.OS == "unknown" {
		return ""
	}
	s := p.OS + "/" + p.Architecture
	if isWord(p.Variant) && !(p.Architecture == "arm64" && p.Variant == "v8") {
		s += "/" + p.Variant
	}
	if len(s) > maxText {
		return ""
	}
	return s
}

// isWord reports whether s is a valid part of a platform, which is safe to print on a terminal.
func isWord(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
	})
}

// parsePlatform returns the platform in an image configuration.
func parsePlatform(config []byte) string {
	var p v1.Platform
	if json.Unmarshal(config, &p) != nil {
		return ""
	}
	return platformOf(&p)
}
