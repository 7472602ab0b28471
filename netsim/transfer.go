package netsim

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// request is this host's running request to a peer for a piece.
type request struct {
	xfer     uint64
	to       int32
	blob     int32
	piece    swarm.PieceIndex
	sentAt   swarm.Time
	deadline swarm.Time
	got      int32 // bytes so far
}

// dialTrips is how many round trips it takes to connect to a peer, with TCP and TLS, before the
// first request can be sent.
const dialTrips = 2

// requestPiece requests a piece from a peer.
func (h *host) requestPiece(a swarm.RequestPiece) {
	to := h.w.Topo.IndexOf(a.To)
	if to < 0 {
		return
	}
	h.counts.Requests++
	r := request{
		xfer: h.newKey(), to: to, blob: h.blobIndex(a.Digest), piece: a.Piece, sentAt: h.now, deadline: h.now.Add(a.Timeout),
	}
	h.requests = append(h.requests, r)
	h.nextTimeout = min(h.nextTimeout, r.deadline)
	ev := vnet.Event{Kind: vnet.EventPieceRequested, Blob: r.blob, Piece: uint32(a.Piece), Xfer: r.xfer, Load: uint8(a.Line)}
	if a.Passable {
		ev.Flags = vnet.FlagPassable
	}
	h.sendEvent(to, h.dialWait(to, a.Line), ev)
}

// peerConn is a connection between this node and another.
type peerConn struct {
	vnet.Conn              // for uploads
	connectedAt swarm.Time // when the connection to its data port is up; 0: never requested
}

// connKey names a peerConn: the other node, and the swarm.RequestPiece.Line. In a zone, where slow
// start hardly matters, one peerConn stands for all connections.
type connKey struct {
	node int32
	line uint8
}

func (h *host) connTo(node int32, line int) *peerConn {
	k := connKey{node, uint8(line)}
	l := h.conns[k]
	if l == nil {
		l = &peerConn{}
		h.conns[k] = l
	}
	return l
}

// newKey returns a key for a new transfer. No other transfer of the run has the same.
func (h *host) newKey() uint64 {
	h.lastKey++
	return uint64(h.id)<<36 | h.lastKey
}

// dialWait returns how long a request to a peer has to wait until the connection to the peer's
// data port is up. The first call for a connection starts to connect. In a small mesh one connection
// to each peer is open already, and all to seeds (swarm.Config.AskAll). A peer that cannot be
// dialled has to be asked to dial, which takes one more round trip.
func (h *host) dialWait(to int32, line int) time.Duration {
	trips := time.Duration(dialTrips)
	if len(h.w.Topo.Nodes) <= h.w.cfg.AskAll && (line <= 1 || h.w.Topo.Nodes[to].Seed) {
		trips = 0
	}
	if h.w.Topo.Nodes[to].Unreachable {
		trips++
	}
	if trips == 0 {
		return 0
	}
	p := h.connTo(to, line)
	if p.connectedAt == 0 {
		p.connectedAt = h.now.Add(trips * h.w.Topo.RTT(h.id, to))
	}
	return max(p.connectedAt.Sub(h.now), 0)
}

// findRequest returns the index of a request, -1 if it has ended.
func (h *host) findRequest(xfer uint64) int {
	return slices.IndexFunc(h.requests, func(r request) bool { return r.xfer == xfer })
}

func (h *host) removeRequest(i int) request {
	r := h.requests[i]
	h.requests = slices.Delete(h.requests, i, i+1)
	return r
}

// cancelRequest cancels the request for a piece to a peer.
func (h *host) cancelRequest(to, blob int32, p swarm.PieceIndex) {
	i := slices.IndexFunc(h.requests, func(r request) bool { return r.to == to && r.blob == blob && r.piece == p })
	if i >= 0 {
		h.sendCancel(h.removeRequest(i))
	}
}

func (h *host) sendCancel(r request) {
	h.sendEvent(r.to, 0, vnet.Event{Kind: vnet.EventRequestCancelled, Xfer: r.xfer})
}

// expireRequests ends the requests that timed out.
func (h *host) expireRequests() {
	h.nextTimeout = vnet.Never
	for i := 0; i < len(h.requests); {
		if h.requests[i].deadline > h.now {
			h.nextTimeout = min(h.nextTimeout, h.requests[i].deadline)
			i++
			continue
		}
		r := h.removeRequest(i)
		h.sendCancel(r)
		h.reportFailure(r, swarm.FailedTimeout, 0, 0)
		i = 0
	}
}

