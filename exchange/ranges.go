package exchange

import (
	"context"
	"slices"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
)

const (
	// fewPieces is how many pieces are always worth fetching, because one small read may span two.
	fewPieces = 2
	// maxWaste limits the size of the fetched pieces, as a multiple of the wanted bytes, if no peer
	// uses the blob.
	maxWaste = 3
	// maxAhead is how many runs of pieces a handle fetches at a time.
	maxAhead = 16
)

// WorthPieces reports whether ranges of a blob should be fetched as whole pieces, which are kept and
// shared. Otherwise the caller does better to read just these bytes from the origin. Only pieces
// that neither this node nor a peer has count as a cost. Each peer that uses the blob may want the
// same ranges, so many such peers make any pieces worth their cost. The ranges have to be in order.
func (x *Exchange) WorthPieces(ctx context.Context, q fetch.Request) bool {
	var wanted int64
	for _, s := range q.Ranges {
		wanted += s.Len
	}
	pieceSize := swarm.LayoutOf(q.Size).PieceSize
	worth, known := x.awaitOffers(ctx, q, func(missing, users int) bool {
		return missing <= fewPieces || int64(missing)*pieceSize <= wanted*int64(max(maxWaste, users+1))
	})
	return worth || !known // Open reports the error
}

// Offered reports whether this node and its peers have all pieces of the ranges.
func (x *Exchange) Offered(ctx context.Context, q fetch.Request) bool {
	offered, _ := x.awaitOffers(ctx, q, func(missing, _ int) bool { return missing == 0 })
	return offered
}

// awaitOffers asks the peers what they have of a blob, and reports whether enough returns true
// within swarm.Config.Discover. enough gets the number of pieces of the ranges that no node has,
// and the number of peers that use the blob. Nothing is fetched. known is false if the blob cannot
// be opened with the requested size.
func (x *Exchange) awaitOffers(ctx context.Context, q fetch.Request, enough func(missing, users int) bool) (ok, known bool) {
	missing := coveringPieces(swarm.LayoutOf(q.Size), q.Ranges)
	if enough(len(missing), 0) {
		return true, true
	}
	q.Extent = fetch.OnlyRanges
	q.Ranges = []byterange.Span{{Off: q.Size}} // no piece
	h, err := x.open(demand{Request: q})
	if err != nil {
		return false, false
	}
	defer h.Close()
	if h.pull == nil {
		return true, true
	}
	missing, fills := h.pull.state.awaitMissing(ctx.Done(), q.Size, missing)
	if !fills {
		_, whole := h.Stored()
		return whole, whole
	}
	return h.pull.offers.await(ctx.Done(), x.peers.Count(), x.cfg.Swarm.Discover, func(offered []bool, users int) bool {
		missing = slices.DeleteFunc(missing, func(i swarm.PieceIndex) bool { return int(i) < len(offered) && offered[i] })
		return enough(len(missing), users)
	}), true
}

// coveringPieces returns the pieces that cover ranges, in the order of the ranges.
func coveringPieces(l swarm.Layout, spans []byterange.Span) (pieces []swarm.PieceIndex) {
	for _, s := range spans {
		for i := l.Piece(s.Off); i <= l.Piece(s.Off+s.Len-1); i++ {
			pieces = append(pieces, i)
		}
	}
	return slices.Compact(pieces)
}

// pieceRun is a group of ranges that lie in adjacent pieces. It reaches from the start of the first
// range to the end of the last.
type pieceRun struct {
	off, end int64
	ranges   int    // that the client has yet to read
	reader   uint64 // 0 until the core is told
}

// readAhead has the pieces of several ranges fetched together, while the client reads one range after
// the other. The core sees a reader for each run of pieces.
func (h *Handle) readAhead() {
	if len(h.want.Ranges) < 2 || h.pull.status().Streamed { // a window has room only for the current range
		return
	}
	l := swarm.LayoutOf(h.size)
	for _, s := range h.want.Ranges {
		if n := len(h.ahead); n == 0 || s.Off < h.ahead[n-1].end || l.Piece(s.Off) > l.Piece(h.ahead[n-1].end-1)+1 {
			h.ahead = append(h.ahead, pieceRun{off: s.Off})
		}
		last := &h.ahead[len(h.ahead)-1]
		last.end = s.Off + s.Len
		last.ranges++
	}
	h.tellRuns()
}

// tellRuns tells the core of the next runs.
func (h *Handle) tellRuns() {
	p := h.pull
	for i := range min(len(h.ahead), maxAhead) {
		if run := &h.ahead[i]; run.reader == 0 {
			run.reader = p.users.addReader()
			h.x.post(pullEvent{swarm.Reading{Digest: p.digest, Reader: run.reader, Off: run.off, End: run.end}, p})
		}
	}
}

// nextRange notes that the client has read one more range.
func (h *Handle) nextRange() {
	if len(h.ahead) == 0 {
		return
	}
	h.ahead[0].ranges--
	if h.ahead[0].ranges == 0 {
		h.dropRuns(1)
		h.tellRuns()
	}
}

// dropRuns forgets the first n runs.
func (h *Handle) dropRuns(n int) {
	for _, run := range h.ahead[:n] {
		if p := h.pull; run.reader != 0 {
			p.users.removeReader()
			h.x.post(pullEvent{swarm.ReadClosed{Digest: p.digest, Reader: run.reader}, p})
		}
	}
	h.ahead = h.ahead[n:]
}
