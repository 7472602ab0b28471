package history

import (
	"slices"
	"strings"

	"github.com/meshd-project/meshd/mirror/outcome"
)

const (
	maxVersions = 32   // pulls of one client from one repository at a time; the newest gets the rest
	maxParts    = 1024 // digests that a pull remembers
)

// versions are the current pulls of one client from one repository, the oldest first. A request for
// a layer names no tag, so it counts for the pull whose manifests list that layer.
type versions []*current

// find returns the pull that a request belongs to, or nil if the request begins a new one. head
// means that it is a HEAD request.
func (v versions) find(o *outcome.Outcome, head bool) *current {
	if len(v) == 0 {
		return nil
	}
	for _, c := range slices.Backward(v) {
		if c.parts[o.Part] || o.Version != "" && c.version == o.Version {
			return c
		}
	}
	newest, another := v[len(v)-1], false
	switch {
	case strings.HasPrefix(o.Version, ":sha256-"): // the signature or the referrers of an image
	case strings.HasPrefix(o.Version, ":"):
		another = true
	case strings.HasPrefix(o.Version, "@sha256:"), strings.HasPrefix(o.Version, "@sha512:"):
		// A client that has an index already goes from its HEAD straight to a manifest in it.
		another = head || newest.content
	}
	if another && newest.version != "" && len(v) < maxVersions {
		return nil
	}
	return newest
}

// listing returns the newest pull whose manifests list a digest, or nil.
func (v versions) listing(digest string) *current {
	for _, c := range slices.Backward(v) {
		if c.parts[digest] {
			return c
		}
	}
	return nil
}

// addParts notes the digests that a manifest of the pull lists.
func (c *current) addParts(digests []string) {
	for _, d := range digests[:min(len(digests), maxParts-len(c.parts))] {
		c.parts[d] = true
	}
}
