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
	pieces   pieceSet         // that some peer has offered
	leftover pieceSet         // that this node or a peer had as leftovers
	verified bool             // a peer has the verified blob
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
			o.ranging[from] = m.Leftovers
			o.verified = o.verified || m.IsVerified()
			o.pieces.addBitmap(m.Have)
			if m.Leftovers {
				o.leftover.addBitmap(m.Have)
			}
		})
	case swarm.Have:
		x.pulls.get(m.Digest).changeOffers(func(o *offers) {
			o.pieces.add(m.Pieces...)
			if o.ranging[from] {
				o.leftover.add(m.Pieces...)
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
	change(o)
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// pieceSet is a set of pieces, by index. It grows as needed, because the size may be unknown.
type pieceSet []bool

func (s *pieceSet) add(runs ...swarm.Units) {
	for _, run := range runs {
		end := min(int64(run.First)+int64(run.Count), swarm.MaxBlobSize/swarm.MaxPieceSize)
		*s = append(*s, make([]bool, max(0, end-int64(len(*s))))...)
		for i := int64(run.First); i < end; i++ {
			(*s)[i] = true
		}
	}
}

func (s *pieceSet) addBitmap(pieces swarm.Bitmap) {
	for i := range swarm.PieceIndex(pieces.Len()) {
		if pieces.Has(i) {
			s.add(swarm.Units{First: uint32(i), Count: 1})
		}
	}
}

func (o *offers) haveVerifiedCopy() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.verified
}

func (o *offers) isLeftover(i swarm.PieceIndex) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return int(i) < len(o.leftover) && o.leftover[i]
}

// await reports whether enough returns true before all members have answered. enough gets the
// pieces that are offered, and the number of peers that use the blob. The timeout patience counts
// from the first call of await, so that only the first of many reads waits for the peers.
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
