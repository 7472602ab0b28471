package swarm

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A debt (price.go) needs to know how fast the origin sends, and shows only what has gone wrong
// already. That is too late if the blob comes over a thin line while the origin is near and fast.
// So a host that waits for other zones also looks ahead. It works out how fast the origin would
// have to send for the pull to end late, and probes whether it does. If so, it takes over
// (takeover.go). A wide zone needs no probe while it waits for a thin one (thinzone.go).

const (
	// startTrips is how many round trips a connection to the origin needs to reach its full speed,
	// and importTrips how many the first import does.
	startTrips, importTrips = 12, 16
	// nearbyZone is the round trip below which zones are in one region, with wide lines between them.
	nearbyZone = 10 * time.Millisecond
	// clearGain is how many times as much as peers the origin has to bring.
	clearGain = 1.5
	// maxOutlook is how many times as long as it has waited a host expects to wait at most, unless
	// the readers of the origin tell that they need longer.
	maxOutlook = 4
)

// willBeLate reports whether peers of other zones will clearly bring the pull later than the
// origin. A busy host makes no forecast: it cannot time anything. Nor does one that waits for a zone
// nearby, which gets from the origin what ours would.
func (pr *price) willBeLate() bool {
	o, b := &pr.b.origin, pr.b
	s := o.speed()
	d := &s.debt
	if !b.neighbours.metOtherZone || d.counted < firstTurnTime || pr.isBusy() || b.imports.distance() < nearbyZone {
		return false
	}
	rank, crowd := pr.crowd()
	turn := time.Duration(rank) * turnTime
	if pr.awaitsThinZoneTooLong(crowd, turn) {
		return true
	}
	if o.awaitsOwnZone() {
		return false
	}
	need := max(pr.lateRate(crowd), clearGain*o.recentInflow(), 2*fastRate)
	if need > o.limited(maxSpeed) {
		d.doubtAt = 0
		return false
	}
	dip := max(d.waited-fullSpan, 0) / 10 // a long pull makes up for a slow moment
	if d.doubtAt = cmp.Or(d.doubtAt, pr.now); pr.now.Sub(d.doubtAt) < turn+dip {
		return false
	}
	linkSuffices := o.provenLink() >= min(need, wideRate) // the rates below may be those of other hosts
	if linkSuffices && s.near > 0 && o.limited(max(o.rate(), s.most)) >= max(need, o.enough(o.recentInflow())) {
		return true
	}
	if o.isWorthProbing(need, crowd) {
		o.probe(need)
	}
	return false
}

// awaitsOwnZone reports whether our zone reads the origin, or has what this host waits for. A host that
// is far behind its zone may have a slow link, and must not read for the others.
func (o *originReads) awaitsOwnZone() bool {
	b, s := o.b, o.speed()
	_, readers := s.total(o.now, true)
	return readers > 0 || s.reading(o.now) || b.avail.near.Has(b.firstAwaited()) || b.imports.survey().inZone > o.cfg.StripeBytes/2
}

// isWorthProbing reports whether a probe may prove a rate of the origin at a fair cost. It may not if
// our zone has read enough from there to know. Nor are hosts whose links may be slow likely to
// gain from an origin that is no nearer than the peers.
func (o *originReads) isWorthProbing(rate float64, crowd int) bool {
	s := o.speed()
	slowLinks := o.passable() && (crowd > 1 || o.fullPieceTime > 0)
	knows := s.most >= wideRate || s.most > 0 && s.widths.settledAt != 0
	if knows || slowLinks && s.distances.own >= o.b.imports.distance() {
		return false
	}
	cost := int64(3 * rate * s.distances.own.Seconds())          // it has to last some round trips
	longer := o.b.size >= firstProbe && o.b.size > s.probes.last // a probe ends with its blob
	return s.evidence.isOpen(o.now) && longer && cost <= o.probeBudget()
}

// lateRate returns how fast the origin has to send to a crowd of hosts so that peers are late at
// the end of the pull. It is infinite if they are in time in any case, and while this node measures
// how far the origin is.
func (pr *price) lateRate(crowd int) float64 {
	o := &pr.b.origin
	s := o.speed()
	rest := pr.restFromPeers()
	if s.distances.own == 0 {
		if s.debt.counted+rest > slack {
			pr.b.measureDistance(o.ref, pr.members.all)
		}
		return math.Inf(1)
	}
	return pr.rateToBeat(rest, s.distances.own, crowd)
}

