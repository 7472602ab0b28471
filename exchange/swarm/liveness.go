package swarm

import (
	"slices"
	"time"
)

// A process that hangs keeps its connections, and so does a link that is cut for some seconds. So a
// node asks a peer for which it waits for a sign of life. A peer that gives none is silent: it is
// no member, for any blob, until something comes from it. Its work then goes to others, as if it
// had left.

// liveness is the peers that owe this node a sign of life.
type liveness struct {
	*env
	questions []question
	countedAt Time // when their waiting was last counted
}

// question is a request for a sign of life that has no answer yet.
type question struct {
	to     *member
	waited time.Duration // counts only the time for which this process ran
	urgent bool          // clients cannot spare a long wait
	silent bool          // the peer has been removed from the members
	blobs  []*blob       // the blobs for which it was a neighbour until then
}

const (
	// checkTime is how long nothing may come from an awaited peer before it is asked for a sign of life.
	// A blob that has been wanted for long waits longer, up to probeTime.
	checkTime = 500 * time.Millisecond
	// silenceTime is how long a sign of life may take, besides round trips and busy processors.
	silenceTime = time.Second
)

// checkAwaited asks the peers for which the blob waits for a sign of life. These are the peers that
// are to send a piece, the seeds that are to read one, the arbiters, and the holders of leases. If
// nothing comes at all, it asks all neighbours, because a failed link or rack may have taken them
// all away. A dependent (cell.go) does that sooner, because it waits for nobody else.
func (b *blob) checkAwaited() {
	if b.now.Sub(b.wantedAt) < checkTime || b.now.Sub(b.checkedAt) < checkTime/5 {
		return
	}
	b.checkedAt = b.now
	for _, r := range b.requests.all {
		if b.now.Sub(r.sentAt) >= checkTime {
			b.checkPeer(r.to)
		}
	}
	still := b.now.Sub(b.progressAt)
	if still >= checkTime || !b.state.knowsPieces() || b.lacks(atOriginOnly) {
		for _, m := range b.discovery.willingSeeds() {
			b.checkPeer(m)
		}
	}
	for m := range b.claims.awaited {
		b.checkPeer(m)
	}
	if b.clientsAreLate() {
		b.liveness.hurry()
	}
	checksSooner := b.liveness.suspects() || !b.cells.isScout()
	if still >= probeTime || still >= checkTime && checksSooner {
		for _, n := range b.neighbours.all {
			b.checkPeer(n.peer)
		}
	}
}

// clientsAreLate reports whether clients have got nothing for a time in which the origin is known to
// send many pieces.
func (b *blob) clientsAreLate() bool {
	if len(b.readers) == 0 || b.cfg.WaitForPeers || b.size < 0 {
		return false
	}
	still := b.stillFor()
	if still <= b.stretched(slack) {
		return false
	}
	return b.origin.speed().near > 0 && b.origin.isSooner(still)
}

// checkPeer asks a peer for a sign of life, unless it was heard a moment ago. m may be nil.
func (b *blob) checkPeer(m *member) {
	quiet := checkTime
	if b.state.incomplete() {
		quiet = min(max(checkTime, b.now.Sub(b.wantedAt)/10), probeTime)
	}
	if m == nil || m == b.me {
		return
	}
	heardLately := m.heardAt != 0 && b.now.Sub(m.heardAt) < quiet+m.RTT
	if heardLately || m.owesSign() {
		return
	}
	if b.liveness.deadline() == never {
		b.liveness.countedAt = b.now
	}
	b.liveness.questions = append(b.liveness.questions, question{to: m})
	b.askForSign(m)
}

// askSilentAgain repeats old questions when a session begins. A peer may have ignored one, and a seed
// says nothing unless it is asked.
func (b *blob) askSilentAgain() {
	for _, q := range b.liveness.questions {
		if q.silent && b.now.Sub(q.to.askedAt) >= b.cfg.ClaimTimeout {
			b.askForSign(q.to)
		}
	}
}

func (b *blob) askForSign(m *member) {
	m.own().askedAt = max(b.now, 1)
	b.send(m.ID, Claim{Digest: b.digest, Scope: ScopeOrigin, State: ClaimWant})
}

// owesSign reports whether the peer has not answered the last request for a sign of life.
func (d *peerStats) owesSign() bool { return d.askedAt > d.heardAt }

func (l *liveness) find(id PeerID) int {
	return slices.IndexFunc(l.questions, func(q question) bool { return q.to.ID == id })
}

