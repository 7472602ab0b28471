package swarm

import (
	"slices"
	"time"
)

// The origin has a price: each byte should leave it once, so this node first waits for peers. But a
// client that does not use the mesh must never be much better off. The price is paid when our
// readers have got less than the origin would have sent them, by more than they can spare.
// overtake.go says what is read then.

// price is how long the readers of a blob have waited.
type price struct {
	part
	lateSince   Time       // 0: they are not late
	heardAt     Time       // when bytes last came that this node did not read because it was late
	awaited     PieceIndex // the piece that a reader waits for
	awaitedAt   Time       // since when
	doubtAt     Time       // when the holders first seemed too slow; 0: never
	slowHolders bool       // as of the last update: see holdersAreTooSlow
	image       *imageDebt // nil until debts has looked it up
}

// debt compares what our readers have got with what an origin would have sent them. It begins anew
// after a pause. There is one for all blobs of a registry, since they would share its speed, and one for
// each image, which must not pay for another that hangs. Readers are late only if both say so.
type debt struct {
	owed, got float64       // bytes
	came      float64       // got, and the bytes of blobs that were fetched ahead of their readers
	behindNAT float64       // bytes that neighbours behind NAT have announced meanwhile
	at        Time          // when owed was counted last
	waited    time.Duration // since the beginning
	counted   time.Duration // the part of waited in which this host was not too busy
	unpriced  time.Duration // the part of counted that is not in owed yet: the speed is unknown
	// What comes without overtaking: on average, and in the last moment.
	inflow, burst speed
	intake        intake
	stage         stage
	doubtAt       Time // since when the pull may end late: see willBeLate; 0: it will not
	takeover      takeover
}

// stage says what this node has done about a debt.
type stage uint8

const (
	trusting   stage = iota // it has waited for peers
	probing                 // it has begun to read from the origin
	catchingUp              // it has read for long enough to know what that brings
)

const (
	// acceptedDelay is how much later than from the origin a blob may come, as a share of the time
	// that it would take from there. Short pulls have slack instead.
	acceptedDelay = 0.2
	slack         = time.Second
	// farCertainty is the part of what other zones get from the origin that ours gets for sure.
	farCertainty = 0.3
	// unknownTime is how long this node waits if nobody knows how fast the origin sends.
	unknownTime = 5 * time.Second
	// pause is how long nothing may be wanted, or come, before a measurement begins anew.
	pause = time.Second
	// turnTime is the time between two nodes that begin to read from the origin because peers are
	// slow, and firstTurnTime that between the first two of a zone.
	turnTime, firstTurnTime = 50 * time.Millisecond, 250 * time.Millisecond
	// readerTime is how long a reader waits for one piece, and crowdTime how much longer for each
	// other node that wants the blob.
	readerTime, crowdTime = 4 * time.Second, time.Second
	// maxSlowdown limits slowdown, since peers may also be slow for another reason.
	maxSlowdown = 4
	// maxBusyTime is the longest busyTime. A client of the origin does not wait for busy peers at
	// all.
	maxBusyTime = 4 * time.Second
)

// slowdown returns how many times as long everything takes because processors are busy. What the
// origin sends would have to wait for them too. Each piece passes through two hosts, and the other
// one is probably as busy as this one.
func (e *env) slowdown() float64 { return min(1+2*e.host.Work.Seconds(), maxSlowdown) }

// isBusy reports whether this host waits for processors so much that it cannot time its links.
func (e *env) isBusy() bool { return e.slowdown() > clearGain }

// busyTime is how much longer things may take because this host or its peers are busy.
func (e *env) busyTime() time.Duration { return min(4*e.answerTime, maxBusyTime) }

// count records n bytes. overtaking says that this node read them because it was late.
func (pr *price) count(n int64, overtaking bool) {
	b := pr.b
	if pr.now.Sub(b.progressAt) > pause {
		pr.lateSince = 0 // after an outage the nodes take turns again
	}
	b.progressed()
	if !overtaking {
		pr.heardAt = pr.now
	}
	for _, d := range pr.debts() {
		d.pay(pr.now, n, len(b.readers) > 0, overtaking)
	}
}

// pay records n bytes of a blob, which may have readers.
func (d *debt) pay(now Time, n int64, read, overtaking bool) {
	if d.came += float64(n); read {
		d.got += float64(n)
	}
	if overtaking {
		d.stage = max(d.stage, probing)
		return
	}
	d.inflow.add(now, n)
	d.burst.add(now, n)
}

// debts returns the debts of the blob's registry and of its image.
func (pr *price) debts() [2]*debt {
	s := pr.b.origin.speed()
	if pr.image == nil {
		pr.image = s.debtOf(pr.now, pr.b.origin.ref.Repository)
	}
	return [2]*debt{&s.debt, &pr.image.debt}
}

