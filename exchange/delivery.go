package exchange

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// Supplier is a source of the bytes that a client got.
type Supplier struct {
	// Source is disk, zone, other_zone or origin, or one of the values in waits.go. It is "" while
	// the bytes are missing.
	Source string
	Peer   peer.ID // with zone, other_zone and no_answer
	// SecondCopy is set only if Source is origin. It says why this node read the bytes although the
	// origin may have sent them to the mesh before.
	SecondCopy string
}

// Supply is what a supplier has sent, and how long the client had to wait for it.
type Supply struct {
	Bytes  int64
	Waited time.Duration
}

// Delivery adds up, for one request of a client, how many bytes each supplier has sent and how long
// the client waited for it. Any goroutine may use it. A nil *Delivery ignores everything.
type Delivery struct {
	mu     sync.Mutex
	opened time.Time
	from   map[Supplier]Supply
}

type deliveryKey struct{}

// WithDelivery returns a context for Open that makes the readers of the blob add to a new Delivery.
func WithDelivery(ctx context.Context) (context.Context, *Delivery) {
	d := &Delivery{from: make(map[Supplier]Supply)}
	return context.WithValue(ctx, deliveryKey{}, d), d
}

// DeliveryOf returns the Delivery of a context, nil if there is none.
func DeliveryOf(ctx context.Context) *Delivery {
	d, _ := ctx.Value(deliveryKey{}).(*Delivery)
	return d
}

// Add notes what a supplier has sent, and how long the client waited for it.
func (d *Delivery) Add(from Supplier, bytes int64, waited time.Duration) {
	if d == nil || bytes == 0 && waited == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.from[from]
	d.from[from] = Supply{s.Bytes + bytes, s.Waited + waited}
}

// Total returns what each supplier has sent so far, and when the first blob was asked for: zero if
// none was.
func (d *Delivery) Total() (from map[Supplier]Supply, opened time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.from), d.opened
}

// Open notes that a blob was asked for.
func (d *Delivery) Open(at time.Time) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.opened.IsZero() {
		d.opened = at
	}
}

// pieceWait is how long a reader has waited for a piece.
type pieceWait struct {
	piece swarm.PieceIndex
	since time.Time
	took  time.Duration
}

// waited notes that the reader has waited for the byte at its offset.
func (r *Reader) waited(took time.Duration) {
	if r.delivery == nil || r.pieceSize == 0 {
		return
	}
	i := swarm.PieceIndex(r.off / r.pieceSize)
	if n := len(r.waits); n > 0 && r.waits[n-1].piece == i {
		r.waits[n-1].took += took
		return
	}
	r.waits = append(r.waits, pieceWait{i, time.Now().Add(-took), took})
}

// report adds what the reader has delivered since the last report to the client's Delivery, and for
// whom it has waited.
func (r *Reader) report() {
	if r.delivery == nil {
		return
	}
	r.withSuppliers(r.reportFrom)
	r.waits = nil
}

// reportProgress adds delivered bytes to the client's Delivery while the reader goes on. It stops
// at a piece that is still arriving, because the supplier of that piece is not known yet.
func (r *Reader) reportProgress() {
	if r.delivery == nil || r.off-r.reported < copySize {
		return
	}
	r.withSuppliers(func(p *pieces) {
		for r.reported < r.off && r.supplier(p, p.layout.Piece(r.reported)).Source != "" {
			r.reportPiece(p)
		}
	})
}

// withSuppliers calls report with the table of who has sent each piece. If the whole blob was on
// disk before, there is no such table, and withSuppliers reports the bytes as coming from the disk.
func (r *Reader) withSuppliers(report func(*pieces)) {
	switch {
	case r.pull != nil:
		r.pull.state.withPieces(report)
	case r.prefetched != nil:
		report(r.prefetched)
	default:
		r.delivery.Add(Supplier{Source: fromDisk}, r.off-r.reported, 0)
		r.reported = r.off
	}
}

// reportPiece adds the delivered bytes of the first piece that is not fully reported.
func (r *Reader) reportPiece(p *pieces) {
	i := p.layout.Piece(r.reported)
	off, n := p.layout.Span(i)
	end := min(off+n, r.off)
	if end <= r.reported { // the pull has started again, and has no such piece
		r.reported = r.off
		return
	}
	r.delivery.Add(r.supplier(p, i), end-r.reported, 0)
	r.reported = end
}

// reportFrom does the work of report. p says who has sent the pieces.
func (r *Reader) reportFrom(p *pieces) {
	for r.reported < r.off {
		r.reportPiece(p)
	}
	for _, w := range r.waits {
		bookWait(r.delivery, w, p.supplier(w.piece), r.pull.originAsked.Load(), r.x.lost.Load())
	}
}

// supplier returns who has sent piece i of p. A piece that a prefetch has left on disk is credited
// to the supplier that sent it to the prefetch.
func (r *Reader) supplier(p *pieces, i swarm.PieceIndex) Supplier {
	from := p.supplier(i)
	if r.prefetched != nil && (r.pull == nil || from.Source == fromDisk) {
		return cmp.Or(r.prefetched.supplier(i), Supplier{Source: fromDisk})
	}
	return from
}
