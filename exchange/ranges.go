package exchange

import (
	"context"
	"slices"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
)

const (
	// fewPieces is how many pieces are always worth fetching: one small read may touch two.
	fewPieces = 2
	// maxWaste is how many times the wanted bytes their pieces may cost if no peer uses the blob.
	maxWaste = 3
	// maxAhead is how many runs of pieces a ReadAhead fetches at a time.
	maxAhead = 16
)

// WorthPieces reports whether ranges of a blob should be fetched as whole pieces, which are kept and
// shared. Otherwise the caller does better to read just these bytes from the origin. Only pieces
// that neither this node nor a peer has count as a cost. Each peer that uses the blob may want the
// same ranges, so many such peers make any pieces worth their cost.
//
// w.Size has to be known, and the ranges have to be in order. WorthPieces fetches nothing. It waits
// for the answers of peers for at most swarm.Config.Discover.
func (x *Exchange) WorthPieces(ctx context.Context, w Want, spans []byterange.Span) bool {
	l, wanted := swarm.LayoutOf(w.Size), int64(0)
	for _, s := range spans {
		wanted += s.Len
	}
	missing := coveringPieces(l, spans)
	worth := func(offered []bool, users int) bool {
		missing = slices.DeleteFunc(missing, func(i swarm.PieceIndex) bool { return int(i) < len(offered) && offered[i] })
		return len(missing) <= fewPieces || int64(len(missing))*l.PieceSize <= wanted*int64(max(maxWaste, users+1))
	}
	if worth(nil, 0) {
		return true
	}
	w.Sparse, w.Off, w.End = true, w.Size, w.Size // no piece, but the core greets the peers
	h, err := x.open(w)
	if err != nil {
		return true // Open reports it
	}
	defer h.Close()
	p := h.pull
	if p == nil {
		return true
	}
	missing, fills := p.state.awaitMissing(ctx.Done(), w.Size, missing)
	return !fills || p.offers.await(ctx.Done(), x.peers.Count(), x.cfg.Swarm.Discover, worth)
}

// Offered reports whether this node and its peers have all pieces from w.Off to w.End, so that the
// origin is not needed. Like WorthPieces, it needs w.Size, fetches nothing, and waits briefly for peers.
func (x *Exchange) Offered(ctx context.Context, w Want) bool {
	missing := coveringPieces(swarm.LayoutOf(w.Size), []byterange.Span{{Off: w.Off, Len: w.End - w.Off}})
	w.Sparse, w.Off, w.End = true, w.Size, w.Size // no piece, but the core greets the peers
	h, err := x.open(w)
	if err != nil {
		return false
	}
	defer h.Close()
	if h.pull == nil {
		return true
	}
	missing, _ = h.pull.state.awaitMissing(ctx.Done(), w.Size, missing)
	return h.pull.offers.await(ctx.Done(), x.peers.Count(), x.cfg.Swarm.Discover, func(offered []bool, _ int) bool {
		return !slices.ContainsFunc(missing, func(i swarm.PieceIndex) bool { return int(i) >= len(offered) || !offered[i] })
	})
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

// ReadAhead has the pieces of several ranges fetched together, while a client reads one range after
// the other. The core sees a reader for each run of pieces. One goroutine uses a ReadAhead.
type ReadAhead struct {
	h    *Handle
	runs []pieceRun // that the client has yet to read
}

// pieceRun is ranges in adjacent pieces, from the first byte to the last.
type pieceRun struct {
	off, end int64
	ranges   int    // that the client has yet to read
	reader   uint64 // 0 until the core is told
}

// ReadAhead begins to fetch ranges that the caller will read in this order. Close it before the
// handle.
func (h *Handle) ReadAhead(spans []byterange.Span) *ReadAhead {
	a, l := &ReadAhead{h: h}, swarm.LayoutOf(h.size)
	if h.pull == nil || h.pull.status().Streamed { // the little memory is for the present range
		return a
	}
	for _, s := range spans {
		if n := len(a.runs); n == 0 || s.Off < a.runs[n-1].end || l.Piece(s.Off) > l.Piece(a.runs[n-1].end-1)+1 {
			a.runs = append(a.runs, pieceRun{off: s.Off})
		}
		last := &a.runs[len(a.runs)-1]
		last.end, last.ranges = s.Off+s.Len, last.ranges+1
	}
	a.tell()
	return a
}

// tell tells the core of the next runs.
func (a *ReadAhead) tell() {
	p := a.h.pull
	for i := range min(len(a.runs), maxAhead) {
		if run := &a.runs[i]; run.reader == 0 {
			run.reader = p.users.addReader()
			a.h.x.post(pullEvent{swarm.Reading{Digest: p.digest, Reader: run.reader, Off: run.off, End: run.end}, p})
		}
	}
}

// Next says that the client has read one more range.
func (a *ReadAhead) Next() {
	if len(a.runs) == 0 {
		return
	}
	if a.runs[0].ranges--; a.runs[0].ranges == 0 {
		a.drop(1)
		a.tell()
	}
}

// Close ends the fetching of the ranges that are left.
func (a *ReadAhead) Close() { a.drop(len(a.runs)) }

// drop forgets the first n runs.
func (a *ReadAhead) drop(n int) {
	for _, run := range a.runs[:n] {
		if p := a.h.pull; run.reader != 0 {
			p.users.removeReader()
			a.h.x.post(pullEvent{swarm.ReadClosed{Digest: p.digest, Reader: run.reader}, p})
		}
	}
	a.runs = a.runs[n:]
}