// imageDebt is the debt of one repository of a registry.
type imageDebt struct {
	repository string
	debt
}

// debtOf returns the debt of an image. Before it makes a new one, it forgets those that have paused.
func (s *originSpeed) debtOf(now Time, repository string) *imageDebt {
	if i := slices.IndexFunc(s.images, func(d *imageDebt) bool { return d.repository == repository }); i >= 0 {
		return s.images[i]
	}
	d := &imageDebt{repository: repository}
	s.images = append(slices.DeleteFunc(s.images, func(d *imageDebt) bool { return now.Sub(d.at) > pause }), d)
	return d
}

// update counts the time that has passed. Nothing is late while the size is unknown or the origin
// does not answer.
func (pr *price) update() {
	b := pr.b
	if p := b.firstAwaited(); p != pr.awaited || pr.awaitedAt == 0 || b.size < 0 || !b.origin.works() {
		pr.awaited, pr.awaitedAt = p, pr.now
	}
	owes := b.origin.owes()
	if owes {
		s, rate := b.origin.speed(), b.origin.owedRate()
		for _, d := range pr.debts() {
			s.owe(d, pr.now, pr.slowdown(), rate)
		}
		pr.watchImports()
	}
	mayBeLate := owes && !pr.cfg.WaitForPeers
	pr.slowHolders = mayBeLate && pr.holdersAreTooSlow()
	late := pr.slowHolders || mayBeLate && pr.isBehind() && !pr.keepsUp()
	if pr.liveness.suspects() { // a silent peer's work goes to one successor, not to every late node
		if late {
			pr.liveness.hurry()
		}
		pr.lateSince = 0
		return
	}
	if mayBeLate && b.origin.mayTakeOver() && (pr.willBeLate() || pr.seedsAreTooSlow()) {
		b.origin.takeOver()
	}
	switch {
	case !late:
		pr.lateSince = 0
	case pr.lateSince == 0:
		pr.lateSince = pr.now
	}
}

// forgive cancels the debts, because they were the fault of a peer that is gone. One node takes over
// its work. If every late node read now, all would read the same pieces and gain little.
func (pr *price) forgive() {
	pr.lateSince, pr.heardAt, pr.awaitedAt = 0, pr.now, pr.now
	for _, d := range pr.debts() {
		d.owed, d.unpriced, d.stage = min(d.owed, d.got), 0, trusting
		d.counted, d.waited = 0, 0
	}
}

// owes reports whether the origin would send something to a reader of the blob now.
func (o *originReads) owes() bool {
	b := o.b
	reachable := o.works() && o.now >= o.outageUntil && !o.hangs()
	return reachable && len(b.readers) > 0 && b.size >= 0 && !(b.state.knowsPieces() && b.satisfied())
}

// owedRate returns the rate at which the debts grow. A host that starves behind NAT expects as much
// as each reader gets, as long as there have been only one or two: their links may be the limit.
func (o *originReads) owedRate() float64 {
	switch s := o.speed(); {
	case !o.starvesBehindNAT():
		return o.rate()
	case s.mostReaders <= 2 && !s.reading(o.now):
		return o.limited(max(s.share(o.now), s.near))
	default:
		return o.limited(o.expectedShare())
	}
}

// hangs reports whether this node has requests to the origin, and none has brought a byte for a while.
func (o *originReads) hangs() bool {
	moves := func(f *fetch) bool { return o.now.Sub(max(f.sentAt, f.speed.updated)) < stillTime+o.busyTime() }
	return len(o.fetches) > 0 && !slices.ContainsFunc(o.fetches, moves)
}

// owe counts what the origin could have sent at a rate since the last call. A call that comes late
// counts no more than two ticks: this host was busy. If peers are ahead, that excuses only a short
// delay: what is left may come slowly.
func (s *originSpeed) owe(d *debt, now Time, slowdown, rate float64) {
	passed := now.Sub(d.at)
	if passed > pause || d.at == 0 {
		quick := speed{updated: now, quick: true}
		*d = debt{at: now, inflow: speed{since: now, updated: now}, burst: quick, intake: intake{speed: quick}}
		return
	}
	d.at, d.waited = now, d.waited+passed
	passed = time.Duration(float64(min(passed, 2*tickInterval)) / slowdown)
	d.unpriced, d.counted = d.unpriced+passed, d.counted+passed
	if s.known() || d.unpriced > unknownTime {
		d.owed, d.unpriced = max(d.owed+rate*d.unpriced.Seconds(), d.got-rate*slack.Seconds()), 0
	}
	if d.stage == probing && s.own.lasted(now) >= fullSpan {
		// Only reading shows a limit, of the origin or of our own link. It held from the beginning.
		d.stage, d.owed = catchingUp, min(d.owed, (s.own.at(now)+d.inflow.at(now))*d.waited.Seconds())
	}
}

