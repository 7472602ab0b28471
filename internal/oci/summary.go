package oci

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// Media types of Docker's images.
const (
	typeDockerConfig = "application/vnd.docker.container.image.v1+json"
	typeDockerLayer  = "application/vnd.docker.image.rootfs.diff.tar"
)

// MaxLayers is how many layers of an image a Summary has. Docker runs no image with more than 127.
const MaxLayers = 256

// Summary has what a mirror needs to know of a manifest or index to serve it. Its users share the
// slices and do not change them.
type Summary struct {
	Parts   []Part        // see the function Parts
	Subject digest.Digest // the manifest that this one is about, if any; not checked

	// Config and Layers are set only for an image whose layers are unpacked one upon the other. So
	// they are empty for artifacts, signatures and nydus images, of which clients fetch only single
	// layers.
	Config digest.Digest
	Layers []Part // those that the registry holds: the lowest first, each once, with known sizes

	mediaType string // as the manifest itself tells it, or ""
}

// Summarize parses a manifest or index. Data that is no manifest has an empty summary.
func Summarize(data []byte) Summary {
	m, _ := ParseManifest(data)
	s := Summary{Parts: m.parts(), mediaType: m.ownMediaType()}
	if m.Subject != nil {
		s.Subject = m.Subject.Digest
	}
	s.Config, s.Layers = m.image()
	return s
}

// Bytes returns about how much memory the summary needs.
func (s Summary) Bytes() int {
	n := int(unsafe.Sizeof(s)) + len(s.Subject) + len(s.Config) + len(s.mediaType)
	n += (cap(s.Parts) + cap(s.Layers)) * int(unsafe.Sizeof(Part{}))
	for _, p := range s.Parts { // the layers have the same strings
		n += len(p.Digest)
	}
	return n
}

// image returns the Config and the Layers of a Summary.
func (m Manifest) image() (_ digest.Digest, layers []Part) {
	if m.Config == nil || m.ArtifactType != "" {
		return "", nil
	}
	config, ok := PartOf(*m.Config)
	if t := m.Config.MediaType; !ok || t != v1.MediaTypeImageConfig && t != typeDockerConfig {
		return "", nil
	}
	for _, desc := range m.Layers[:min(len(m.Layers), MaxLayers)] {
		layer, held := PartOf(desc)
		isRepeated := slices.ContainsFunc(layers, func(l Part) bool { return l.Digest == layer.Digest })
		isTar := strings.HasPrefix(desc.MediaType, v1.MediaTypeImageLayer) || strings.HasPrefix(desc.MediaType, typeDockerLayer)
		switch {
		case !held, isRepeated:
		case !isTar, layer.Size < 0:
			return "", nil
		default:
			layers = append(layers, layer)
		}
	}
	return config.Digest, layers
}
