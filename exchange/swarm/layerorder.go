package swarm

import (
	"cmp"
	"slices"
	"time"
)

// Runtimes unpack the layers of an image in order, each when it is complete. So the lowest layer is
// fetched first, and is unpacked while the others download. The higher layers get the places at
// peers that the lowest cannot use, and a turn now and then (turns.go). The driver puts the
// origin's responses in the same order (FetchOrigin.MayWait). A layer does not wait if some client
// needs no lower one (urgency.go).

// Layer is the position of a blob in a container image. The zero value is for all other blobs, such
// as the shards of a model, which have no order.
type Layer struct {
	Image  uint32 // tells the images of a repository apart
	Number uint16 // 1 is the lowest
}

// MaxLayerWait is how long a layer waits for lower ones before it gets a piece. It is so short that
// neither clients nor other nodes take the wait for a stall.
const MaxLayerWait = time.Second

// learnLayer gives a position to a session that began without one, as a preheat does. It is too late
// for that once a peer has asked without a position, because that peer may need the layer next.
func (s *session) learnLayer(l Layer) {
	if s.layer.Number == 0 && !s.forPeers {
		s.layer = l
	}
}

// isBelow reports whether the blob is unpacked before another, and a client or a peer waits for it.
func (b *blob) isBelow(other *blob) bool {
	awaited := b.state.incomplete() && (len(b.readers) > 0 || b.forPeers)
	return awaited && b.layer.isBelow(other.layer) && sameImage(b, other)
}

func (l Layer) isBelow(other Layer) bool {
	return l.Number > 0 && l.Number < other.Number && l.Image == other.Image
}

// IsSmall reports whether all pieces of a blob can be requested from one peer at once. Such a layer
// does not wait for lower ones. Clients request only a few layers at a time, so a waiting small
// layer would keep them from requesting the next.
func (l Layout) IsSmall() bool { return l.Pieces() <= maxPlaces }

// mayWait reports whether the blob may be held back for bytes that are needed sooner. A client that
// reads several parts at a time gives up one that gets nothing for some seconds.
func (b *blob) mayWait() bool {
	if b.isSparse() {
		return false
	}
	small := b.size >= 0 && b.layout.IsSmall()
	return !small && len(b.readers) <= parallelFetches
}

// hasWaited reports whether the blob or its client has got nothing for MaxLayerWait. Until that
// changes, it is fetched like the lowest layer.
func (b *blob) hasWaited() bool {
	return b.awaited.waitsOver(MaxLayerWait) || b.now.Sub(b.progressAt) > MaxLayerWait
}

// mayGoFirst reports whether higher layers leave their peers to this one. They do not while some of
// its pieces are only at the origin, because the layer would not be complete any sooner.
func (b *blob) mayGoFirst() bool { return b.state.fetches() && !b.lacks(atOriginOnly) }

// takesShareOf reports whether the blob gets the requests that a higher layer could have had.
func (b *blob) takesShareOf(other *blob) bool {
	waits := other.requests.keepsOrder && other.mayWait()
	return waits && b.isBelow(other) && b.mayGoFirst()
}

// goesAfter returns the layer that has the first choice of the peers in our zone, or nil if that is
// this blob.
func (rs *requests) goesAfter() (lowest *blob) {
	if !rs.keepsOrder || !rs.b.mayWait() || rs.b.hasWaited() {
		return nil
	}
	for _, other := range rs.scheduled {
		if other.isBelow(cmp.Or(lowest, rs.b)) && other.mayGoFirst() && other.lacks(inZone) {
			lowest = other
		}
	}
	return lowest
}

// letLowerLayerAsk lets the lowest layer request all that it can. It reports whether this blob may
// request pieces too, because that layer is short of providers and not of bandwidth.
func (rs *requests) letLowerLayerAsk() (mayAskToo bool) {
	lower := rs.goesAfter()
	if lower == nil {
		return true
	}
	lower.requests.fill()
	return lower.requests.mayAdd() || len(lower.requests.all) == 0
}

// mayKeepOrder reports whether the blob is a layer, and this node can fetch layers one after the other
// without leaving links idle.
func (rs *requests) mayKeepOrder() bool {
	return rs.b.layer.Number > 0 && (rs.pullsAlone() || rs.tradesQuickly())
}

// tradesQuickly reports whether links are fast, and no piece has to cross between zones. Otherwise
// hosts need all layers to keep each other's links busy.
func (rs *requests) tradesQuickly() bool {
	all := rs.b.neighbours.all
	hasAllNearby := func(n *neighbour) bool { return n.near && n.stock == verifiedBlob }
	staysInZone := rs.near == len(all) || slices.ContainsFunc(all, hasAllNearby)
	return staysInZone && !rs.b.neighbours.linksAreSlow()
}

// leavesToLowerLayer reports whether a neighbour is the only holder of pieces that a lower layer lacks.
// Its uplink then decides when that layer is complete in the whole zone.
func (rs *requests) leavesToLowerLayer(n *neighbour) bool {
	lower := rs.goesAfter()
	if lower == nil || rs.isOverdue() {
		return false
	}
	holder := n.peer.in(lower)
	if holder == nil {
		return false
	}
	for k, w := range holder.have.words {
		if w&lower.avail.sole.words[k]&lower.lacking(inZone, k) != 0 {
			return true
		}
	}
	return false
}
