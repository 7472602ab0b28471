package preheat

import (
	"fmt"
	"strings"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// parseModel reads the name of a model or dataset, with a digest at its end if one is known.
func parseModel(s string) (Image, error) {
	id, revision, _ := strings.Cut(strings.TrimPrefix(s, oci.ModelScheme), "@")
	revision, sum, hasDigest := strings.Cut(revision, "@")
	kind := "models/"
	if strings.HasPrefix(id, "datasets/") || strings.HasPrefix(id, "spaces/") {
		kind = ""
	}
	i := Image{Ref: oci.ModelRef(kind + id), Tag: revision}
	if i.Tag == "" {
		i.Tag = "main"
	}
	bad := checkRef(i.Ref) != nil || strings.Count(kind+id, "/") > 2 || strings.ContainsFunc(i.Tag, func(c rune) bool { return c <= ' ' || c == 0x7f })
	if hasDigest {
		i.Digest = digest.Digest(sum)
		bad = bad || i.Digest.Validate() != nil
	}
	if bad {
		return Image{}, fmt.Errorf("%w: %q: want hf://[datasets/]OWNER/NAME[@REVISION]", ErrInvalid, s)
	}
	return i, nil
}
