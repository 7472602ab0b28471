package vnet

import "time"

// This file lets a node send a piece on while the piece still arrives there (FlagArriving). Such a
// flow never runs ahead of what its sender has: it moves the blocks that are there, then waits, and
// goes on as soon as the next block has arrived. The sender itself tells with ExtendFlow when it
// has the whole piece.

// nextStretch returns how many bytes a flow moves before something else has to happen. A stretch
// ends at the end of the part, of what the sender has, or of a block that the receiver passes on.
// It is 0 while the receiver has more of the piece than the sender, from an earlier flow.
func (fl *Flow) nextStretch() int64 {
	end := min(fl.part.off+fl.PartSize, fl.Size)
	if fl.Flags&FlagArriving != 0 {
		end = min(end, fl.ready)
	}
	if fl.Block > 0 && !fl.part.whole && (fl.followed || fl.sent == fl.part.off+fl.from) {
		end = min(end, fl.sent+fl.Block)
	}
	return max(end-fl.sent, 0)
}

// beginStretch begins the next stretch of a flow. While it waits for its sender, it takes no
// capacity from others.
func (net *Network) beginStretch(i int32) {
	fl, p := &net.flows[i], &net.progress[i]
	fl.stretch, fl.began = fl.nextStretch(), net.now
	p.left, p.last, p.drawn = float64(fl.stretch), net.now, 0
	if waits := fl.stretch == 0 && fl.Size > 0; waits != fl.waits {
		fl.waits = waits
		limit := fl.MaxRate
		if waits {
			limit = 0
		}
		net.solver.setFlowCap(i, limit)
	}
	if fl.waits {
		net.commands.Put(Command{At: net.now.Add(blockWait), Op: checkFlow, Key: fl.Key, Flow: Flow{Src: fl.Src, Size: fl.sent}})
	}
	net.scheduleEnd(i)
}

// blockWait is how long a flow waits for the next block of an arriving piece, as in package
// exchange.
const blockWait = 2 * time.Second

// endIfStalled ends a flow that has waited since it sent the first n bytes.
func (net *Network) endIfStalled(i int32, n int64) {
	fl := net.flows[i]
	if !fl.waits || fl.sent != n {
		return
	}
	net.stopFlow(i, 0)
	net.emit(Event{At: net.now, Node: fl.Src, From: fl.Dst, Kind: EventUploadEnded, Xfer: fl.Key})
	net.emit(Event{At: net.now.Add(net.topo.OneWay(fl.Src, fl.Dst)), Node: fl.Dst, From: fl.Src, Kind: EventTransferReset, Xfer: fl.Key})
}

// extend tells a flow that its sender has all of the piece up to the given byte.
func (net *Network) extend(i int32, ready int64) {
	fl := &net.flows[i]
	fl.ready = max(fl.ready, ready)
	if fl.waits {
		net.beginStretch(i)
	}
}

// pieceAt names a piece that a node receives.
type pieceAt struct {
	node, blob int32
	piece      uint32
}

func (fl *Flow) pieceAt() pieceAt { return pieceAt{fl.Dst, fl.Blob, fl.Piece} }

// keepBlocks notes that a flow was stopped after it had brought the first n bytes of its piece. The
// receiver keeps the proven blocks, and keepBlocks returns their bytes.
func (net *Network) keepBlocks(fl *Flow, n int64) int64 {
	if fl.Block == 0 || fl.duplicate || fl.Flags&(FlagCorrupt|FlagForged) != 0 {
		return 0
	}
	n = n / fl.Block * fl.Block
	had := max(net.kept[fl.pieceAt()], fl.from)
	if n <= had {
		return 0
	}
	net.kept[fl.pieceAt()] = n
	return n - had
}

// resume lets a new flow go on where an earlier one was stopped.
func (net *Network) resume(fl *Flow) {
	if n := net.kept[fl.pieceAt()]; fl.Block > 0 && fl.Src != OriginNode && fl.Flags&(FlagCorrupt|FlagForged) == 0 {
		fl.sent, fl.from = n, n
	}
}

