package swarm

import "slices"

// One wrong piece spreads through a swarm before any node can check the digest, and nobody can tell
// which piece it is. So the swarm fetches the blob again, and keeps the new pieces apart from the old:
//
//   - A node that drops its pieces is repairing the blob, and says so in each Hello. It takes pieces only
//     from neighbours that are repairing too, or that have verified the blob.
//   - A node whose digest check fails retracts the hashes that it has signed. Neighbours that rely on these
//     hashes drop their pieces at once.
//   - A node that has no pieces yet joins the repair.
//
// A node that retracts its hashes has shown that it checks what it signs, and is trusted once more. All
// other signers of the dropped pieces are rejected. A signer that drops its pieces only because a neighbour
// has retracted does not retract. It rejects itself too, so that it agrees with the others on who reads
// the origin.

// startOverWithout drops all pieces, because one of them is wrong, and fetches them again without the
// suspected signers. A node that cannot read the origin rejects nobody, because it has no other source.
func (tr *trust) startOverWithout(suspected []PeerID) {
	b := tr.b
	b.dropPieces()
	if !b.origin.ref.Zero() {
		for _, id := range suspected {
			tr.reject(id)
		}
	}
	b.updateTarget()
	for _, n := range b.neighbours.all {
		b.neighbours.forgetHave(n) // they may be dropping theirs too
	}
	b.neighbours.greetAgain("")
	b.progressed()
	b.claims.renewNow()
	b.origin.delay(handoverTime) // until all retractions have come, nodes disagree about the arbiters
}

// dropPieces drops all pieces, gives back their leases, and begins the repair.
func (b *blob) dropPieces() {
	b.stopAll()
	b.emit(Discard{Digest: b.digest})
	b.claims.releaseDone()
	b.clearPieces()
	b.repairing = true
}

// retract tells the neighbours that the blob has failed its digest check here, if they may have pieces
// that this node has signed.
func (b *blob) retract() {
	if b.shares() && (b.reliesOn(b.cfg.Self) || b.hasEarlierPieces()) {
		for _, n := range b.neighbours.all {
			b.send(n.peer.ID, Retract{Digest: b.digest})
		}
	}
}

// joinRepair is called when a neighbour is repairing the blob. This node does the same, unless it has
// pieces or is about to get some from peers.
func (b *blob) joinRepair() {
	if b.repairing || !b.state.incomplete() {
		return
	}
	if b.have.Count() > 0 || len(b.requests.all) > 0 {
		return
	}
	b.repairing = true
	b.neighbours.forgetPassedOver()
	b.neighbours.greetAgain("")
}

// endOldRepair ends a repair that an earlier session began. It is called before a session for the
// whole blob. Some seconds after the earlier session, the wrong piece remains only among leftovers,
// which the new session passes over anyway.
func (b *blob) endOldRepair() {
	b.repairing = b.repairing && b.now.Sub(b.progressAt) < probeTime
}

// handleRetract drops our pieces if the peer has signed any of them. The first retraction clears the peer
// of suspicion. The second rejects it, so that no peer can make this node start over for ever.
func (tr *trust) handleRetract(from PeerID) {
	b := tr.b
	if !b.state.wanted() {
		return
	}
	if slices.Contains(tr.retracted, from) {
		tr.reject(from)
	} else {
		tr.retracted = append(tr.retracted, from)
		tr.forgive(from)
	}
	m := tr.member(from)
	b.neighbours.noteRetraction(m.in(b))
	// The driver may have stored a wrong piece without telling us yet. With no other piece, dropping it costs nothing.
	firstIsComing := b.have.Count() == 0 && len(b.requests.all) > 0
	firstMayBeWrong := firstIsComing && !b.repairing
	if b.state.fetches() && (b.reliesOn(from) || firstMayBeWrong) {
		tr.startOverWithout(tr.withoutRetracted(b.signers()))
	}
	b.requests.cancelPeer(m)
	b.joinRepair()
	b.work()
}

// withoutRetracted removes the nodes from a list that have retracted their hashes.
func (tr *trust) withoutRetracted(ids []PeerID) []PeerID {
	return slices.DeleteFunc(ids, func(id PeerID) bool { return slices.Contains(tr.retracted, id) })
}

// noteRetraction notes that a neighbour has no pieces any more. n may be nil.
func (ns *neighbourhood) noteRetraction(n *neighbour) {
	if n != nil {
		n.stock = noPieces
		ns.forgetHave(n)
	}
}

// mayHaveWrongPiece reports whether a neighbour may still have the piece because of which this node is
// repairing the blob. n may be nil.
func (tr *trust) mayHaveWrongPiece(n *neighbour) bool {
	if n == nil || !tr.b.repairing || tr.takesLeftovers {
		return false
	}
	return n.stock == unverifiedPieces && !n.repairing
}

// handleDisproved starts a session for ranges over, because another copy disagrees with its pieces.
func (b *blob) handleDisproved() {
	if b.state.fetches() && b.kind.onlyRanges() {
		b.trust.startOverWithout(nil)
		b.work()
	}
}
