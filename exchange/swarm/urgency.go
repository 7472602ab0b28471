package swarm

import (
	"cmp"
	"slices"
	"time"
)

// A client may need a layer without the lower ones, because it has them or pulls another image. The
// layer must not wait for them then. Only the node of that client can tell, so it sends Urgent to the
// nodes that read the origin.

// requestSpread is how much later than a higher layer a client may request a lower one.
const requestSpread = 250 * time.Millisecond

// urgency is what a session knows about clients that need its layer next.
type urgency struct {
	part
	inOtherImage bool // see InOtherImage
	nextSince    Time // since when a local client waits for it and for no lower layer; 0: none does
	declared     bool // some client of the mesh needs it next, and the readers of the origin were told
}

// noteOtherImage handles InOtherImage.
func (u *urgency) noteOtherImage() { u.inOtherImage = true }

// check looks at the local clients. It declares the layer urgent if one of them needs it next, unless
// peers have all of it.
func (u *urgency) check() {
	b := u.b
	if b.layer.Number <= 1 || !u.hasClientWithoutLowerLayer() {
		u.nextSince = 0
		return
	}
	u.nextSince = cmp.Or(u.nextSince, u.now)
	needsOrigin := len(b.origin.fetches) > 0 || b.lacks(atOriginOnly)
	if u.isNextHere() && b.mayWait() && needsOrigin {
		u.declare()
	}
}

// hasClientWithoutLowerLayer reports whether the layer has more local readers than each lower one.
func (u *urgency) hasClientWithoutLowerLayer() bool {
	readers := u.b.countLocalReaders()
	keepsAllWaiting := func(lower *blob) bool { return lower.isBelow(u.b) && lower.countLocalReaders() >= readers }
	return u.inOtherImage || readers > 0 && !slices.ContainsFunc(u.scheduled, keepsAllWaiting)
}

// isNextHere reports whether a local client needs the layer next.
func (u *urgency) isNextHere() bool {
	return u.nextSince != 0 && u.now.Sub(u.nextSince) >= requestSpread
}

// handleAsk declares the layer urgent for a peer that will send no Urgent, because the layer is the
// lowest of its image or the peer does not know its position. An Insist does not count: it carries
// no position, although its sender may know one.
func (u *urgency) handleAsk(a ask) {
	if a.Layer.Number <= 1 && !a.insists {
		u.declare()
	}
}

func (u *urgency) canDeclare() bool {
	return !u.declared && u.b.layer.Number > 1 && u.b.state.incomplete()
}

// declare notes that some client needs the layer next, and tells the nodes that may read it from the
// origin. They pass it on, because a client's node may not know all of them.
func (u *urgency) declare() {
	if !u.canDeclare() {
		return
	}
	u.declared = true
	for _, m := range u.b.origin.candidates() {
		if m != u.me {
			u.send(m.ID, Urgent{Digest: u.b.digest})
		}
	}
}

// tellNeighbour repeats the declaration for a neighbour that has sent a Hello, if it may read the origin.
func (u *urgency) tellNeighbour(n *neighbour) {
	isUrgent := u.declared && u.b.state.incomplete()
	if isUrgent && n.wants() && slices.Contains(u.b.origin.candidates(), n.peer) {
		u.send(n.peer.ID, Urgent{Digest: u.b.digest})
	}
}

// waitsInVain reports whether the layer is urgent while this node reads a lower one from the origin.
func (u *urgency) waitsInVain() bool {
	isReadFirst := func(lower *blob) bool { return lower.layer.isBelow(u.b.layer) && len(lower.origin.fetches) > 0 }
	return u.declared && slices.ContainsFunc(u.scheduled, isReadFirst)
}
