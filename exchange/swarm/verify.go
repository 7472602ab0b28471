package swarm

import "slices"

// trust is what this node knows about the nodes whose signed piece hashes it relied on.
type trust struct {
	part
	repairs    int       // how often all pieces were fetched again because the whole was wrong
	suspects   []suspect // the hashes signed for the pieces, each time that the whole was wrong
	rejected   []PeerID  // nodes that signed such hashes: this session takes nothing that they signed
	retracted  []PeerID  // nodes that have taken their hashes back (repair.go)
	originOnly bool      // take nothing from peers: read all of it from the origin

	takesLeftovers bool // there is no other source, whatever the kind of session (leftovers.go)
}

// suspect is the hash that a node signed for a piece of a blob which, as a whole, did not match
// its digest. If the right hash of the piece turns out to be another, the node is convicted.
type suspect struct {
	piece PieceIndex
	hash  Hash
	by    PeerID
}

// maxRepairs is how often a blob that does not match its digest may be fetched again from other
// peers. After that this node reads it from the origin.
const maxRepairs = 3

// verifyIfComplete starts the verification of the blob if all its pieces are here.
func (b *blob) verifyIfComplete() {
	if b.state == fetching && b.missing == 0 {
		b.becomeVerifying()
	}
}

// handleVerified handles a blob that matches its digest: it is announced, and nodes that signed
// wrong hashes are convicted.
func (b *blob) handleVerified() {
	if b.state != verifying {
		return
	}
	b.trust.convict()
	hadLeftovers := b.hasLeftovers()
	b.repairing = false
	b.becomeHeld()
	b.neighbours.tellVerified(hadLeftovers)
	b.session.end()
	b.discovery.end()
	b.active = b.now
	if len(b.members.all) > 1 {
		b.emit(Announce{Digest: b.digest, State: Holding, Global: b.me.Seed || b.discovery.isZoneArbiter()})
	}
	b.work()
}

// convict blames the nodes whose signed piece hashes differ from the proven ones. Nodes that signed
// the right ones are no longer suspected.
func (tr *trust) convict() {
	for _, s := range tr.suspects {
		if m := tr.member(s.by); m != nil && int(s.piece) < len(tr.b.pieces) && tr.b.pieces[s.piece].hash != s.hash {
			tr.members.noteWrongBlob(m, tr.b.wantedAt)
		}
	}
	tr.suspects = nil
	tr.originOnly = false
}

// handleVerifyFailed handles a blob whose pieces all match their signed hashes but whose digest
// does not match. Either an attester lied or the origin is corrupt. All pieces are dropped and
// fetched again from other nodes. If the same hashes come again, or the others lie too, this node
// reads the whole blob from the origin. If that is wrong too, the origin is corrupt.
//
// After the first lie only hashes signed by members are accepted, although a stranger in another
// zone may have signed honestly. A node that has read everything itself starts again only if the
// wrong bytes may be from a mirror or from an earlier pull.
func (tr *trust) handleVerifyFailed(e VerifyFailed) {
	b := tr.b
	if b.state == verifying {
		b.becomeFetching()
		b.scheduleTicks() // it counts among the sessions that share Config.Outstanding
	} else if b.shares() { // a blob that is not shared is checked while it comes
		return
	}
	b.retract()
	attesters := slices.DeleteFunc(b.signers(), func(id PeerID) bool { return id == tr.cfg.Self })
	registryUntried := e.FromMirror && tr.repairs <= maxRepairs
	mayBeOthers := len(attesters) > 0 || registryUntried || b.hasEarlierPieces()
	if !mayBeOthers || b.origin.ref.Zero() {
		b.dropPieces()
		b.giveUp(GaveUpCorrupt)
		b.forgetSize() // it may be from the same bad response
		tr.suspects = nil
		return
	}
	tr.originOnly = tr.repairs >= maxRepairs || tr.sameAgain()
	tr.repairs++
	for i := range b.pieces {
		if by := b.attesterOf(PieceIndex(i)); by != tr.cfg.Self && by != "" {
			tr.suspects = append(tr.suspects, suspect{piece: PieceIndex(i), hash: b.pieces[i].hash, by: by})
		}
	}
	if !b.repairing { // our pieces may be from before a retraction
		attesters = tr.withoutRetracted(attesters)
	}
	tr.startOverWithout(attesters)
	// New keys are cheap: a liar could come back as a stranger.
	tr.emit(Distrust{Digest: b.digest, Strangers: true})
	b.origin.revive()
	b.work()
}

// reject makes this session take nothing that a node has signed.
func (tr *trust) reject(id PeerID) {
	if !slices.Contains(tr.rejected, id) {
		tr.rejected = append(tr.rejected, id)
		tr.emit(Distrust{Digest: tr.b.digest, Attester: id})
		tr.b.discovery.forgetArbiters()
	}
}

// forgive undoes reject.
func (tr *trust) forgive(id PeerID) {
	i := slices.Index(tr.rejected, id)
	if i < 0 {
		return
	}
	tr.rejected = slices.Delete(tr.rejected, i, i+1)
	tr.emit(Distrust{Digest: tr.b.digest, Attester: id, Ends: true})
	tr.b.discovery.forgetArbiters()
}

// forgiveSeeds takes the signed hashes of rejected seeds again, and reports whether there were any. It
// does so only after the first wrong blob, which may have been the fault of a single response.
func (tr *trust) forgiveSeeds() (forgiven bool) {
	if tr.repairs > 1 {
		return false
	}
	for _, m := range tr.members.allSeeds() {
		if slices.Contains(tr.rejected, m.ID) {
			tr.forgive(m.ID)
			tr.b.neighbours.remove(m.ID) // it is greeted anew, and tells its pieces
			tr.b.neighbours.greet(m.ID, byItself)
			forgiven = true
		}
	}
	return forgiven
}

// useless reports whether this node asks a peer for no piece of the blob.
func (tr *trust) useless(m *member) bool {
	if tr.originOnly {
		return true // no peer is asked
	}
	return tr.rejects(m) || tr.b.discovery.excludes(m) || tr.passesOver(m.in(tr.b))
}

// rejects reports whether this node distrusts a peer, in general or with this blob. m may be nil.
func (tr *trust) rejects(m *member) bool {
	if m == nil {
		return false
	}
	if tr.distrusted(m) || slices.Contains(tr.rejected, m.ID) {
		return true
	}
	return tr.b.repairing && tr.mayHaveWrongPiece(m.in(tr.b))
}

// signers returns the nodes whose signed hashes the pieces of this session rely on.
func (t *pieceTable) signers() []PeerID {
	var ids []PeerID
	for i := range t.pieces {
		if by := t.attesterOf(PieceIndex(i)); by != "" && !slices.Contains(ids, by) {
			ids = append(ids, by)
		}
	}
	return ids
}

// reliesOn reports whether a node has signed the hash of a piece that has come in this session.
func (t *pieceTable) reliesOn(id PeerID) bool { return slices.Contains(t.signers(), id) }

// hasEarlierPieces reports whether some pieces were in the store before this session.
func (t *pieceTable) hasEarlierPieces() bool {
	for i := range PieceIndex(len(t.pieces)) {
		if t.have.Has(i) && t.attesterOf(i) == "" {
			return true
		}
	}
	return false
}

// sameAgain reports whether every suspect piece came again with the same hash.
func (tr *trust) sameAgain() bool {
	for _, s := range tr.suspects {
		if tr.b.pieces[s.piece].hash != s.hash {
			return false
		}
	}
	return len(tr.suspects) > 0
}
