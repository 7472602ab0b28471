package store

import (
	"regexp"
	"strings"

	"github.com/opencontainers/go-digest"
)

var scopedName = regexp.MustCompile(scopedPrefix + "[0-9a-f]+")

// WithDigests replaces the names of blobs in a text by their digests, which people know and search
// for.
func WithDigests(text string) string {
	if !strings.Contains(text, scopedPrefix) {
		return text
	}
	return scopedName.ReplaceAllStringFunc(text, func(name string) string {
		d, _ := Content(digest.Digest(name))
		return d.String()
	})
}
