package get

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/meshd-project/meshd/internal/oci/platform"
)

// maxDepth is how many indexes may be nested in each other.
const maxDepth = 4

// selectImage returns the image for the platform.
func (m *Image) selectImage(desc *remote.Descriptor) (v1.Image, error) {
	if desc.MediaType.IsSchema1() {
		return nil, &Error{Code: 1, Err: errors.New("the image has only a schema 1 manifest, which is obsolete and not supported: push it again")}
	}
	if !desc.MediaType.IsIndex() {
		return desc.Image()
	}
	text := m.Platform
	if text == "" {
		text = "linux/" + runtime.GOARCH
	}
	want, err := platform.Parse(text)
	if err != nil {
		return nil, &Error{Code: 2, Err: fmt.Errorf("--platform: %w", err)}
	}
	index, err := desc.ImageIndex()
	if err != nil {
		return nil, err
	}
	s := selection{platform: want}
	img, err := s.find(index, 0)
	if img != nil || err != nil {
		return img, err
	}
	if len(s.others) == 0 {
		return nil, &Error{Code: ExitNotFound, Err: fmt.Errorf("%s is an index without images, such as the cache of a build", desc.Digest)}
	}
	slices.Sort(s.others)
	return nil, &Error{Code: ExitNotFound, Err: fmt.Errorf("no image for %s: available are %s", want, strings.Join(slices.Compact(s.others), ", "))}
}

// selection is the search for the image of a platform in an index.
type selection struct {
	platform platform.Platform
	others   []string // platforms of images that do not fit
}

// find returns the image for the platform from an index, or from an index within it. The result is
// nil if there is none.
func (s *selection) find(index v1.ImageIndex, depth int) (v1.Image, error) {
	manifest, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	for _, d := range manifest.Manifests {
		if d.Platform != nil && d.Platform.OS != "unknown" {
			s.others = append(s.others, d.Platform.String())
		}
	}
	for _, i := range s.platform.Choose(manifest.Manifests) {
		img, err := s.open(index, manifest.Manifests[i], depth)
		if img != nil || err != nil {
			return img, err
		}
	}
	return nil, nil
}

// open returns the image that an entry of an index names, or nil if that is for another platform. If
// the entry has no platform, the configuration of the image tells it.
func (s *selection) open(index v1.ImageIndex, d v1.Descriptor, depth int) (v1.Image, error) {
	switch {
	case d.MediaType.IsIndex() && depth < maxDepth:
		nested, err := index.ImageIndex(d.Digest)
		if err != nil {
			return nil, err
		}
		return s.find(nested, depth+1)
	case !d.MediaType.IsImage():
		return nil, nil
	}
	img, err := index.Image(d.Digest)
	if err != nil || d.Platform != nil {
		return img, err
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	if p := config.Platform(); p != nil && !s.platform.Fits(*p) {
		s.others = append(s.others, p.String())
		return nil, nil
	}
	return img, nil
}
