package exchange

import (
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
)

// A node cannot check a range, but its client can, and requests it again if the bytes are wrong.
// So unverified bytes that this host requests again are read from the origin again (reread.go),
// until two reads agree or the blob is verified.

const (
	maxRangeLogs = 1024 // blobs that have a rangeLog
	maxRuns      = 1024 // of each set in a rangeLog

	// probeSize is how many bytes at the start of a blob clients request for the sake of the headers.
	// hf_transfer requests one, and the stargz snapshotter two.
	probeSize = 2
)

// rangeLogs has the rangeLog of each blob of which local clients have requested a part.
type rangeLogs = lru.Cache[digest.Digest, *rangeLog]

// rangeLog remembers which unverified bytes of a blob local clients have got. What it cannot
// remember costs another read, and never a wrong byte.
type rangeLog struct {
	mu         sync.Mutex // guards the fields below
	delivered  byterange.Set
	confirmed  byterange.Set // by a second response of the origin, or by a verified copy
	restStarts byterange.Set // the first byte of each request for the rest of the blob (noteRest)
}

// rangeLogOf returns the log of a blob. If the log is new, for example after a restart, clients
// may have got all pieces that were fetched for ranges.
func (x *Exchange) rangeLogOf(p *pull) *rangeLog {
	if l, ok := x.rangeLogs.Get(p.digest); ok {
		return l
	}
	l := new(rangeLog)
	if info, pieces := x.store.ListPieces(p.digest); info.FromRanges {
		for _, i := range pieces {
			off := int64(i) * info.PieceSize
			l.delivered.Add(byterange.Run{Off: off, End: off + info.PieceSize})
		}
	}
	if other, ok, _ := x.rangeLogs.PeekOrAdd(p.digest, l); ok {
		return other
	}
	return l
}

// noteDelivered notes that a client has got some bytes.
func (l *rangeLog) noteDelivered(r byterange.Run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered.Add(r)
	l.delivered.Widen(maxRuns)
}

// noteConfirmed notes that some stored bytes need no further read.
func (l *rangeLog) noteConfirmed(r byterange.Run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.confirmed) >= maxRuns {
		l.confirmed = l.confirmed[1:]
	}
	l.confirmed.Add(r)
}

// noteNewRead notes that this node is reading some bytes from the origin, because it lacks them.
// No client has got the bytes of this read.
func (l *rangeLog) noteNewRead(r byterange.Run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delivered.Remove(r)
	l.confirmed.Remove(r)
}

// notePiecesGone notes that the store has lost all pieces. Peers may send the same wrong bytes
// again, so the delivered ones stay in the log.
func (l *rangeLog) notePiecesGone() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = nil
}

// noteRest notes a request for the rest of the blob from an offset, and reports whether it is the
// first from that offset.
func (l *rangeLog) noteRest(off int64) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	start := byterange.Run{Off: off, End: off + 1}
	first = len(l.restStarts.Within(start)) == 0
	l.restStarts.Add(start)
	l.restStarts.Widen(maxRuns)
	return first
}

// unconfirmed returns the bytes within a run that clients have got, and that nothing has confirmed.
func (l *rangeLog) unconfirmed(r byterange.Run) byterange.Set {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.delivered.Within(r)
	for _, run := range l.confirmed.Within(r) {
		found.Remove(run)
	}
	return found
}

// forgetConfirmed tells the log of a blob, if it has one, that all its pieces are gone.
func (x *Exchange) forgetConfirmed(d digest.Digest) {
	if l, ok := x.rangeLogs.Peek(d); ok {
		l.notePiecesGone()
	}
}

// findRepeats gives a new handle of a part its log, and finds the bytes that it requests again.
// Bytes that other clients get while the handle is open do not count.
func (h *Handle) findRepeats() {
	if h.want.coversBlob() {
		return
	}
	h.log = h.x.rangeLogOf(h.pull)
	if h.want.OriginDown || h.want.origin().Zero() {
		return
	}
	// containerd 2 requests the rest of a layer from byte 0 and from later offsets, and hangs up
	// when it has its part of each response. So the node may have sent a later part already, but
	// the client has not read it. Such a client cannot find a wrong byte before the node has all
	// pieces, and then the node checks the digest itself.
	first := h.want.part()
	if first.end == h.want.Size && h.pull.requestedWhole.Load() && h.log.noteRest(first.off) {
		return
	}
	for _, s := range h.want.Ranges {
		for _, run := range h.log.unconfirmed(byterange.Run{Off: s.Off, End: s.Off + s.Len}) {
			// A client discards the bytes of its probe, so only another probe can be a retry of it.
			if run.End > probeSize || s.Off+s.Len <= probeSize {
				h.repeats.Add(run)
			}
		}
	}
}

// nextRepeat returns the next bytes that the reader has to read from the origin again. The result
// is empty if there are none.
func (r *Reader) nextRepeat() byterange.Run {
	if len(r.repeats) == 0 || r.pull.offers.haveVerifiedCopy() || r.pull.state.isVerified() {
		return byterange.Run{}
	}
	for _, run := range r.repeats.Within(r.nextBytes(r.end - r.off)) {
		if still := r.log.unconfirmed(run); len(still) > 0 {
			return still[0]
		}
	}
	return byterange.Run{}
}

// logDelivered notes that the reader delivers its next n bytes from the pull's pieces.
func (r *Reader) logDelivered(n int64) {
	run := r.nextBytes(n)
	switch {
	case r.log == nil:
	case r.pull.offers.haveVerifiedCopy(): // compare.go checks the pieces at no cost to the origin
		r.log.noteConfirmed(run)
	default:
		r.log.noteDelivered(run)
	}
}

// logNewRead tells the blob's log, if it has one, that the fetch is about to read piece i.
func (f *originFetch) logNewRead(i swarm.PieceIndex) {
	l, ok := f.rangeLogs.Peek(f.Digest)
	if ok && !f.pull.state.has(i) {
		off, n := f.layout.Span(i)
		l.noteNewRead(byterange.Run{Off: off, End: off + n})
	}
}
