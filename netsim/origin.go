package netsim

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// fetch is a running request to the registry.
type fetch struct {
	coreID uint64 // id that the core gave it
	key    uint64 // key of its flow
	blob   int32
	conn   *vnet.Conn
}

// origin is a node's requests and connections to the registry.
type origin struct {
	fetches map[uint64]*fetch // requests under way, by key
	probes  map[uint64]probe
	conns   vnet.OriginConns
}

// fetchOrigin requests a run of pieces from the registry.
func (h *host) fetchOrigin(a swarm.FetchOrigin) {
	b := h.blobIndex(a.Digest)
	l := h.w.layers.list[b].layout
	h.counts.OriginRequests++
	f := &fetch{coreID: a.Fetch, key: h.newKey(), blob: b}
	if h.origin.fetches == nil {
		h.origin.fetches = map[uint64]*fetch{}
	}
	h.origin.fetches[f.key] = f
	delay := h.w.Topo.OriginDelay(h.id)
	c, head := h.origin.conns.Take(h.now, 2*delay)
	f.conn = c
	if fail := h.w.originError(h.id, h.now); fail != 0 {
		h.scheduleLocal(head, vnet.Event{Kind: vnet.EventOriginFailed, Xfer: f.key, Load: uint8(fail)})
		return
	}
	noRange := h.w.Topo.Scenario.Origin.NoRange
	if noRange && a.First > 0 {
		h.scheduleLocal(head, vnet.Event{Kind: vnet.EventOriginFailed, Xfer: f.key, Load: uint8(swarm.OriginNoRange)})
		return
	}
	off, size := h.fetchSpan(l, a, noRange)
	h.scheduleLocal(head, vnet.Event{Kind: vnet.EventOriginHead, Xfer: f.key})
	fl := vnet.Flow{Src: vnet.OriginNode, Dst: h.id, PartSize: l.PieceSize, Size: size, Blob: b, Piece: uint32(off / max(l.PieceSize, 1))}
	fl.Block, fl.PassTime = l.PieceSize/blocksPerPiece, swarm.PassTime
	if !a.Passable {
		fl.Flags |= vnet.FlagWhole
	}
	fl.MaxRate = h.w.Topo.MaxOriginRate(h.id)
	if h.w.Topo.Crawls(h.id, a.Fetch) {
		fl.MaxRate = min(fl.MaxRate, spec.CrawlRate)
	}
	if h.w.Topo.Nodes[h.id].Lie == vnet.LieForge {
		fl.Flags |= vnet.FlagForged
	}
	rate := min(h.w.Topo.Nodes[h.id].Down/float64(len(h.origin.fetches)), float64(h.w.Topo.Scenario.Origin.Egress), fl.MaxRate)
	rate = min(rate, h.w.Topo.ZoneLimit(vnet.OriginNode, h.id))
	begin := head - delay + c.SlowStart(h.w.Topo, h.now, size, 2*delay, rate)
	h.out.Commands = append(h.out.Commands, vnet.Command{At: h.now.Add(max(begin, time.Duration(h.w.Window))), Op: vnet.StartFlow, Key: f.key, Flow: fl})
}

// fetchSpan returns which part of a blob a fetch requests, as an offset and a number of bytes.
func (h *host) fetchSpan(l swarm.Layout, a swarm.FetchOrigin, noRange bool) (off, size int64) {
	off, _ = l.Span(a.First)
	end := l.Size
	if a.Count > 0 && !noRange {
		end = min(end, off+int64(a.Count)*l.PieceSize)
	}
	if a.Bytes > 0 && !noRange {
		end = min(end, a.Bytes)
	}
	return off, end - off
}

// handleOrigin hands the core the progress of a fetch.
func (h *host) handleOrigin(ev *vnet.Event) {
	if p, ok := h.origin.probes[ev.Xfer]; ok {
		h.handleProbe(p, ev)
	}
	f := h.origin.fetches[ev.Xfer]
	if f == nil {
		return
	}
	p, l := &h.pulls[f.blob], &h.w.layers.list[f.blob]
	switch ev.Kind {
	case vnet.EventOriginHead:
		h.step(swarm.OriginSized{Digest: l.digest, Fetch: f.coreID, Size: l.layout.Size, Ranges: !h.w.Topo.Scenario.Origin.NoRange})
		return
	case vnet.EventOriginFailed:
		delete(h.origin.fetches, ev.Xfer)
		h.step(swarm.OriginFailed{Digest: l.digest, Fetch: f.coreID, Kind: swarm.OriginErrorKind(ev.Load)})
		return
	}
	if !p.opened {
		p.earlyEvents = append(p.earlyEvents, *ev)
		return
	}
	if ev.Kind == vnet.EventOriginDone {
		delete(h.origin.fetches, ev.Xfer)
		h.origin.conns.Release(f.conn, h.now)
		h.step(swarm.OriginDone{Digest: l.digest, Fetch: f.coreID})
		return
	}
	if ev.Kind == vnet.EventOriginStarted {
		h.passOriginPiece(f, ev)
		return
	}
	i := swarm.PieceIndex(ev.Piece)
	n := h.pieceSize(f.blob, ev.Piece)
	h.counts.BySource[vnet.SourceOrigin] += n
	if p.have.Has(i) {
		h.counts.DuplicateBytes += n
	}
	bad := ev.Flags&vnet.FlagForged != 0
	h.storePiece(f.blob, i, h.id, bad)
	h.extendUploads(f.blob, i)
	h.step(swarm.OriginPiece{Digest: l.digest, Fetch: f.coreID, Piece: i, Hash: hashOf(bad)})
	h.advanceReader(f.blob)
}

// onTheWay is how many bytes of a response are in buffers and on the wire. They are lost when the
// connection is closed.
const onTheWay = 512 << 10

// stopFetch stops the fetch with the core's number id.
func (h *host) stopFetch(id uint64) {
	for key, f := range h.origin.fetches {
		if f.coreID == id {
			delete(h.origin.fetches, key)
			h.out.Commands = append(h.out.Commands, vnet.Command{At: h.now.Add(max(h.w.Topo.OriginDelay(h.id), time.Duration(h.w.Window))), Op: vnet.StopFlow, Key: key, Flow: vnet.Flow{Src: vnet.OriginNode, Size: onTheWay}})
		}
	}
}
