package exchange

import (
	"fmt"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// A pull of the whole blob reads the pieces again that range clients have left, because nobody has
// verified them (swarm/leftovers.go). They are stale from then on. They stay on disk until the origin
// responds or a peer sends one of them, so that a pull that fails in an outage takes nothing away from lazy pullers.

// continuesRanges reports whether a client wants the end of a blob of which this node has ranges. It has
// probably read those itself, and a pull of the whole blob would read them again.
func (x *Exchange) continuesRanges(w Want) bool {
	if w.Off == 0 || w.End != w.Size || w.Class != swarm.Foreground {
		return false
	}
	info, err := x.store.Stat(w.Digest)
	return err == nil && info.FromRanges
}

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

// reuseStale lets a pull go on with its stale pieces, unless they are gone. It runs in the event loop.
func (x *Exchange) reuseStale(d digest.Digest) {
	if p := x.pulls.get(d); p != nil {
		if size, have, ok := p.state.reuseStale(); ok {
			x.loop.pending = append(x.loop.pending, swarm.Held{Digest: d, Size: size, Have: have})
		}
	}
}

// dropStale drops the pull's stale pieces, if there are any. It is called before they are replaced.
func (x *Exchange) dropStale(p *pull) {
	p.dropping.Lock()
	defer p.dropping.Unlock()
	x.forgetStale(p)
}

// dropIfStale is dropStale for a piece that a peer begins to send. If that piece is not stale, it only
// waits for a drop that is under way.
func (x *Exchange) dropIfStale(p *pull, i swarm.PieceIndex) {
	p.dropping.Lock()
	defer p.dropping.Unlock()
	if p.state.isStale(i) {
		x.forgetStale(p)
	}
}

// forgetStale drops the stale pieces from the pull and the store. The caller holds p.dropping.
func (x *Exchange) forgetStale(p *pull) {
	partial, stale := p.state.takeStale()
	if partial == nil {
		return
	}
	if err := partial.Forget(stale); err != nil {
		x.diskFailed(p, partial.Size(), partial.PieceSize(), fmt.Errorf("drop unverified pieces of %s: %w", p.digest, err))
	}
}
