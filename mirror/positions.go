package mirror

import (
	"hash/crc32"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

const (
	maxPositions = 4096
	// longPull is for how long after its manifest an image may still be on its way.
	longPull = time.Hour
)

// positions knows where each layer is in the images whose manifests clients have read. If several
// images of a repository have a layer, the latest image counts. A layer has no position while it
// is pulled for images that have different layers below it. Otherwise one image would wait for the
// base of another. positions is bounded and safe for concurrent use.
type positions struct {
	known *lru.Cache[blobIn, fetch.Position]
	bases *lru.Cache[digest.Digest, base]
}

// base describes the layers below a layer, in the latest image of any repository.
type base struct {
	checksum   uint32 // of the digests of the lower layers
	seenAt     time.Time
	differedAt time.Time // when it last differed from that of another image that may be on its way
}

func (b base) differs() bool { return time.Since(b.differedAt) < longPull }

func newPositions() positions {
	return positions{lrucache.New[blobIn, fetch.Position](maxPositions), lrucache.New[digest.Digest, base](maxPositions)}
}

// notePositions is called for each manifest that a client gets.
func (m *Mirror) notePositions(ref oci.Ref, doc names.Document) {
	unplaced := m.positions.add(ref, doc)
	if mesh := m.prefetcher.mesh.Load(); mesh != nil {
		for _, layer := range unplaced {
			(*mesh).Expedite(ref, layer)
		}
	}
}

// add notes the layers of an image, and returns those that have no position. The files of models and
// other artifacts have no order, and are left out.
func (p positions) add(ref oci.Ref, doc names.Document) (unplaced []digest.Digest) {
	image := crc32.ChecksumIEEE([]byte(doc.Digest))
	var below uint32
	for i, l := range doc.Summary.Layers {
		p.known.Add(blobIn{ref, l.Digest}, fetch.Position{Image: image, Number: uint16(i + 1)})
		if p.noteBase(l.Digest, below).differs() {
			unplaced = append(unplaced, l.Digest)
		}
		below = crc32.Update(below, crc32.IEEETable, []byte(l.Digest))
	}
	return unplaced
}

func (p positions) noteBase(layer digest.Digest, checksum uint32) base {
	b, _ := p.bases.Get(layer)
	if b.checksum != checksum && time.Since(b.seenAt) < longPull {
		b.differedAt = time.Now()
	}
	b.checksum = checksum
	b.seenAt = time.Now()
	p.bases.Add(layer, b)
	return b
}

// of returns the position of a blob, or the zero value.
func (p positions) of(blob blobIn) fetch.Position {
	if b, _ := p.bases.Get(blob.digest); b.differs() {
		return fetch.Position{}
	}
	position, _ := p.known.Get(blob)
	return position
}
