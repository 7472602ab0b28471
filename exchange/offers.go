package exchange

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// offers sums up what peers have said about a blob since its pull began. It forgets no piece, so
// it may promise too much. It is safe for concurrent use.
type offers struct {
	mu       sync.Mutex       // guards the fields below
	pieces   []bool           // by index: some peer has offered the piece
	leftover swarm.Bitmap     // pieces that this node or a peer had as leftovers
	answered map[peer.ID]bool // true if the peer wants the blob or has some of it
	ranging  map[peer.ID]bool // true if the pieces of the peer are leftovers
	askedAt  time.Time        // when await was first called
	changed  chan struct{}    // closed by the next message; nil while nobody waits
}

// noteOffer adds a peer's message to the offers of the pull that it is about.
func (x *Exchange) noteOffer(from peer.ID, msg swarm.Message) {
	switch m := msg.(type) {
	case swarm.Hello:
		x.pulls.get(m.Digest).changeOffers(func(o *offers) {
			o.answered[from] = m.Want || m.Have.Count() > 0
			if o.ranging[from] = m.Leftovers; m.Leftovers {
				o.addLeftovers(swarm.NewBitmap(swarm.LayoutOf(min(max(m.Size, 0), swarm.MaxBlobSize)).Pieces())) // Have may still be empty
				o.addLeftovers(m.Have)
			}
			for i := range m.Have.Len() {
				if m.Have.Has(swarm.PieceIndex(i)) {
					o.add(swarm.Units{First: uint32(i), Count: 1})
				}
			}
		})
	case swarm.Have:
		x.pulls.get(m.Digest).changeOffers(func(o *offers) {
			if o.add(m.Pieces...); o.ranging[from] {
				o.addLeftoverRuns(m.Pieces)
			}
		})
	case swarm.Bye:
		x.pulls.get(m.Digest).changeOffers(func(o *offers) { o.answered[from] = o.answered[from] || m.Full })
	}
}

// changeOffers calls change and wakes those who wait. p may be nil.
func (p *pull) changeOffers(change func(*offers)) {
	if p == nil {
		return
	}
	o := &p.offers
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.answered == nil {
		o.answered, o.ranging = make(map[peer.ID]bool), make(map[peer.ID]bool)
	}
	if change(o); o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// add notes runs of pieces. The caller holds o.mu.
func (o *offers) add(runs ...swarm.Units) {
	for _, run := range runs {
		end := min(int64(run.First)+int64(run.Count), swarm.MaxBlobSize/swarm.MaxPieceSize)
		o.pieces = append(o.pieces, make([]bool, max(0, end-int64(len(o.pieces))))...)
		for i := int64(run.First); i < end; i++ {
			o.pieces[i] = true
		}
	}
}

// addLeftovers notes pieces that have left the origin before, but that nobody has verified. The caller
// holds o.mu.
func (o *offers) addLeftovers(pieces swarm.Bitmap) {
	if o.leftover.Len() < pieces.Len() {
		o.leftover = swarm.NewBitmap(pieces.Len())
	}
	for i := range swarm.PieceIndex(pieces.Len()) {
		if pieces.Has(i) {
			o.leftover.Set(i)
		}
	}
}

// addLeftoverRuns is addLeftovers for the pieces of a Have. The caller holds o.mu.
func (o *offers) addLeftoverRuns(runs []swarm.Units) {
	for _, run := range runs {
		for i := int64(run.First); i < min(int64(run.First)+int64(run.Count), int64(o.leftover.Len())); i++ {
			o.leftover.Set(swarm.PieceIndex(i))
		}
	}
}

func (o *offers) isLeftover(i swarm.PieceIndex) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.leftover.Has(i)
}

// await reports whether enough becomes true before all members have answered. enough is told which
// pieces are offered, and how many peers use the blob. Peers have the time patience from the first
// call on, so that only the first of many reads waits for them.
func (o *offers) await(stop <-chan struct{}, members int, patience time.Duration, enough func(offered []bool, users int) bool) bool {
	for {
		o.mu.Lock()
		users := 0
		for _, uses := range o.answered {
			if uses {
				users++
			}
		}
		if o.askedAt.IsZero() {
			o.askedAt = time.Now()
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		ok, all := enough(o.pieces, users), len(o.answered) >= members
		changed, left := o.changed, time.Until(o.askedAt.Add(patience))
		o.mu.Unlock()
		if ok || all || left <= 0 {
			return ok
		}
		select {
		case <-changed:
		case <-time.After(left):
		case <-stop:
			return false
		}
	}
}
