package swarm

import (
	"cmp"
	"time"
)

// The first host that pulls an image may have a thin link. It tells others that the origin is slow, and
// then sends as slowly, so they never seem late. A host whose own link may be wide therefore probes the
// origin, and reads from there if that saves the pull from being late.

// holdersAreTooSlow reports whether the neighbours that have the awaited piece will make the pull late,
// and the origin has proved much quicker. It begins a probe if nobody knows that.
func (pr *price) holdersAreTooSlow() bool {
	o := &pr.b.origin
	s := o.speed()
	if s.debt.counted < firstSpan || pr.isBusy() || !o.canOvertake() {
		return false
	}
	if read, _ := s.total(pr.now, true); read >= wideRate {
		return false // a quick neighbour reads for the zone
	}
	supply, known := pr.rateOfHolders()
	if !known || supply >= wideRate || !o.mayBeWiderThan(supply) {
		return false
	}
	rank, crowd := pr.crowd()
	inflow := max(supply, 1)
	// Just after this host has read the rest, its inflow shows the origin rather than the holders.
	hasRead := s.reading(pr.now) && (!s.own.running || o.overtakes()) && o.unreadBytes() == 0
	if !hasRead {
		inflow = max(inflow, o.recentInflow())
	}
	rest := max(timeFor(o.missingBytes(), inflow), pr.now.Sub(pr.awaitedAt)) + firstTurnTime
	need := max(pr.rateToBeat(rest, max(s.probes.rtt, s.distances.own, s.path.rtt), crowd), 2*inflow)
	if s.own.lasted(pr.now) > s.startTime() && s.own.at(pr.now) < 2*inflow {
		return false // a rate limit has let the probe pass as a burst
	}
	if o.limited(max(o.rate(), s.most)) >= need && (s.evidence.confirms(pr.now) || s.path.rate() > 2*inflow) {
		return true
	}
	if need >= o.limited(assumedLink) || rest < 2*slack {
		return false // a probe is unlikely to save much
	}
	pr.doubtAt = cmp.Or(pr.doubtAt, pr.now)
	if pr.now.Sub(pr.doubtAt) >= time.Duration(rank)*turnTime && s.evidence.isOpen(pr.now) {
		o.probe(need)
	}
	return false
}

// rateOfHolders returns the most that the near neighbours with the awaited piece have sent, in bytes a
// second. It is not known if there are none, or if one has sent too few pieces. Nor is that of a seed
// judged here: the operator may have limited it to spare the origin.
func (pr *price) rateOfHolders() (rate float64, known bool) {
	for _, n := range pr.b.neighbours.all {
		if !n.near || !n.have.Has(pr.awaited) {
			continue
		}
		if n.peer.Seed || n.peer.best.pieces < leastPieces {
			return 0, false
		}
		rate, known = rate+max(n.peer.path.rate(), n.peer.best.rate), true
	}
	return rate, known
}

// mayBeWiderThan reports whether this host's link has proved wide and much quicker than a rate, or has
// had no chance to: there is one neighbour only, and no earlier reading of the origin.
func (o *originReads) mayBeWiderThan(rate float64) bool {
	s := o.speed()
	untried := o.b.neighbours.countNear() == 1 && (s.mine == 0 || s.reading(o.now))
	return untried || o.provenLink() >= max(wideRate, outpaceFactor*rate)
}
