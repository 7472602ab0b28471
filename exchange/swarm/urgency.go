package swarm

import (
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
	notNextAt    Time // when no local client last needed the layer next
	declared     bool // some client of the mesh needs it next, and the readers of the origin were told
}

// noteOtherImage handles InOtherImage.
func (u *urgency) noteOtherImage() { u.inOtherImage = true }

// isNextHere reports whether a local client waits for the layer and for no lower one.
func (u *urgency) isNextHere() bool {
	clients := u.b.countLocalReaders()
	keepsAllWaiting := func(lower *blob) bool { return lower.isBelow(u.b) && lower.countLocalReaders() >= clients }
	return u.inOtherImage || clients > 0 && !slices.ContainsFunc(u.scheduled, keepsAllWaiting)
}

// check declares the layer urgent once a local client has needed it next for requestSpread, unless
// peers have all of it.
func (u *urgency) check() {
	b := u.b
	if !u.canDeclare() || !u.isNextHere() {
		u.notNextAt = u.now
		return
	}
	if u.now.Sub(u.notNextAt) >= requestSpread && b.mayWait() && b.lacks(atOriginOnly) {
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

// tellNeighbour repeats the declaration for a new neighbour, if that may read the origin.
func (u *urgency) tellNeighbour(n *neighbour) {
	isUrgent := u.declared && u.b.state.incomplete()
	if isUrgent && n.wants() && slices.Contains(u.b.origin.candidates(), n.peer) {
		u.send(n.peer.ID, Urgent{Digest: u.b.digest})
	}
}

// waitsInVain reports whether the layer is urgent while this node reads a lower one from the origin.
func (u *urgency) waitsInVain() bool {
	isReadFirst := func(lower *blob) bool { return lower.layer.isBelow(u.b.layer) && len(lower.origin.fetches) > 0 }
	return (u.declared || u.isNextHere()) && slices.ContainsFunc(u.scheduled, isReadFirst)
}
