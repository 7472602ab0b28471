package netsim

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// This file passes pieces on while they arrive. The network moves the blocks (vnet/passing.go).

// blocksPerPiece is the number of blocks of a piece. Each is proven and passed on by itself.
const blocksPerPiece = 16

// handleStarted tells the core that the first bytes of a piece came or, with FlagPassable, its
// first block.
func (h *host) handleStarted(ev *vnet.Event) {
	i := h.findRequest(ev.Xfer)
	if i < 0 {
		return
	}
	r := &h.requests[i]
	started := swarm.PieceStarted{Digest: h.w.layers.list[r.blob].digest, Piece: r.piece, From: h.peer(r.to)}
	if ev.Flags&vnet.FlagPassable != 0 {
		if h.pulls[r.blob].have.Has(r.piece) || h.distrust[distrusted{r.blob, ev.Attester}] {
			return
		}
		started.Passable = true
		h.beginPiece(r.blob, begunPiece{piece: r.piece, attester: ev.Attester, flags: ev.Flags & vnet.FlagForged})
	}
	h.step(started)
}

// passOriginPiece tells the core that the first block of a piece has come from the registry.
func (h *host) passOriginPiece(f *fetch, ev *vnet.Event) {
	i := swarm.PieceIndex(ev.Piece)
	if h.pulls[f.blob].have.Has(i) {
		return
	}
	h.beginPiece(f.blob, begunPiece{piece: i, attester: h.id, flags: ev.Flags & vnet.FlagForged, fetch: f.key})
	h.step(swarm.OriginStarted{Digest: h.w.layers.list[f.blob].digest, Fetch: f.coreID, Piece: i})
}

// beginPiece notes that the first block of a piece is here: the local client can read it, and peers
// can get it.
func (h *host) beginPiece(b int32, begun begunPiece) {
	p := &h.pulls[b]
	if known := h.arriving(b, begun.piece); known == nil {
		p.begun = slices.DeleteFunc(p.begun, func(old begunPiece) bool { return old.piece == begun.piece })
		p.begun = append(p.begun, begun)
	} else if begun.fetch != 0 {
		known.fetch = begun.fetch // the piece goes on arriving if the request to the peer ends
	}
	if p.wanted && !p.ended && int(begun.piece) == p.prefix {
		p.gotBytes(h.now)
	}
}

// begunPiece is a piece whose first block is here, so that this host can pass the piece on.
type begunPiece struct {
	piece    swarm.PieceIndex
	attester int32  // signed the hashes
	flags    uint8  // FlagForged: the hashes are not those of the blob
	fetch    uint64 // key of the fetch that brings it from the registry; 0: it comes from a peer
}

// arriving returns a piece whose first block is here while the rest is on its way, or nil.
func (h *host) arriving(b int32, piece swarm.PieceIndex) *begunPiece {
	begun := h.pulls[b].begun
	i := slices.IndexFunc(begun, func(p begunPiece) bool { return p.piece == piece })
	if i < 0 || h.origin.fetches[begun[i].fetch] == nil &&
		!slices.ContainsFunc(h.requests, func(r request) bool { return r.blob == b && r.piece == piece }) {
		return nil
	}
	return &begun[i]
}

// extendUploads tells the uploads that began while a piece arrived that all of it is here now.
func (h *host) extendUploads(b int32, piece swarm.PieceIndex) {
	for i := range h.uploads {
		if u := &h.uploads[i]; u.arriving && u.blob == b && u.piece == piece {
			at := max(h.now.Add(time.Duration(h.w.Window)), u.startsAt)
			h.out.Commands = append(h.out.Commands, vnet.Command{
				At: at, Op: vnet.ExtendFlow, Key: u.xfer, Flow: vnet.Flow{Src: h.id, Size: h.pieceSize(b, uint32(piece))},
			})
		}
	}
}
