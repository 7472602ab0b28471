package platform

import (
	"fmt"

	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	specs "github.com/opencontainers/image-spec/specs-go/v1"
)

// Platform is what somebody wants an image for.
type Platform struct {
	text      string
	osVersion string // "" for any
	order     platforms.MatchComparer
}

// Parse reads OS/ARCH[/VARIANT][:OSVERSION].
func Parse(s string) (Platform, error) {
	p, err := v1.ParsePlatform(s)
	if err != nil || p.OS == "" || p.Architecture == "" || len(s) > 128 {
		return Platform{}, fmt.Errorf("platform %.128q: want OS/ARCH[/VARIANT] such as linux/amd64", s)
	}
	return Platform{text: s, osVersion: p.OSVersion, order: platforms.Only(spec(*p))}, nil
}

// String returns the text that Parse has read.
func (p Platform) String() string { return p.text }

// Fits reports whether a host of this platform can run an image for the other one.
func (p Platform) Fits(image v1.Platform) bool {
	return p.order.Match(spec(image)) && (p.osVersion == "" || p.osVersion == image.OSVersion)
}

// Choose returns the positions of the entries of an index that are for the platform. These are the
// ones that fit best: several if they are for different versions of an operating system. Entries
// without a platform follow, because their images may be for any.
func (p Platform) Choose(index []v1.Descriptor) []int {
	var best, unnamed []int
	for i, e := range index {
		switch {
		case e.Platform == nil:
			unnamed = append(unnamed, i)
		case !p.Fits(*e.Platform):
		case len(best) == 0 || p.order.Less(spec(*e.Platform), spec(*index[best[0]].Platform)):
			best = []int{i}
		case !p.order.Less(spec(*index[best[0]].Platform), spec(*e.Platform)):
			best = append(best, i)
		}
	}
	return append(best, unnamed...)
}

func spec(p v1.Platform) specs.Platform {
	return platforms.Normalize(specs.Platform{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant})
}

// Entries returns the platforms of an index in the form that Choose takes.
func Entries(index []specs.Descriptor) []v1.Descriptor {
	entries := make([]v1.Descriptor, len(index))
	for i, e := range index {
		if p := e.Platform; p != nil {
			entries[i].Platform = &v1.Platform{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant, OSVersion: p.OSVersion}
		}
	}
	return entries
}
