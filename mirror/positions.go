package mirror

import (
	"hash/crc32"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

const maxPositions = 4096

// positions knows where layers are in the images whose manifests clients have read. If several images
// have a layer on the same lower layers, the latest counts. If these differ, the layer has no position,
// or one image would wait for the base of another. It is bounded and safe for concurrent use.
type positions struct {
	known *lru.Cache[digest.Digest, placedLayer]
}

// placedLayer is what is known about one layer.
type placedLayer struct {
	position fetch.Position // zero once it has been seen on different lower layers
	below    uint32         // a checksum of the digests of the lower layers
}

func newPositions() positions {
	return positions{lrucache.New[digest.Digest, placedLayer](maxPositions)}
}

// notePositions is called for each manifest that a client gets.
func (m *Mirror) notePositions(ref oci.Ref, doc names.Document) {
	unplaced := m.positions.add(doc)
	if mesh := m.prefetcher.mesh.Load(); mesh != nil {
		for _, layer := range unplaced {
			(*mesh).Expedite(ref, layer)
		}
	}
}

// add notes the layers of an image, and returns those that have no position. The files of models and
// other artifacts have no order, and are left out.
func (p positions) add(doc names.Document) (unplaced []digest.Digest) {
	parts, _ := imagePartsOf(doc.Data)
	image := crc32.ChecksumIEEE([]byte(doc.Digest))
	var below uint32
	for i, l := range parts.layers {
		placed := placedLayer{fetch.Position{Image: image, Number: uint16(i + 1)}, below}
		earlier, seen := p.known.Get(l.Digest)
		if seen && (earlier.below != below || earlier.position == fetch.Position{}) {
			placed = placedLayer{}
			unplaced = append(unplaced, l.Digest)
		}
		p.known.Add(l.Digest, placed)
		below = crc32.Update(below, crc32.IEEETable, []byte(l.Digest))
	}
	return unplaced
}

// of returns the position of a blob, or the zero value.
func (p positions) of(blob digest.Digest) fetch.Position {
	placed, _ := p.known.Get(blob)
	return placed.position
}
