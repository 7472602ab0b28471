package netsim

import (
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/netsim/vnet"
)

func (h *host) blobIndex(d digest.Digest) int32 { return h.w.layers.find(d) }

// startCore tells the core at the start which nodes it knows and which blobs are on disk.
func (h *host) startCore() {
	if w := h.waiting(); w > 0 {
		h.step(swarm.HostMeasured{Work: w, Budget: h.zoneLimit()})
	}
	if n := &h.w.Topo.Nodes[h.id]; n.Relay || n.Unreachable {
		h.step(h.w.Topo.Member(h.id, h.id)) // the node's own role is not in the core's configuration
	}
	for _, i := range h.w.byID {
		if h.knows(i) && i != h.id && !h.w.hosts[i].dead {
			h.step(h.w.Topo.Member(h.id, i))
		}
	}
	for b := range h.pulls {
		if p := &h.pulls[b]; p.count > 0 {
			p.opened = p.complete()
			if p.complete() {
				h.step(swarm.Held{Digest: h.w.layers.list[b].digest, Size: h.w.layers.list[b].layout.Size, Have: p.have.Clone()})
				h.update(updateHoldingGlobal, int32(b))
			}
		}
	}
}

func (h *host) knows(i int32) bool { return h.known.Has(i) }

// ensureKnown introduces a node to the core, if the core does not know it yet.
func (h *host) ensureKnown(i int32) {
	if !h.knows(i) {
		h.learnPeer(i)
	}
}

func (h *host) learnPeer(i int32) {
	h.known.Add(i)
	h.step(h.w.Topo.Member(h.id, i))
}

func (h *host) losePeer(i int32) {
	if !h.knows(i) {
		return
	}
	h.known.Remove(i)
	for line := range uint8(swarm.MaxLines + 1) {
		delete(h.conns, connKey{i, line})
	}
	h.step(swarm.MemberLost{ID: h.peer(i)})
}

// send sends a message of the core. If the host does not know the receiver yet, the message
// arrives later by the time that connecting takes.
func (h *host) send(to swarm.PeerID, m swarm.Message) {
	i := h.w.Topo.IndexOf(to)
	if i < 0 || i == h.id {
		return
	}
	if h.w.Topo.Nodes[h.id].Lie == vnet.LieBoast {
		m = boast(m)
	}
	h.counts.Messages++
	h.counts.MessageBytes += h.encoder.size(m)
	var wait time.Duration
	if !h.knows(i) {
		wait = 2 * h.w.Topo.RTT(h.id, i)
	}
	if h.w.hosts[i].dead || h.w.lacksForwarder(h.id, i) {
		h.scheduleLocal(ackTimeout+4*h.w.Topo.RTT(h.id, i), vnet.Event{Kind: vnet.EventPeerLost, From: i})
		return
	}
	h.partners.add(i)
	h.sendEvent(i, wait, vnet.Event{Kind: vnet.EventMessage, Msg: m})
}

// receive hands a message to the core, unless the host has no room for the connection of the sender.
func (h *host) receive(from int32, m swarm.Message) {
	if !h.hasRoomFor(from) {
		h.sendEvent(from, 0, vnet.Event{Kind: vnet.EventTurnedAway})
		return
	}
	h.partners.add(from)
	h.ensureKnown(from)
	h.introduceBlobOf(m)
	h.step(swarm.Received{From: h.peer(from), Msg: m})
}

// ackTimeout is how long the daemon waits for a host to acknowledge a message, besides some round
// trips. Then it closes the connection.
const ackTimeout = time.Second

// encoder measures the size of messages. Most messages announce the same pieces to one neighbour
// after the other, so the encoder remembers the last message.
type encoder struct {
	last  swarm.Message
	frame []byte // last, as encoded
}

// size returns the number of bytes that a message has on the wire. It is 0 for a list of
// members whose zones have names that only a scenario can have, such as "HQ".
func (e *encoder) size(m swarm.Message) int64 {
	if !sameAnnouncement[swarm.Have](m, e.last) && !sameAnnouncement[swarm.Arriving](m, e.last) {
		e.last = m
		e.frame, _ = wire.AppendMessage(e.frame[:0], m)
	}
	return int64(len(e.frame))
}

// sameAnnouncement reports whether two messages are both of type T, and equal.
func sameAnnouncement[T swarm.Have | swarm.Arriving](a, b swarm.Message) bool {
	first, ok := a.(T)
	second, alsoOK := b.(T)
	x, y := swarm.Have(first), swarm.Have(second)
	return ok && alsoOK && x.Digest == y.Digest && x.Load == y.Load && slices.Equal(x.Pieces, y.Pieces)
}

// sendEvent sends an event to another node, like a message that leaves after the time wait. If the
// network between the two nodes is cut, the event arrives after the end of the cut. It is lost if
// the cut lasts so long that their connection breaks.
func (h *host) sendEvent(to int32, wait time.Duration, ev vnet.Event) {
	at := h.now.Add(wait + h.w.Topo.MessageDelay(h.id, to))
	if until := h.w.cutBetween(h.id, to); until > h.now {
		if until.Sub(h.now) > time.Duration(h.w.Topo.Scenario.Delays.Detect) {
			return // the connection is lost before the cut heals
		}
		at = until.Add(at.Sub(h.now) + retransmission)
	}
	if loss := float64(h.w.Topo.Scenario.Network.Loss); loss > 0 {
		at = h.arrivalWithLoss(to, at, loss)
	}
	ev.At, ev.Node, ev.From = at, to, h.id
	h.emit(ev)
}

// retransmission is the shortest time after which TCP sends a lost segment again if no other
// follows.
const retransmission = 200 * time.Millisecond

// arrivalWithLoss returns when a message arrives on a lossy path. A lost message is sent again,
// and later messages wait for it.
func (h *host) arrivalWithLoss(to int32, at swarm.Time, loss float64) swarm.Time {
	for h.rng.Float64() < loss {
		at = at.Add(max(retransmission, 2*h.w.Topo.RTT(h.id, to)))
	}
	if h.lastArrival == nil {
		h.lastArrival = map[int32]swarm.Time{}
	}
	at = max(at, h.lastArrival[to])
	h.lastArrival[to] = at
	return at
}

// boast changes a Hello to claim all pieces, as liars of the kind "boast" do. Other messages stay
// as they are.
func boast(m swarm.Message) swarm.Message {
	if hello, ok := m.(swarm.Hello); ok && hello.Size >= 0 {
		hello.Have = swarm.FullBitmap(swarm.LayoutOf(hello.Size).Pieces())
		return hello
	}
	return m
}

// handleProviders tells the core which nodes may have a blob, as discovery found. Before that, it
// introduces those nodes that the core does not know yet.
func (h *host) handleProviders(ev *vnet.Event) {
	found := swarm.ProvidersFound{Digest: h.w.layers.list[ev.Blob].digest, Done: ev.Flags&vnet.FlagOK != 0}
	list, _ := ev.Msg.([]int32)
	for _, i := range list {
		if i != h.id {
			h.ensureKnown(i)
			found.Peers = append(found.Peers, h.w.Topo.Refs[i])
		}
	}
	h.step(found)
}