// isBehind reports whether both debts are more than our readers can spare.
func (pr *price) isBehind() bool {
	ref, debts := pr.b.origin.ref, pr.debts()
	return pr.exceeds(debts[1], func(o OriginRef) bool { return o == ref }) &&
		pr.exceeds(debts[0], func(o OriginRef) bool { return o.Registry == ref.Registry })
}

// exceeds reports whether a debt is more than our readers can spare. of says which blobs it is for.
func (pr *price) exceeds(d *debt, of func(OriginRef) bool) bool {
	b := pr.b
	if d.owed <= d.got {
		return false
	}
	all := d.got
	for _, b := range pr.scheduled {
		if of(b.origin.ref) && b.origin.owes() {
			all += float64(b.missing) * float64(b.layout.PieceSize)
		}
	}
	wait := slack
	switch {
	case b.origin.starvesBehindNAT():
		wait /= 3 // peers will get no quicker
	case b.neighbours.metOtherZone && !b.neighbours.onlyOneHasAll():
		wait *= 2 // what crosses a border takes one hop more, over new connections
	}
	hops := float64(b.neighbours.countWanting()) * float64(b.layout.PieceSize) // a piece may pass through all
	// A debt that has grown at a high rate must not look large because the estimate has fallen since.
	rate := max(b.origin.rate(), d.owed/max(d.counted, tickInterval).Seconds())
	spare := max(acceptedDelay*all, rate*wait.Seconds(), hops)
	if d.stage != trusting && d.inflow.at(pr.now) < b.origin.rate()/2 {
		spare /= 4 // peers are still slow: catch up, rather than stop and begin again all the time
	}
	return d.owed-d.got > spare
}

// keepsUp reports whether bytes come as fast as the origin would send them.
func (pr *price) keepsUp() bool {
	s, rate := pr.b.origin.speed(), pr.b.origin.rate()
	if s.near == 0 {
		rate *= farCertainty
	}
	return max(s.debt.inflow.at(pr.now), s.debt.burst.at(pr.now)) >= rate
}

// isPaid reports whether this node may read from the origin what peers bring too late. The nodes of
// a crowd begin one after the other, so that each learns from the others what the origin can give.
// While nobody in our zone has got anything from there, it may be out of reach, so each waits twice
// as long as the one before it.
func (pr *price) isPaid() bool {
	if pr.lateSince == 0 {
		return false
	}
	s := pr.b.origin.speed()
	rank, _ := pr.crowd()
	turn := time.Duration(rank) * turnTime
	if s.near == 0 {
		turn = doubling(firstTurnTime, rank)
	}
	return s.reading(pr.now) || pr.now.Sub(pr.lateSince) >= turn
}

// crowd counts the hosts of our zone that have waited for the blob at least half as long as
// this one: those that rank before this one, and all. The order is the same for all blobs.
func (pr *price) crowd() (before, all int) {
	b := pr.b
	for _, n := range b.neighbours.all {
		early := n.metAt.Sub(b.wantedAt) < max(firstTurnTime+b.busyTime(), pr.now.Sub(b.wantedAt)/2)
		if !n.peer.sharesLine || !n.wants || n.peer.Seed || !early || n.count == len(b.pieces) {
			continue
		}
		if all++; n.peer.key > b.me.key {
			before++
		}
	}
	return before, all + 1
}

// doubling returns when it is the turn of a rank, if the first wait is d and each is twice the
// last.
func doubling(d time.Duration, rank int) time.Duration { return (1<<min(rank, 10) - 1) * d }

// mayWait reports whether one client reads the whole blob, and has waited for a piece for less than d.
func (pr *price) mayWait(p PieceIndex, d time.Duration) bool {
	b := pr.b
	timed := b.state == fetching && !b.sparse && len(b.readers) == 1 && b.origin.works()
	return timed && (p != pr.awaited || pr.now.Sub(pr.awaitedAt) < d)
}

// paidByReader returns for how long a reader has waited for the awaited piece, if that pays for
// this piece however fast others come; else 0.
func (pr *price) paidByReader() time.Duration {
	waited := pr.now.Sub(pr.awaitedAt)
	if pr.cfg.WaitForPeers || int(pr.awaited) >= len(pr.b.pieces) || waited < readerTime ||
		waited < readerTime+pr.busyTime()+time.Duration(pr.b.neighbours.countWanting())*crowdTime {
		return 0
	}
	return waited
}
