package exchange

import (
	"fmt"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// A pull of the whole blob reads the pieces again that range clients have left, because nobody has
// verified them (swarm/leftovers.go). They are stale from then on. They stay on disk until the first
// new piece comes, so that a pull that fails in an outage takes nothing away from lazy pullers.

// reserveBlob turns a blob that was begun for ranges into one that is fetched whole.
func (x *Exchange) reserveBlob(a swarm.ReserveBlob) {
	p := x.pulls.get(a.Digest)
	if p == nil {
		return
	}
	p.state.markStale(a.Stale)
	p.changeOffers(func(o *offers) { o.addLeftovers(a.Stale) })
	x.storeTask(p, func() {
		partial := p.state.partial()
		if partial == nil {
			return
		}
		if err := x.withRoom(p, partial.Reserve); err != nil {
			x.diskFailed(p, partial.Size(), partial.Size()-partial.Held(), err)
		}
	})
}

// dropStale drops the pull's stale pieces, if there are any. It is called before a piece is received.
func (x *Exchange) dropStale(p *pull) {
	p.dropping.Lock()
	defer p.dropping.Unlock()
	partial, stale := p.state.takeStale()
	if partial == nil {
		return
	}
	if err := partial.Forget(stale); err != nil {
		x.diskFailed(p, partial.Size(), partial.PieceSize(), fmt.Errorf("drop unverified pieces of %s: %w", p.digest, err))
	}
}
