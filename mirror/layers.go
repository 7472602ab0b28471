package mirror

import (
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// imageParts are the blobs of a container image that its registry holds, as in oci.Summary.
type imageParts struct {
	config digest.Digest
	layers []oci.Part
}

// imagePartsOf returns the parts of an image. ok is false for any other manifest.
func imagePartsOf(doc names.Document) (parts imageParts, ok bool) {
	return imageParts{doc.Summary.Config, doc.Summary.Layers}, doc.Summary.Config != ""
}

func (p imageParts) hasLayer(d digest.Digest) bool {
	return slices.ContainsFunc(p.layers, func(l oci.Part) bool { return l.Digest == d })
}