func (h *host) reportFailure(r request, why swarm.Failure, wait time.Duration, load uint8) {
	h.step(swarm.PieceFailed{
		Digest: h.w.layers.list[r.blob].digest, Piece: r.piece, From: h.peer(r.to), Why: why, Wait: wait, Load: load,
	})
}

// handleRefusal handles a provider's refusal: it is busy, or lacks the piece.
func (h *host) handleRefusal(ev *vnet.Event) {
	i := h.findRequest(ev.Xfer)
	if i < 0 {
		return
	}
	why := swarm.FailedBusy
	if ev.Wait == 0 {
		why = swarm.FailedNotFound
	} else {
		h.counts.Busy++
	}
	h.reportFailure(h.removeRequest(i), why, time.Duration(ev.Wait), ev.Load)
}

// handleReset ends the request or the upload whose connection broke.
func (h *host) handleReset(ev *vnet.Event) {
	if i := h.findRequest(ev.Xfer); i >= 0 {
		h.reportFailure(h.removeRequest(i), swarm.FailedReset, 0, 0)
		return
	}
	h.endUpload(&vnet.Event{Xfer: ev.Xfer})
}

// minRate is the slowest that a piece may move, in bytes a second, as in package exchange/dataport.
const minRate = 8 << 10

// handleProgress tells the core how far a piece has come. Bytes that come give a request more time.
func (h *host) handleProgress(ev *vnet.Event) {
	h.reports++
	if f := h.origin.fetches[ev.Xfer]; f != nil {
		h.step(swarm.OriginProgressed{Digest: h.w.layers.list[f.blob].digest, Fetch: f.coreID, Bytes: int64(ev.Bytes)})
	} else if i := h.findRequest(ev.Xfer); i >= 0 {
		r := &h.requests[i]
		r.deadline, r.got = r.deadline.Add(time.Duration(ev.Bytes-r.got)*time.Second/minRate), ev.Bytes
		h.step(swarm.PieceProgressed{Digest: h.w.layers.list[r.blob].digest, Piece: r.piece, From: h.peer(r.to), Bytes: int64(ev.Bytes)})
	}
}

// handlePiece checks and stores a piece from a peer, as package exchange does.
func (h *host) handlePiece(ev *vnet.Event) {
	h.counts.BySource[h.w.sourceOf(ev.From, h.id)] += h.pieceSize(ev.Blob, ev.Piece)
	i := h.findRequest(ev.Xfer)
	if i < 0 {
		h.counts.DuplicateBytes += h.pieceSize(ev.Blob, ev.Piece) // its request has ended before
		return
	}
	r := h.removeRequest(i)
	p := &h.pulls[r.blob]
	switch {
	case ev.Flags&vnet.FlagCorrupt != 0:
		h.counts.CorruptBytes += h.pieceSize(ev.Blob, ev.Piece)
		h.reportFailure(r, swarm.FailedHash, 0, 0)
		return
	case h.distrust[distrusted{r.blob, ev.Attester}]:
		h.counts.CorruptBytes += h.pieceSize(ev.Blob, ev.Piece)
		h.reportFailure(r, swarm.FailedDistrusted, 0, 0)
		return
	case p.have.Has(r.piece):
		h.counts.DuplicateBytes += h.pieceSize(ev.Blob, ev.Piece)
	}
	bad := ev.Flags&vnet.FlagForged != 0
	h.storePiece(r.blob, r.piece, ev.Attester, bad)
	h.extendUploads(r.blob, r.piece)
	h.step(swarm.PieceArrived{
		Digest: h.w.layers.list[r.blob].digest, Piece: r.piece, From: h.peer(r.to), Hash: hashOf(bad),
		Attester: h.w.attesterID(ev.Attester), Took: h.now.Sub(r.sentAt),
	})
	h.advanceReader(r.blob)
}

func (h *host) pieceSize(blob int32, piece uint32) int64 {
	_, n := h.w.layers.list[blob].layout.Span(swarm.PieceIndex(piece))
	return n
}

// hashOf returns the hash of a piece: one value for all correct pieces, and another for all wrong
// ones. That is enough, because the cores only compare hashes.
func hashOf(bad bool) swarm.Hash {
	if bad {
		return swarm.Hash{1}
	}
	return swarm.Hash{}
}
