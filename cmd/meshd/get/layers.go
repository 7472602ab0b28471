package get

import (
	"encoding/json"
	"fmt"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// A layer of go-containerregistry parses its image's whole manifest to find its own descriptor, so
// the cost of an image grows with the square of its layers. The types in this file give each layer
// a manifest of its own. The library still fetches and verifies it.

// splitImage is an image whose layers have a manifest each.
type splitImage struct {
	v1.Image
	root *remote.Descriptor // has the connection to the repository
}

// Layers implements v1.Image.
func (s splitImage) Layers() ([]v1.Layer, error) {
	manifest, err := s.Manifest()
	if err != nil {
		return nil, err
	}
	layers := make([]v1.Layer, len(manifest.Layers))
	for i, d := range manifest.Layers {
		if layers[i], err = s.layer(d); err != nil {
			return nil, err
		}
	}
	return layers, nil
}

// layer returns the layer of a made-up image that names only the blob d.
func (s splitImage) layer(d v1.Descriptor) (v1.Layer, error) {
	raw, err := json.Marshal(v1.Manifest{Config: d})
	if err != nil {
		return nil, err
	}
	single := *s.root
	single.MediaType = types.OCIManifestSchema1
	single.Manifest = raw
	img, err := single.Image()
	if err != nil {
		return nil, err
	}
	return img.LayerByDigest(d.Digest)
}

// Descriptor keeps the platform and the annotations that the image has in its index.
func (s splitImage) Descriptor() (*v1.Descriptor, error) { return partial.Descriptor(s.Image) }

// imageIndex lets splitIndex embed the interface and also have a method of that name.
type imageIndex = v1.ImageIndex

// splitIndex is an index whose images are of type splitImage.
type splitIndex struct {
	imageIndex
	root *remote.Descriptor
}

// Image implements v1.ImageIndex.
func (s splitIndex) Image(h v1.Hash) (v1.Image, error) {
	img, err := s.imageIndex.Image(h)
	return splitImage{img, s.root}, err
}

// ImageIndex implements v1.ImageIndex.
func (s splitIndex) ImageIndex(h v1.Hash) (v1.ImageIndex, error) {
	nested, err := s.imageIndex.ImageIndex(h)
	return splitIndex{nested, s.root}, err
}

// Layer returns an entry that is neither an image nor an index. Package layout looks for this
// method.
func (s splitIndex) Layer(h v1.Hash) (v1.Layer, error) {
	index, ok := s.imageIndex.(interface {
		Layer(v1.Hash) (v1.Layer, error)
	})
	if !ok {
		return nil, fmt.Errorf("cannot read blob %s of an index", h)
	}
	return index.Layer(h)
}

// Descriptor returns the descriptor that the registry has sent.
func (s splitIndex) Descriptor() (*v1.Descriptor, error) { return partial.Descriptor(s.imageIndex) }
