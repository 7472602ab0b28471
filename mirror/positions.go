package mirror

import (
	"hash/crc32"
	"sync/atomic"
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
	// renewPositions is after how long the latest image is added again, so that its bases stay recent.
	renewPositions = time.Minute
)

// positions knows where each layer is in the images whose manifests clients have read. If several
// images of a repository have a layer, the latest image counts. A layer has no position while it
// is pulled for images that have different layers below it. Otherwise one image would wait for the
// base of another. positions is bounded and safe for concurrent use.
type positions struct {
	known  *lru.Cache[blobIn, fetch.Position]
	bases  *lru.Cache[digest.Digest, base]
	latest *atomic.Pointer[addedImage] // adding the same image again would change no position
}

type addedImage struct {
	manifest blobIn
	at       time.Time
}

// base describes the layers below a layer, in the latest image of any repository.
type base struct {
	checksum   uint32 // of the digests of the lower layers
	seenAt     time.Time
	differedAt time.Time // when it last differed from that of another image that may be on its way
}

func (b base) differs(now time.Time) bool { return now.Sub(b.differedAt) < longPull }

func newPositions() positions {
	return positions{
		known:  lrucache.New[blobIn, fetch.Position](maxPositions),
		bases:  lrucache.New[digest.Digest, base](maxPositions),
		latest: new(atomic.Pointer[addedImage]),
	}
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

// add notes the layers of an image, and returns those that have no position, unless the last call has
// done so. The files of models and other artifacts have no order, and are left out.
func (p positions) add(ref oci.Ref, doc names.Document) (unplaced []digest.Digest) {
	now := time.Now()
	manifest := blobIn{ref, doc.Digest}
	if last := p.latest.Load(); last != nil && last.manifest == manifest && now.Sub(last.at) < renewPositions {
		return nil
	}
	image := crc32.ChecksumIEEE([]byte(doc.Digest))
	var below uint32
	for i, l := range doc.Summary.Layers {
		p.known.Add(blobIn{ref, l.Digest}, fetch.Position{Image: image, Number: uint16(i + 1)})
		if p.noteBase(l.Digest, below, now).differs(now) {
			unplaced = append(unplaced, l.Digest)
		}
		below = crc32.Update(below, crc32.IEEETable, []byte(l.Digest))
	}
	if len(doc.Summary.Layers) > 0 {
		p.latest.Store(&addedImage{manifest, now})
	}
	return unplaced
}

func (p positions) noteBase(layer digest.Digest, checksum uint32, now time.Time) base {
	b, _ := p.bases.Get(layer)
	if b.checksum != checksum && now.Sub(b.seenAt) < longPull {
		b.differedAt = now
	}
	b.checksum = checksum
	b.seenAt = now
	p.bases.Add(layer, b)
	return b
}

// of returns the position of a blob, or the zero value.
func (p positions) of(blob blobIn) fetch.Position {
	if b, _ := p.bases.Get(blob.digest); b.differs(time.Now()) {
		return fetch.Position{}
	}
	position, _ := p.known.Get(blob)
	return position
}
