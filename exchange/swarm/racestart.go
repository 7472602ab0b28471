package swarm

import (
	"cmp"
	"math"
	"time"
)

// The hosts of a zone take turns to race, and pay for lost races from one budget. They record the
// spent bytes with each blob, so that hosts that pull later learn of them. After a lost race the
// zone waits as long again as the pull has lasted. Once a race is won, the other slow hosts run
// their own races, in waves that double in size. A lost race ends the waves.

const (
	// A pull is slow if it has lasted for racePatience and needs over nearlyDone more. The estimate
	// has to hold for settleTime, because each layer starts slowly.
	racePatience, nearlyDone, settleTime = 2 * time.Second, 4 * time.Second, time.Second
	// overloadedPatience is how long the rest of a pull may take on an overloaded host.
	overloadedPatience = 30 * time.Second
	// budgetShare is the share of a pull that lost races may cost a zone.
	budgetShare = 0.01
	// threeSteps is what the first three steps of a race read.
	threeSteps = 7 * MinPieceSize
	// turnTime is the time between two hosts that would begin a race together.
	turnTime = 50 * time.Millisecond
	// MaxHoldTime is the longest wait after a lost race. It is also the longest time for which the
	// reports of one neighbour keep a zone from racing.
	MaxHoldTime = 2 * time.Minute
)

// RaceBudget returns how many bytes lost races may cost a zone in a pull of size bytes. waited is
// how long the pull has lasted if the origin may still be faster than the peers, else 0.
func RaceBudget(size int64, waited time.Duration) int64 {
	return max(MinPieceSize, int64(budgetShare*float64(size)), int64(threeSteps*waited.Seconds()/racePatience.Seconds()))
}

// raceStart is what decides when this node begins its next race.
type raceStart struct {
	slowSince Time   // 0: the pull is not slow
	notBefore Time   // this node waits until then for reasons of its own
	heldUntil Time   // and until then because a neighbour races, or has lost
	heldBy    PeerID // that neighbour
	endedAt   Time   // when our last race ended; 0: there was none
	toldAt    Time   // when we last told the zone that a race is running
	open      bool   // a race was won in our zone, and none was lost since

	lostAt     Time  // when a race was last lost in our zone
	beforeLoss int64 // bytes that peers had sent to this node by then
}

// noteClient notes that a client waits for the image.
func (r *race) noteClient() {
	if r.now.Sub(r.seenAt) > raceRound {
		r.measureAnew()
	}
	r.seenAt = r.now
}

// measureAnew gives the peers settleTime before a race, because their rate so far says little.
func (r *race) measureAnew() { r.start.slowSince = 0 }

// delayRaces is called when a seed or a peer that has held up pulls is gone, or when a peer is back. The
// zone does not catch up for the time lost so far either.
func (e *env) delayRaces() {
	for _, r := range e.races {
		r.measureAnew()
	}
	for _, s := range e.origins.all {
		s.pace.excuse()
	}
}

// mayBegin reports whether this node is to begin a race now. A client waits for b.
func (r *race) mayBegin(b *blob) bool {
	st := &r.start
	if !r.isSlow() {
		r.measureAnew()
		return false
	}
	if st.slowSince == 0 { // a fast start must not hide that the peers are slow now
		st.slowSince = max(r.now, 1)
		r.peers = speed{since: r.now, updated: r.now}
	}
	due := max(r.since.Add(r.stretched(racePatience)), st.slowSince.Add(r.stretched(settleTime)), st.notBefore)
	if r.now < due {
		return false
	}
	if r.mustRecheckOrigin(b) {
		return true
	}
	due = max(due, st.heldUntil)
	if r.now < due || r.now < due.Add(r.turn(b)) {
		return false
	}
	if !r.affords(MinPieceSize) {
		st.notBefore = r.now.Add(racePatience)
		return false
	}
	// A silent peer's work goes to a successor, and distant peers need a while to get up to speed.
	if r.liveness.suspects() || r.origin().inflow.at(r.now) > raceGain*r.peerRate() {
		st.notBefore = r.now
		return false
	}
	return true
}