// rateToBeat is lateRate for peers that still need the time rest, and an origin with a round trip. It
// is infinite if a second read could save only a moment.
func (pr *price) rateToBeat(rest, rtt time.Duration, crowd int) float64 {
	o := &pr.b.origin
	d, left := &o.speed().debt, float64(o.missingBytes())
	start := (startTrips * rtt).Seconds()
	whole := (d.counted+rest-slack).Seconds()/(1+acceptedDelay) - start // what a direct pull may take
	sooner := rest.Seconds() - start                                    // and the rest from now on
	if whole <= 0 || sooner <= slack.Seconds()/2 {
		return math.Inf(1)
	}
	return max(float64(crowd)*(d.came+left)/whole, left/sooner)
}

// restFromPeers estimates how long peers will still need for all blobs of the registry. Connections
// start slowly, both to the origin and between zones, so it expects little delay at first.
func (pr *price) restFromPeers() time.Duration {
	o := &pr.b.origin
	s := o.speed()
	d := &s.debt
	rest := min(timeFor(o.missingBytes(), (1+acceptedDelay)*max(o.recentInflow(), 1)), maxOutlook*d.waited)
	if start := pr.untilFullSpeed(); start > 0 {
		rest = min(rest, start) + pr.leastImportTime()
	}
	if rate, n := s.total(pr.now, false); n > 0 && d.waited > firstSpan+startTrips*s.distances.own {
		rest = max(rest, timeFor(o.unreadBytes(), (1+acceptedDelay)*rate))
	}
	return max(rest, pr.restFromFinishedZones())
}

// untilFullSpeed returns how long the imports may still need to gain speed; at most 0 after that.
// They begin when the origin has started to send, and begin again after a hold (importhold.go).
func (pr *price) untilFullSpeed() time.Duration {
	s := pr.b.origin.speed()
	lasted := s.debt.waited - startTrips*s.distances.own
	if heldAt := s.debt.intake.heldAt; heldAt != 0 {
		lasted = min(lasted, pr.now.Sub(heldAt))
	}
	return importTrips*pr.b.imports.distance() - lasted
}

// leastImportTime returns how long the rest takes if each importer fills all its lines to two
// peers. It is 0 while the origin is still being read.
func (pr *price) leastImportTime() time.Duration {
	o, im := &pr.b.origin, &pr.b.imports
	if o.unreadBytes() > 0 {
		return 0
	}
	trips := float64(o.missingBytes()) / (float64(im.importers()) * 2 * MaxLines * connectionWindow)
	return time.Duration(trips * float64(im.distance()))
}

// restFromFinishedZones estimates how long other zones need for the rest, if they have read all of it. A
// zone sends about as fast as it has read, so this is known before the imports have gained speed. It is
// 0 while a zone reads, or has not told its width.
func (pr *price) restFromFinishedZones() time.Duration {
	o, im := &pr.b.origin, &pr.b.imports
	if o.largestOfImage().size > 4*pr.b.size {
		return 0 // the zones that have a small layer need not be those that have the rest
	}
	var rate float64
	for _, from := range im.sources {
		offers := func(n *neighbour) bool { return n.count > 0 && n.peer.Zone == from.zone }
		switch width := o.widthOf(from.zone); {
		case !slices.ContainsFunc(pr.b.neighbours.all, offers):
		case width == 0:
			return 0
		default:
			rate += max((1+acceptedDelay)*width, from.path.rate())
		}
	}
	if _, readers := o.speed().total(pr.now, false); rate == 0 || readers > 0 || o.unreadBytes() > 0 {
		return 0
	}
	return max(2*coldTrips*im.distance()-o.speed().debt.waited, 0) + timeFor(o.missingBytes(), rate)
}

// recentInflow returns how many bytes a second peers have brought in the last moment. On a thin
// line whole pieces come too seldom for that, so the average counts there. If all the rest is in
// other zones, what our own zone has brought does not count.
func (o *originReads) recentInflow() float64 {
	s := o.speed()
	burst := s.debt.burst.at(o.now)
	rate := max(burst, min(o.inflow(s), max(wideRate/8, 4*burst)))
	if !s.own.running && o.b.imports.survey().inZone == 0 && o.unreadBytes() == 0 {
		return min(rate, clearGain*o.b.price.intakeRate())
	}
	return rate
}

// unreadBytes returns how much of missingBytes no neighbour has.
func (o *originReads) unreadBytes() (n int64) {
	for _, b := range o.scheduled {
		if b.state.fetches() && b.origin.ref.Registry == o.ref.Registry {
			n += b.lackingBytes(atOriginOnly)
		}
	}
	return n
}
