package mirror

import "time"

const (
	// minRoundTrip is the shortest wait for a blob that makes prefetching worthwhile. A blob that
	// comes sooner is from the disk or a nearby peer.
	minRoundTrip = 20 * time.Millisecond
	// minAhead is how many bytes may be prefetched before any layer is measured. It is enough for
	// the tiny layers that most images have.
	minAhead = 64 << 10
	// maxAhead bounds the bytes that are fetched in vain if the client has the upper layers.
	maxAhead = 16 << 20
)

// lookahead says how many bytes of an image may be fetched before the client requests them.
//
// Prefetching saves round trips, but on a saturated link it only delays the layers that the client
// waits for. So it gets no more bytes than the link has just carried in the time of a few round
// trips. The client's own requests show how much that is. The image's config is tiny, so the time
// that it takes is all round trips. A layer that takes at most twice as long has left the link
// half idle.
//
// The zero value allows nothing.
type lookahead struct {
	roundTrip time.Duration // how long the config took; 0 until it has come
	largest   int64         // bytes of the largest layer that has left the link idle
	ended     bool
}

// bytes returns how many bytes may be prefetched and not requested yet.
func (l *lookahead) bytes() int64 {
	if l.ended || l.roundTrip < minRoundTrip {
		return 0
	}
	return min(max(maxPrefetches*l.largest, minAhead), maxAhead)
}

// noteConfig notes how long the client has waited for the image's config.
func (l *lookahead) noteConfig(waited time.Duration) { l.roundTrip = waited }

// noteLayer notes how long the client has waited for the first byte of a layer, and how long the
// whole layer took.
func (l *lookahead) noteLayer(size int64, waited, took time.Duration) {
	// A layer from the disk or a neighbour begins sooner than the config, and says nothing about
	// the link.
	if roundTrip := min(waited, l.roundTrip); roundTrip >= minRoundTrip && took <= 2*roundTrip {
		l.largest = max(l.largest, min(size, maxAhead))
	}
}

// notePrefetch ends prefetching if a prefetch has failed or was slow. The bottleneck is then not
// the round trips but the link, or the number of requests that the registry takes at a time.
func (l *lookahead) notePrefetch(took time.Duration, err error) {
	l.ended = l.ended || err != nil || took > 3*l.roundTrip
}