// isSlow reports whether peers keep a client waiting, or will need long for the rest of the pull.
// Their rate says nothing while we read the origin too, or if our own limit holds them back.
func (r *race) isSlow() bool {
	if r.limited(maxSpeed) <= raceGain*r.peerRate() {
		return false
	}
	var missing int64
	var stuck bool
	reads := r.countFetches() > 0
	for b := range r.blobs {
		if p := b.awaited.piece; b.awaited.isStuck() && (!reads || !b.needsOrigin(p)) {
			stuck = true
		}
		missing += b.wantedBytes()
	}
	if r.blamesProcessors(missing) {
		return false
	}
	rate := min(r.peerRate(), r.origin().inflow.at(r.now)+1)
	return stuck || !reads && timeFor(missing, rate) > r.stretched(nearlyDone)
}

// blamesProcessors reports whether an overloaded host leaves the missing bytes to its peers. A step
// would look fast there, since it skips the queues in which the pieces from peers wait. But the host
// may be busy with other blobs while its peers are slow, so it risks at most overloadedPatience.
func (r *race) blamesProcessors(missing int64) bool {
	crawls := r.peerRate() < crawlRate
	return r.isOverloaded() && !crawls && timeFor(missing, r.usualRate()) <= overloadedPatience
}

// mustRecheckOrigin reports whether this node tests the origin whatever a neighbour has reported,
// because the report may be false. One host of the zone does so after MaxHoldTime.
func (r *race) mustRecheckOrigin(b *blob) bool {
	st := &r.start
	waited := r.now.Sub(max(r.since, st.endedAt))
	if waited < MaxHoldTime {
		return false
	}
	worthTrying := st.endedAt == 0 || r.originMayWin()
	return worthTrying && b.rankInZone(st.heldBy) == 0
}

// turn returns how long this node leaves the race to the hosts that rank before it. In a large mesh
// most of those are not our neighbours, and news of their race needs some hops.
func (r *race) turn(b *blob) time.Duration {
	if r.start.open {
		return time.Duration(r.wave() * float64(r.waveTime()))
	}
	rank := float64(b.rankInZone(""))
	if len(r.members.all) > r.cfg.AskAll {
		rank += r.wave()
	}
	return time.Duration(rank * float64(turnTime+2*r.nearAnswerTime))
}

// wave returns in which wave this host races, if each wave has twice as many hosts as the one before.
func (r *race) wave() float64 { return math.Log2(float64(1 + countIf(r.members.all, r.ranksBefore))) }

// waveTime returns the time between two waves. It is that of a first step that shares the link with
// the peers, so that a loss is known before many more hosts have begun.
func (r *race) waveTime() time.Duration {
	return min(max(timeFor(2*MinPieceSize, r.origin().near+1), turnTime), nearlyDone)
}

// ranksBefore reports whether a member is a host of our zone that races before this node.
func (e *env) ranksBefore(m *member) bool { return m.sharesLink && !m.Seed && m.key > e.me.key }

// rankInZone counts the hosts of our zone, except one, that lack the blob and rank before this node.
func (b *blob) rankInZone(except PeerID) int {
	return countIf(b.neighbours.all, func(n *neighbour) bool { return b.ranksBefore(n.peer) && n.peer.ID != except && n.lacksPieces() })
}

// originMayWin reports whether our last step would be ahead of the peers as they are now. Before
// the first step, it assumes half the rate at which our zone has read, because two readers may have
// to share that rate. The origin also gets another chance if the peers have slowed down.
func (r *race) originMayWin() bool {
	return r.beats(cmp.Or(r.shown, r.origin().near/2), r.usualRate()) || r.peersHaveSlowed()
}

func (r *race) noteLoss() {
	r.start.lostAt = r.now
	r.start.beforeLoss = r.fromPeers
}

