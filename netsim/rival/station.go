package rival

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// station is the state and the methods that the nodes of all rivals share.
type station struct {
	mesh        *mesh
	id          int32
	now         swarm.Time   // of the current event
	out         *vnet.Outbox // for the current event
	lastKey     uint64       // that newKey returned
	isClient    bool         // the node pulls the image; seeds do not
	started     swarm.Time   // start of the pull; vnet.Never before
	ended       swarm.Time   // end of the pull; 0 before
	firstByte   swarm.Time
	reading     bool // it began to read the image from the registry
	have        swarm.Bitmap
	count       int                  // pieces in have
	uploadConns map[int32]*vnet.Conn // by receiver
	origin      vnet.OriginConns
	counts      vnet.Counts
	reports     int64      // of the progress of pieces
	nextTick    swarm.Time // vnet.Never: no tick is needed
}

func (st *station) base() *station { return st }

// Deadline returns the time at which Tick has to be called next, or false if that is not
// necessary.
func (st *station) Deadline() (swarm.Time, bool) {
	return max(st.nextTick, st.now), st.nextTick != vnet.Never
}

// begin is called first for each event. It sets the time and the outbox that the other methods
// use.
func (st *station) begin(ev *vnet.Event, out *vnet.Outbox) {
	st.now, st.out = max(st.now, ev.At), out
	if ev.Kind == vnet.EventProgress {
		st.reports++
	}
}

// messageSize is the assumed size of a control message.
const messageSize = 60

func (st *station) send(to int32, ev vnet.Event) {
	ev.At, ev.Node, ev.From = st.now.Add(st.mesh.Topo.MessageDelay(st.id, to)), to, st.id
	st.counts.Messages++
	st.counts.MessageBytes += messageSize
	st.out.Events = append(st.out.Events, ev)
}

// message sends a control message, such as a haveMsg, to a node. It arrives as an EventMessage.
func (st *station) message(to int32, msg any) {
	st.send(to, vnet.Event{Kind: vnet.EventMessage, Msg: msg})
}

// Messages that several systems use.
type (
	readMsg struct{}               // to a seed: read the image from the registry
	haveMsg struct{ piece uint32 } // the sender has one more piece
)

func (st *station) update(kind vnet.UpdateKind) {
	st.out.Updates = append(st.out.Updates, vnet.Update{At: st.now, Node: st.id, Kind: kind})
}

// newKey returns a key for a new flow. No other flow of the run has the same.
func (st *station) newKey() uint64 {
	st.lastKey++
	return uint64(st.id)<<36 | st.lastKey
}

// pieceSize returns the bytes of a piece; the last one may be shorter.
func (st *station) pieceSize(i uint32) int64 {
	return min(st.mesh.pieceSize, st.mesh.size-int64(i)*st.mesh.pieceSize)
}

// upload sends a piece to a peer.
func (st *station) upload(to int32, piece uint32) {
	n := st.pieceSize(piece)
	t := st.mesh.Topo
	rtt := t.RTT(st.id, to)
	c := st.uploadConns[to]
	if c == nil {
		if st.uploadConns == nil {
			st.uploadConns = map[int32]*vnet.Conn{}
		}
		c = &vnet.Conn{}
		st.uploadConns[to] = c
	}
	extra := c.SlowStart(t, st.now, n, rtt, min(t.Nodes[st.id].Up, t.Nodes[to].Down))
	st.out.Commands = append(st.out.Commands, vnet.Command{
		At: st.now.Add(time.Duration(st.mesh.Window) + extra), Op: vnet.StartFlow, Key: st.newKey(),
		Flow: vnet.Flow{Src: st.id, Dst: to, PartSize: n, Size: n, Piece: piece, MaxRate: t.MaxFlowRate(rtt)},
	})
}

// readOrigin reads the image from the registry, unless the station has begun to do so or has it.
func (st *station) readOrigin() {
	if st.reading || st.complete() {
		return
	}
	st.reading = true
	st.requestOrigin(0, st.mesh.size, 1)
}

// requestOrigin requests a blob from the registry, and returns the connection that brings it.
// running is the number of the station's requests that share its link, with this one.
func (st *station) requestOrigin(blob int32, size int64, running int) *vnet.Conn {
	st.counts.OriginRequests++
	t := st.mesh.Topo
	delay, limit := t.OriginDelay(st.id), t.MaxOriginRate(st.id)
	c, head := st.origin.Take(st.now, 2*delay)
	rate := min(t.Nodes[st.id].Down/float64(running), float64(t.Scenario.Origin.Egress), limit)
	wait := head - delay + c.SlowStart(t, st.now, size, 2*delay, rate)
	st.out.Commands = append(st.out.Commands, vnet.Command{
		At: st.now.Add(max(wait, time.Duration(st.mesh.Window))), Op: vnet.StartFlow, Key: st.newKey(),
		Flow: vnet.Flow{
			Src: vnet.OriginNode, Dst: st.id, Blob: blob, PartSize: st.mesh.pieceSize, Size: size, MaxRate: limit,
		},
	})
	return c
}

// storePiece stores a piece from a peer or the registry and reports whether it was new.
func (st *station) storePiece(ev *vnet.Event) bool {
	n := st.pieceSize(ev.Piece)
	source := vnet.SourceOrigin
	if ev.Kind == vnet.EventPieceArrived {
		source = vnet.SourceZone
		if st.mesh.Topo.Nodes[ev.From].Zone != st.mesh.Topo.Nodes[st.id].Zone {
			source = vnet.SourceOtherZone
		}
	}
	st.counts.BySource[source] += n
	if st.have.Has(swarm.PieceIndex(ev.Piece)) {
		st.counts.DuplicateBytes += n
		return false
	}
	st.have.Set(swarm.PieceIndex(ev.Piece))
	st.count++
	st.counts.Pieces++
	return true
}

func (st *station) complete() bool { return st.count == st.mesh.pieces }

// finishPull ends the pull of a client that has all pieces. It does nothing on a seed.
func (st *station) finishPull() {
	if st.isClient && st.ended == 0 {
		st.ended = st.now
		if st.firstByte == vnet.Never {
			st.firstByte = st.now
		}
		st.update(updatePullEnded)
	}
}
