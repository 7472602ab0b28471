package swarm

import "time"

// Runtimes unpack the layers of an image in order, each when it is complete. So the lowest layer is
// fetched first, and is unpacked while the others download. Those get the places that it cannot use,
// and a turn now and then (turns.go). The driver puts the origin's responses in the same order
// (FetchOrigin.MayWait).

// Layer is the position of a blob in a container image. The zero value is for all other blobs, such
// as the shards of a model, which have no order.
type Layer struct {
	Image  uint32 // tells the images of a repository apart
	Number uint16 // 1 is the lowest
}

// MaxLayerWait is how long a layer waits for lower ones before it gets a piece. Neither clients nor
// other nodes take that for a stall.
const MaxLayerWait = time.Second

// setLayer notes the position of the blob, unless it is known already.
func (s *session) setLayer(l Layer) {
	if s.layer.Number == 0 {
		s.layer = l
	}
}

// isBelow reports whether the blob is unpacked before another, and a client or a peer waits for it.
func (b *blob) isBelow(other *blob) bool {
	lower := b.layer.Number > 0 && b.layer.Number < other.layer.Number && b.layer.Image == other.layer.Image
	awaited := b.state.incomplete() && (len(b.readers) > 0 || b.forPeers)
	return lower && awaited && sameImage(b, other)
}

// IsSmall reports whether all pieces of a blob can be requested from one peer at once. Such a layer
// does not wait for lower ones: clients request only a few at a time, so it would block the next.
func (l Layout) IsSmall() bool { return l.Pieces() <= maxPlaces }

// mayWait reports whether the blob may be held back for bytes that are needed sooner. A client that
// reads several parts at a time gives up one that gets nothing for some seconds.
func (b *blob) mayWait() bool {
	small := b.size >= 0 && b.layout.IsSmall()
	return !small && !b.isSparse() && len(b.readers) <= parallelFetches
}

// lowestLayer returns the lowest of the layers that go before the blob and match, or nil.
func (b *blob) lowestLayer(match func(*blob) bool) (lowest *blob) {
	if b.layer.Number < 2 || !b.mayWait() {
		return nil
	}
	bound := b
	for _, other := range b.scheduled {
		if other.isBelow(bound) && match(other) {
			lowest, bound = other, other
		}
	}
	return lowest
}

// hasWaited reports whether the blob or its client has got nothing for MaxLayerWait. Until that
// changes, it is fetched like the lowest layer.
func (b *blob) hasWaited() bool {
	return b.awaited.waitsOver(MaxLayerWait) || b.now.Sub(b.progressAt) > MaxLayerWait
}

// mayGoFirst reports whether higher layers leave their peers to this one. While its end is still at the
// origin, that would not complete it sooner.
func (b *blob) mayGoFirst() bool { return b.state.fetches() && !b.lacks(atOriginOnly) }

// takesShareOf reports whether the blob gets the requests that a higher layer could have had.
func (b *blob) takesShareOf(other *blob) bool {
	waits := other.requests.keepsOrder && other.mayWait()
	return waits && b.isBelow(other) && b.mayGoFirst()
}

// goesAfter returns the layer that has the first choice of the peers in our zone, or nil if that is
// this blob.
func (rs *requests) goesAfter() *blob {
	if rs.b.hasWaited() || !rs.keepsOrder {
		return nil
	}
	return rs.b.lowestLayer(func(b *blob) bool { return b.mayGoFirst() && b.lacks(inZone) })
}

// letLowerLayerAsk lets the lowest layer request all that it can. It reports whether this blob may
// follow, because that layer is short of providers and not of bandwidth.
func (rs *requests) letLowerLayerAsk() (mayFollow bool) {
	lower := rs.goesAfter()
	if lower == nil {
		return true
	}
	lower.requests.fill()
	return lower.requests.mayAdd() || len(lower.requests.all) == 0
}

// tradesQuickly reports whether all neighbours are in our zone, on fast links. Otherwise hosts need all
// layers to keep each other's links busy.
func (rs *requests) tradesQuickly() bool {
	return rs.near == len(rs.b.neighbours.all) && !rs.b.neighbours.linksAreSlow()
}
