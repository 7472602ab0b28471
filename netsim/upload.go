package netsim

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// upload is a peer's request to this host for a piece, and then the transfer of the piece.
type upload struct {
	xfer   uint64
	to     int32
	blob   int32
	piece  swarm.PieceIndex
	line   int  // swarm.RequestPiece.Line
	queued bool // it waits for those before it on its line, and the core does not know of it yet
	active bool
	blocks bool // the peer wants each block proven, to pass it on
	// arriving says that the upload began before this host had all of the piece. startsAt is when
	// its first byte is sent.
	arriving bool
	startsAt swarm.Time
}

// handleRequest hands the core a peer's request.
func (h *host) handleRequest(ev *vnet.Event) {
	if h.w.Topo.Nodes[h.id].Lie == vnet.LieStall {
		return
	}
	h.ensureKnown(ev.From)
	h.uploads = append(h.uploads, upload{
		xfer: ev.Xfer, to: ev.From, blob: ev.Blob, piece: swarm.PieceIndex(ev.Piece), blocks: ev.Flags&vnet.FlagPassable != 0,
		line: int(ev.Load), queued: true,
	})
	h.readRequest(ev.From, int(ev.Load))
}

// readRequest hands the core the next request on a line, unless one is being answered there.
func (h *host) readRequest(from int32, line int) {
	i := slices.IndexFunc(h.uploads, func(u upload) bool { return u.to == from && u.line == line && (line > 0 || u.queued) })
	if i < 0 || !h.uploads[i].queued {
		return
	}
	h.uploads[i].queued = false
	u := h.uploads[i]
	h.step(swarm.PieceRequested{From: h.peer(from), Digest: h.w.layers.list[u.blob].digest, Piece: u.piece, Xfer: u.xfer})
}

func (h *host) findUpload(xfer uint64) int {
	return slices.IndexFunc(h.uploads, func(u upload) bool { return u.xfer == xfer })
}

// startUpload starts an upload that the core allowed.
func (h *host) startUpload(xfer uint64) {
	i := h.findUpload(xfer)
	if i < 0 {
		return
	}
	u := &h.uploads[i]
	u.active = true
	p := &h.pulls[u.blob]
	n := h.pieceSize(u.blob, uint32(u.piece))
	f := vnet.Flow{
		Src: h.id, Dst: u.to, PartSize: n, Size: n, Blob: u.blob, Piece: uint32(u.piece), Attester: p.attesters[u.piece],
	}
	if u.blocks {
		f.Block = h.w.layers.list[u.blob].layout.PieceSize / blocksPerPiece
	}
	if r := h.arriving(u.blob, u.piece); r != nil {
		u.arriving = true
		f.Attester, f.Flags = r.attester, r.flags|vnet.FlagArriving
	}
	switch {
	case h.w.Topo.Nodes[h.id].Lie == vnet.LieCorrupt:
		f.Flags |= vnet.FlagCorrupt
		f.Block = 0 // its first block is not proven
	case p.wrongCount > 0 && p.wrongPieces.Has(u.piece):
		f.Flags |= vnet.FlagForged
	}
	rtt := h.w.Topo.RTT(h.id, u.to)
	f.MaxRate = h.w.Topo.MaxFlowRate(rtt)
	rate := min(h.w.Topo.Nodes[h.id].Up/float64(h.activeUploads()), h.w.Topo.Nodes[u.to].Down, h.w.Topo.ZoneLimit(h.id, u.to))
	extra := h.connTo(u.to, u.line).SlowStart(h.w.Topo, h.now, n, rtt, rate)
	u.startsAt = h.now.Add(time.Duration(h.w.Window) + extra)
	h.out.Commands = append(h.out.Commands, vnet.Command{At: u.startsAt, Op: vnet.StartFlow, Key: xfer, Flow: f})
}

// activeUploads returns the number of uploads that have started.
func (h *host) activeUploads() int {
	n := 0
	for i := range h.uploads {
		if h.uploads[i].active {
			n++
		}
	}
	return n
}

func (h *host) refuseUpload(a swarm.RefusePiece) {
	i := h.findUpload(a.Xfer)
	if i < 0 {
		return
	}
	u := h.uploads[i]
	h.uploads = slices.Delete(h.uploads, i, i+1)
	h.sendEvent(u.to, 0, vnet.Event{Kind: vnet.EventRequestRefused, Xfer: a.Xfer, Wait: int64(a.Wait), Load: a.Load})
	if u.line > 0 {
		h.scheduleLocal(0, vnet.Event{Kind: vnet.EventLineFree, From: u.to, Load: uint8(u.line)})
	}
}

// handleCancel ends an upload that its requester cancelled.
func (h *host) handleCancel(xfer uint64) {
	i := h.findUpload(xfer)
	if i < 0 {
		return
	}
	if h.uploads[i].active {
		h.out.Commands = append(h.out.Commands, vnet.Command{At: h.now.Add(time.Duration(h.w.Window)), Op: vnet.StopFlow, Key: xfer, Flow: vnet.Flow{Src: h.id}})
	}
	h.endUpload(&vnet.Event{Xfer: xfer})
}

// endUpload forgets an upload that has ended, and tells the core whether it succeeded.
func (h *host) endUpload(ev *vnet.Event) {
	i := h.findUpload(ev.Xfer)
	if i < 0 {
		return
	}
	u := h.uploads[i]
	h.uploads = slices.Delete(h.uploads, i, i+1)
	if u.queued {
		return
	}
	h.step(swarm.PieceServed{Xfer: ev.Xfer, OK: ev.Flags&vnet.FlagOK != 0})
	if u.line > 0 {
		h.readRequest(u.to, u.line)
	}
}
