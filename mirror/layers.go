package mirror

import (
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// Media types of Docker's images.
const (
	typeDockerConfig = "application/vnd.docker.container.image.v1+json"
	typeDockerLayer  = "application/vnd.docker.image.rootfs.diff.tar"
)

// maxLayers is how many layers of an image imagePartsOf returns. Docker runs no image with more
// than 127.
const maxLayers = 256

// imageParts are the blobs of a container image that its registry holds.
type imageParts struct {
	config digest.Digest
	layers []oci.Part // the lowest first, each once, with known sizes
}

// imagePartsOf returns the parts of an image. ok is false unless the manifest is that of an image
// whose layers are unpacked one upon the other. So it is false for artifacts, signatures and nydus
// images, of which clients fetch only single layers.
func imagePartsOf(data []byte) (parts imageParts, ok bool) {
	m, _ := oci.ParseManifest(data)
	if m.Config == nil || m.ArtifactType != "" {
		return imageParts{}, false
	}
	config, ok := oci.PartOf(*m.Config)
	if t := m.Config.MediaType; !ok || t != v1.MediaTypeImageConfig && t != typeDockerConfig {
		return imageParts{}, false
	}
	parts.config = config.Digest
	for _, desc := range m.Layers[:min(len(m.Layers), maxLayers)] {
		layer, held := oci.PartOf(desc)
		isTar := strings.HasPrefix(desc.MediaType, v1.MediaTypeImageLayer) || strings.HasPrefix(desc.MediaType, typeDockerLayer)
		switch {
		case !held, parts.hasLayer(layer.Digest):
		case !isTar, layer.Size < 0:
			return imageParts{}, false
		default:
			parts.layers = append(parts.layers, layer)
		}
	}
	return parts, true
}

func (p imageParts) hasLayer(d digest.Digest) bool {
	return slices.ContainsFunc(p.layers, func(l oci.Part) bool { return l.Digest == d })
}
