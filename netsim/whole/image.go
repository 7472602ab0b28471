package whole

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/netsim/spec"
)

// configSize is the size of an image's config, in bytes.
const configSize = 200

// blob is a manifest, a config or a layer.
type blob struct {
	digest digest.Digest
	data   []byte
}

func newBlob(data []byte) blob { return blob{digest.FromBytes(data), data} }

func (b blob) descriptor(mediaType string) v1.Descriptor {
	return v1.Descriptor{MediaType: mediaType, Digest: b.digest, Size: int64(len(b.data))}
}

// image is an image whose layers are random bytes.
type image struct {
	tag      string
	manifest blob
	blobs    []blob // the config, and then the layers
}

// layerSizes returns the size of each layer of a scenario's image.
func layerSizes(s *spec.Scenario) (sizes []int64) {
	for _, l := range s.Layers {
		for range l.Count {
			sizes = append(sizes, int64(l.Size))
		}
	}
	return sizes
}

// newImage returns an image whose bytes follow from its tag.
func newImage(tag string, layers []int64) (*image, error) {
	text := fmt.Sprintf(`{"os":"linux","architecture":"amd64","author":%q}`, tag)
	config := newBlob(fmt.Appendf(nil, "%-*s", configSize, text))
	img := &image{tag: tag, blobs: []blob{config}}
	manifest := v1.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageManifest,
		Config: config.descriptor(v1.MediaTypeImageConfig),
	}
	random := rand.NewChaCha8(sha256.Sum256([]byte(tag)))
	for _, size := range layers {
		data := make([]byte, size)
		_, _ = random.Read(data) // never fails
		layer := newBlob(data)
		img.blobs = append(img.blobs, layer)
		manifest.Layers = append(manifest.Layers, layer.descriptor(v1.MediaTypeImageLayerGzip))
	}
	data, err := json.Marshal(manifest)
	if err != nil {
		return nil, fmt.Errorf("make a manifest: %w", err)
	}
	img.manifest = newBlob(data)
	return img, nil
}

// size returns the bytes of the config and the layers.
func (img *image) size() (bytes int64) {
	for _, b := range img.blobs {
		bytes += int64(len(b.data))
	}
	return bytes
}
