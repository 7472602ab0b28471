package mirror

import (
	"hash/crc32"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

const maxPositions = 4096

// positions knows where layers are in the images whose manifests clients have read. For a layer of
// several images, the latest counts. It is bounded and safe for concurrent use.
type positions struct {
	known *lru.Cache[blobIn, fetch.Position]
}

func newPositions() positions { return positions{lrucache.New[blobIn, fetch.Position](maxPositions)} }

// manifestServed notes the layers of an image. The files of models and other artifacts have no order.
func (p positions) manifestServed(ref oci.Ref, doc names.Document) {
	parts, _ := imagePartsOf(doc.Data)
	image := crc32.ChecksumIEEE([]byte(doc.Digest))
	for i, l := range parts.layers {
		p.known.Add(blobIn{ref, l.Digest}, fetch.Position{Image: image, Number: uint16(i + 1)})
	}
}

// of returns the position of a blob, or the zero value.
func (p positions) of(blob blobIn) fetch.Position {
	position, _ := p.known.Get(blob)
	return position
}