// heard notes that something has come from a peer. A silent one is a member again.
func (l *liveness) heard(id PeerID) {
	if i := l.find(id); i >= 0 {
		q := l.questions[i]
		l.questions = slices.Delete(l.questions, i, i+1)
		if q.silent {
			l.readmit(q)
		}
		l.member(id).own().signTime = l.now.Sub(q.to.askedAt)
	}
	if m := l.member(id); m != nil && !m.shared {
		m.heardAt = max(l.now, 1)
	}
}

// readmit makes a silent peer a member again. It is told which pieces we have got meanwhile, or it
// would read them from the origin once more.
func (l *liveness) readmit(q question) {
	ev := q.to.Member
	if q.to.sharesLink {
		ev.Zone = l.cfg.Zone
	}
	l.emit(Silent{Peer: ev.ID, Over: true})
	l.members.update(ev)
	for _, b := range l.order {
		if b.state.incomplete() || b.state.knowsPieces() && slices.Contains(q.blobs, b) {
			b.neighbours.greet(ev.ID, byItself)
		}
	}
}

// suspects reports whether a peer seems to be falling silent.
func (l *liveness) suspects() bool {
	return slices.ContainsFunc(l.questions, func(q question) bool { return !q.silent && q.waited > 2*q.to.RTT+tickInterval })
}

// hurry is called when clients are late. The open questions then get the least time for their answer.
func (l *liveness) hurry() {
	for i := range l.questions {
		l.questions[i].urgent = true
	}
}

// stopWaiting makes the next tick give up a peer that owes a sign of life. It is called when the
// peer's host is silent, which busy processors or a slow link cannot explain.
func (l *liveness) stopWaiting(id PeerID) {
	if i := l.find(id); i >= 0 && !l.cfg.WaitForPeers {
		l.questions[i].waited = l.cfg.ClaimTimeout + silenceTime
	}
}

// forget stops waiting for a peer that the driver has lost.
func (l *liveness) forget(id PeerID) {
	if i := l.find(id); i >= 0 {
		l.questions = slices.Delete(l.questions, i, i+1)
	}
}

// silentPeer returns what was known of a peer before it fell silent; nil if it is not silent.
func (l *liveness) silentPeer(id PeerID) *member {
	if i := l.find(id); i >= 0 && l.questions[i].silent {
		return l.questions[i].to
	}
	return nil
}

// deadline returns when the waiting has to be counted next; never if no member owes an answer.
func (l *liveness) deadline() Time {
	if slices.ContainsFunc(l.questions, func(q question) bool { return !q.silent }) {
		return l.countedAt.Add(tickInterval)
	}
	return never
}

// tick removes the members that have left their question unanswered for too long. A late call adds
// no more than two ticks to the wait, because this host was busy and may not have seen the answer
// yet.
func (l *liveness) tick() {
	passed := min(l.now.Sub(l.countedAt), 2*tickInterval)
	l.countedAt = l.now
	var silent []PeerID
	for i := range l.questions {
		q := &l.questions[i]
		q.waited += passed
		if !q.silent && q.waited > l.patienceWith(*q) {
			q.silent = true
			silent = append(silent, q.to.ID)
			for n := q.to.neighbourhoods; n != nil; n = n.next {
				q.blobs = append(q.blobs, n.b)
			}
		}
	}
	for _, id := range silent {
		l.emit(Silent{Peer: id})
		l.members.remove(id)
	}
}

// patienceWith returns how long a sign of life may take. The wait is shortest if clients are late.
// It is longest with Config.WaitForPeers and on slow links, because a successor reads some pieces
// again. It is also longest while several peers owe an answer and none has ever answered: all hosts
// may be that slow. Otherwise a peer whose last answer was slow gets more time.
func (l *liveness) patienceWith(q question) time.Duration {
	trips := 2 * q.to.RTT
	slowLinks := l.fullPieceTime >= PassTime
	allMayBeSlow := l.answerTime == 0 && len(l.questions) > 1
	switch {
	case q.urgent:
		return silenceTime + trips
	case l.cfg.WaitForPeers || slowLinks || allMayBeSlow:
		return l.cfg.ClaimTimeout
	default:
		usual := l.stretched(silenceTime) + trips + l.busyTime()
		return min(max(usual, 2*q.to.signTime), l.cfg.ClaimTimeout)
	}
}

// senderOf returns the peer whose process an event shows to be alive.
func senderOf(ev Event) (PeerID, bool) {
	switch e := ev.(type) {
	case Received:
		return e.From, true
	case Reconnected:
		return e.ID, true
	case TurnedAway:
		return e.ID, true
	case PieceRequested:
		return e.From, true
	case PieceStarted:
		return e.From, true
	case PieceProgressed:
		return e.From, true
	case PieceArrived:
		return e.From, true
	}
	return "", false
}