// markDuplicates is called when a flow has brought a whole piece. Other flows of that piece to the
// same node are of no use any more.
func (net *Network) markDuplicates(fl *Flow) {
	delete(net.kept, fl.pieceAt())
	for _, c := range net.solver.links[net.Downlink(fl.Dst)].flows {
		if o := &net.flows[c.flow]; o != fl && o.Src != OriginNode && o.pieceAt() == fl.pieceAt() {
			o.duplicate = true
		}
	}
}

// passOn is called when a block of a piece has arrived. After the first block, it tells the
// receiver that it can send the piece on. After a later block, it extends the flows that already
// do so.
func (net *Network) passOn(fl *Flow) {
	delay, there := net.blockDelay(fl), fl.sent-fl.part.off
	switch {
	case there != fl.from+fl.stretch:
	case fl.Src == OriginNode:
		net.emit(Event{At: net.now.Add(delay), Node: fl.Dst, Kind: EventOriginStarted, Blob: fl.Blob, Piece: fl.Piece, Xfer: fl.Key, Flags: fl.Flags})
	default:
		net.emit(Event{
			At: net.now.Add(delay), Node: fl.Dst, From: fl.Src, Kind: EventPieceStarted, Xfer: fl.Key,
			Attester: fl.Attester, Flags: fl.Flags&FlagForged | FlagPassable,
		})
	}
	if fl.followed {
		net.eachFollower(fl, func(f *Flow) { net.extendLater(f, there, delay) })
	}
}

// blockDelay returns the time from the end of a block at the sender until the receiver has checked
// it.
func (net *Network) blockDelay(fl *Flow) time.Duration {
	way := net.topo.OriginDelay(fl.Dst)
	if fl.Src != OriginNode {
		way = net.topo.OneWay(fl.Src, fl.Dst)
	}
	return way + net.topo.storeTime(fl.Block)
}

func (net *Network) extendLater(f *Flow, ready int64, delay time.Duration) {
	net.commands.Put(Command{At: net.now.Add(delay), Op: ExtendFlow, Key: f.Key, Flow: Flow{Src: f.Src, Size: ready}})
}

// eachFollower calls f for each flow that passes the piece on: from the receiver of fl to another
// node.
func (net *Network) eachFollower(fl *Flow, f func(*Flow)) {
	for _, c := range net.solver.links[net.Uplink(fl.Dst)].flows {
		if o := &net.flows[c.flow]; o.Flags&FlagArriving != 0 && o.Piece == fl.Piece && o.Blob == fl.Blob {
			f(o)
		}
	}
}

// follow connects a new flow with the flow that brings the same piece to its sender. It also
// connects the new flow with its followers: flows from its receiver that wait for the piece because
// an earlier flow to that receiver has failed.
func (net *Network) follow(i int32) {
	fl := &net.flows[i]
	net.eachFollower(fl, func(*Flow) { fl.followed = true })
	if fl.Flags&FlagArriving == 0 {
		return
	}
	for _, c := range net.solver.links[net.Downlink(fl.Src)].flows {
		if up := &net.flows[c.flow]; up.Block > 0 && up.Piece == fl.Piece && up.Blob == fl.Blob {
			net.splitStretch(c.flow)
			// What has left the sender a moment ago has not arrived yet.
			at := up.sent - up.part.off + net.movedBytes(c.flow)
			delay := net.blockDelay(up)
			there := at - int64(net.progress[c.flow].rate*delay.Seconds())
			fl.ready = max(fl.ready, there/up.Block*up.Block)
			if whole := at / up.Block * up.Block; whole > fl.ready {
				net.extendLater(fl, whole, delay)
			}
		}
	}
}

// splitStretch makes a flow stop at the end of each block from now on, because its receiver sends
// the piece on.
func (net *Network) splitStretch(i int32) {
	fl, p := &net.flows[i], &net.progress[i]
	if fl.followed {
		return
	}
	fl.followed = true
	moved := net.movedBytes(i)
	block := (moved/fl.Block + 1) * fl.Block // sent is a whole number of blocks
	if block >= fl.stretch {
		return
	}
	net.settle(i)
	p.left -= float64(fl.stretch - block)
	fl.stretch = block
	net.scheduleEnd(i)
}
