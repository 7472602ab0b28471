package swarm

import "slices"

// passing is the missing pieces of a blob that this node passes on while they arrive from a peer or
// from the origin. Neighbours hear of such a piece (Arriving) as soon as its first block is here,
// and may request it like any other. A hop then costs the time of a block, not that of a piece.
//
// Nodes must not wait for each other in a circle. So a node that has nothing of a piece may get it
// from a neighbour at which it is still arriving. But a node that already passes the piece on gets
// the rest only from neighbours that have all of it (mayFollow). If there is none, it tells those
// who wait for it (retract).
type passing struct {
	part
	begun []PieceIndex
	news  []PieceIndex // those of them that the neighbours have not heard of
	read  []PieceIndex // those of them that the origin is sending
	lost  bool         // the sender of one of them was lost
}

// begin passes a piece on, now that its first block is here.
func (ps *passing) begin(p PieceIndex) {
	b := ps.b
	if !b.shares() || b.have.Has(p) || slices.Contains(ps.begun, p) {
		return
	}
	ps.begun = append(ps.begun, p)
	ps.news = append(ps.news, p)
	for _, n := range b.neighbours.all {
		if slices.Contains(n.arriving, p) {
			b.neighbours.forgetPiece(n, p)
		}
	}
	b.neighbours.announceSoon()
}

// beginRead is begin for a piece that the origin is sending.
func (ps *passing) beginRead(p PieceIndex) {
	if slices.Contains(ps.begun, p) && !slices.Contains(ps.read, p) {
		return // a peer is sending it too
	}
	ps.begin(p)
	if slices.Contains(ps.begun, p) && !slices.Contains(ps.read, p) {
		ps.read = append(ps.read, p)
	}
}

// end is called when a piece has arrived.
func (ps *passing) end(p PieceIndex) {
	is := func(q PieceIndex) bool { return p == q }
	ps.begun = slices.DeleteFunc(ps.begun, is)
	ps.news = slices.DeleteFunc(ps.news, is)
	ps.read = slices.DeleteFunc(ps.read, is)
}

// maxFollowers is how many neighbours are told that a piece is arriving, and so may become its
// followers. Most further neighbours would only be refused. In a crowd on slow links all neighbours
// are told, so that no uplink idles.
const maxFollowers = 10

// peerLost notes that a piece does not come any more from one of the peers that were asked for it.
func (ps *passing) peerLost(p PieceIndex) { ps.lost = ps.lost || slices.Contains(ps.begun, p) }

// originLost notes that a piece does not come any more from the origin.
func (ps *passing) originLost(p PieceIndex) {
	if i := slices.Index(ps.read, p); i >= 0 {
		ps.read = slices.Delete(ps.read, i, i+1)
		ps.lost = true
	}
}

// continues reports whether the rest of a begun piece is on its way.
func (ps *passing) continues(p PieceIndex) bool {
	return slices.Contains(ps.read, p) || ps.b.requests.has(p, nil)
}

// retract is called when the senders of some pieces were lost and this node has had time to ask
// others. If nobody sends the rest of a piece, this node takes back what it has announced as
// arriving, and announces the other pieces again.
func (ps *passing) retract() {
	if !ps.lost {
		return
	}
	ps.lost = false
	n := len(ps.begun)
	for _, p := range slices.Clone(ps.begun) {
		if !ps.continues(p) {
			ps.end(p)
		}
	}
	if len(ps.begun) == n {
		return
	}
	for _, n := range ps.b.neighbours.all {
		if n.asks {
			ps.send(n.peer.ID, Arriving{Digest: ps.b.digest, Load: ps.uploads.load()})
		}
	}
	ps.news = slices.Clone(ps.begun)
	if len(ps.news) > 0 {
		ps.b.neighbours.announceSoon()
	}
}

// handleRetracted is called when a neighbour takes back what it has announced as arriving. The
// requests for such pieces end, also for those that this node passes on itself.
func (ps *passing) handleRetracted(n *neighbour) {
	b := ps.b
	for _, p := range slices.Clone(n.arriving) {
		b.neighbours.forgetPiece(n, p)
	}
	b.requests.cancelIf(func(r request) bool { return r.to == n.peer && r.follows && !n.have.Has(r.piece) })
	b.work() // others may send these pieces
}

// announce tells neighbours which pieces have begun to arrive here.
func (ps *passing) announce() {
	if len(ps.news) == 0 {
		return
	}
	list := ps.news
	ps.news = nil
	if ps.b.neighbours.passesWhole() {
		return
	}
	var msg Message = Arriving{Digest: ps.b.digest, Load: ps.uploads.load(), Pieces: runsOf(list)}
	all := ps.b.neighbours.all
	told := 0
	for _, i := range ps.rng.Perm(len(all)) {
		n := all[i]
		if told == maxFollowers && !ps.b.requests.crowd {
			return
		}
		if n.asks && slices.ContainsFunc(list, func(p PieceIndex) bool { return !n.have.Has(p) }) {
			ps.send(n.peer.ID, msg)
			told++
		}
	}
}

// tell tells a neighbour that has just greeted us which pieces are arriving here. Hello does not.
func (ps *passing) tell(n *neighbour) {
	if n.asks && len(ps.begun) > 0 {
		ps.send(n.peer.ID, Arriving{Digest: ps.b.digest, Load: ps.uploads.load(), Pieces: runsOf(ps.begun)})
	}
}

// maxArriving is how many pieces a neighbour may pass on at a time before we ignore the others.
const maxArriving = 64

// mayFollow reports whether we may get a piece from a neighbour at which it is still arriving.
func (ps *passing) mayFollow(n *neighbour, p PieceIndex) bool {
	return len(n.arriving) < maxArriving && !slices.Contains(ps.begun, p)
}

// serves reports whether peers may get a piece from us: we have it, or it is arriving.
func (b *blob) serves(p PieceIndex) bool {
	return b.shared().Has(p) || slices.Contains(b.passing.begun, p) && b.passing.continues(p)
}

// hasWhole reports whether a neighbour has all of a piece.
func (n *neighbour) hasWhole(p PieceIndex) bool {
	return n.have.Has(p) && !slices.Contains(n.arriving, p)
}

// noteWhole removes a piece from those that are still arriving at a neighbour.
func (n *neighbour) noteWhole(p PieceIndex) {
	if i := slices.Index(n.arriving, p); i >= 0 {
		n.arriving = slices.Delete(n.arriving, i, i+1)
	}
}