// peersHaveSlowed reports whether the peers were clearly faster before the last lost race than they
// have been since. That race then says little, because fast peers end a race before TCP is up to
// speed. Mean rates are compared, since pieces come in bursts behind a slow link.
func (r *race) peersHaveSlowed() bool {
	st := &r.start
	before := meanRate(st.beforeLoss, st.lostAt.Sub(r.since))
	after := meanRate(r.fromPeers-st.beforeLoss, r.now.Sub(st.lostAt))
	return r.beats(before, max(after, r.usualRate()))
}

// affords reports whether the zone's budget for the pull covers n more bytes.
func (r *race) affords(n int64) bool {
	if r.start.open {
		return r.start.endedAt == 0 || r.originMayWin()
	}
	var size, spent int64
	for _, b := range r.order {
		if b.origin.ref == r.image && (b.state.fetches() || b.wantedAt >= r.since.Add(-pullGap)) {
			size += max(b.size, 0)
			spent += b.spent
		}
	}
	var waited time.Duration
	if r.originMayWin() {
		waited = time.Duration(float64(r.now.Sub(r.since)) / r.slowdown())
	}
	return spent+n <= RaceBudget(size, waited)
}

// nextTry returns when the next race may begin, if one ends now.
func (r *race) nextTry() Time { return r.now.Add(min(r.now.Sub(r.since), MaxHoldTime)) }

func (r *race) backOff() {
	r.start.endedAt = r.now
	r.start.notBefore = r.nextTry()
}

// tellRunning keeps the other hosts of the zone from beginning a race while ours is running.
func (r *race) tellRunning() {
	if !r.start.open && r.now.Sub(r.start.toldAt) >= noticeInterval {
		r.start.toldAt = r.now
		r.tell(RaceRuns)
	}
}

func (r *race) tellLost(payer *blob) {
	r.start.open = false
	payer.spend(r.read)
	r.tell(RaceLost)
}

// spend takes bytes from the zone's budget for races.
func (b *blob) spend(bytes int64) {
	b.spent += bytes
	b.tellRace(RaceSpent)
}

func (r *race) tellWon() {
	r.start.open = true
	for b := range r.blobs {
		b.spent = 0
	}
	r.tell(RaceWon)
}

func (r *race) tell(news RaceNews) {
	for b := range r.blobs {
		b.tellRace(news)
	}
}

// tellRace sends news to the neighbours of our zone, with what lost races for the blob have cost.
func (b *blob) tellRace(news RaceNews) {
	b.raced = true
	b.tellZone(Race{Digest: b.digest, News: news, Spent: b.spent})
}

func (b *blob) tellZone(msg Race) {
	for _, n := range b.neighbours.all {
		if n.peer.sharesLink {
			b.send(n.peer.ID, msg)
		}
	}
}

// handleRace notes what a host of our zone says of a race, and passes news on in a large mesh.
func (b *blob) handleRace(from *member, msg Race) {
	if !from.sharesLink {
		return
	}
	b.raced = true
	isNew := msg.Spent > b.spent
	b.spent = max(b.spent, min(msg.Spent, MaxBlobSize))
	if msg.News == RaceWon {
		b.spent = 0
	}
	if r := b.race(); r != nil {
		changedMuch := r.hear(from.ID, msg.News)
		isNew = isNew || changedMuch
	}
	if isNew && msg.Hops < maxHops && len(b.members.all) > b.cfg.AskAll {
		msg.Hops++
		b.tellZone(msg)
	}
}

// hear handles a neighbour's news of a race, which holds back our own. It reports whether the news
// has changed much. After a won race this node waits for one round, because what the winner reads
// may be enough for all.
func (r *race) hear(from PeerID, news RaceNews) bool {
	st := &r.start
	before := st.heldUntil
	st.heldBy = from
	switch {
	case news == RaceLost:
		st.open = false
		st.heldUntil = r.nextTry()
		r.noteLoss() // the host that lost may be done before the peers slow down
	case st.open:
	case news == RaceWon:
		st.open = true
		st.heldUntil = r.now.Add(r.stretched(raceRound))
		return true
	case news == RaceRuns:
		st.heldUntil = max(before, r.now.Add(r.noticeMemory()))
	}
	return st.heldUntil.Sub(before) > noticeInterval/2
}
