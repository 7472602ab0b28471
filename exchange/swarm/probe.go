package swarm

import (
	"cmp"
	"math"
	"time"
)

// A probe times some bytes from an origin, and drops them. TCP starts slowly, so a short probe may
// show only that. Then a longer one follows, until there is a verdict (evidence.go) or the probes
// would cost too much.

// probes is this node's probes of one origin since its last verdict.
type probes struct {
	rate   float64       // bytes a second that the present one is to prove; 0: any gain
	enough float64       // the rate that beat other zones when the probe began; 0: there were none
	before float64       // the highest inflow with which one began: on a full link a probe lowers the inflow
	rtt    time.Duration // of the last one
	last   int64         // its bytes; 0: there was none
	endAt  Time          // when it ended
	spent  int64         // bytes of all
}

const (
	// firstProbe is the size of the first probe in bytes. Each further one is four times as large.
	firstProbe = 128 << 10
	// probeShare is the part of a pull that probes may read besides the first two.
	probeShare = 0.01
	// probeCost is how many times as many bytes peers bring before a verdict without gain ends.
	probeCost = 1000
	// probeWait is how long others wait for a verdict.
	probeWait = 2 * time.Second
	// firstFlight is how many bytes a new TCP connection sends in its first round trip.
	firstFlight = 14600
	// leastProbeTime is the shortest probe that shows a limit: a host may pause for a moment.
	leastProbeTime = 25 * time.Millisecond
)

// size returns the bytes of the next probe.
func (ps *probes) size() int64 { return max(4*ps.last, firstProbe) }

// end notes a probe that has ended, and returns how long TCP's slow start has held it up.
func (ps *probes) end(now Time, e OriginProbed) time.Duration {
	window := int64(firstFlight)
	if now.Sub(ps.endAt)-e.Took-e.RTT < warmTime {
		window += ps.spent
	}
	ps.rtt, ps.last, ps.endAt, ps.spent = e.RTT, e.Bytes, now, ps.spent+e.Bytes
	return time.Duration(math.Log2(1+float64(e.Bytes)/float64(window)) * float64(e.RTT))
}

// reset makes the next probe a first one.
func (ps *probes) reset() { *ps = probes{rtt: ps.rtt} }

// probe begins a probe that is to prove a rate of the origin; with 0, that the origin adds to what
// peers bring. If there may be no more probes, the origin is taken to add nothing for a while.
func (o *originReads) probe(rate float64) {
	s := o.speed()
	ps, inflow := &s.probes, o.inflow(s)
	if o.now.Sub(ps.endAt) > mineMemory {
		ps.reset()
	}
	size := o.nextProbe()
	if size == 0 {
		o.tell(Probe{Inflow: int64(inflow), Holds: refusalMemory})
		return
	}
	ps.rate, ps.enough = rate, o.enough(inflow)
	if o.now.Sub(ps.endAt) > pause {
		ps.before = 0 // peers may have become slower since
	}
	ps.before = max(ps.before, s.debt.burst.at(o.now))
	b := o.largestOfImage()
	o.emit(ProbeOrigin{Digest: b.digest, Origin: o.ref, Bytes: min(size, b.size)})
	o.tell(Probe{Begins: true, Holds: min(probeWait+timeFor(16*size, inflow), MaxVerdictTime)})
}

// nextProbe returns the bytes of the next probe. The last one gets what is left of the budget. It
// returns 0 if that is too little, or if a probe was longer than TCP's window: a longer one would
// show no more.
func (o *originReads) nextProbe() int64 {
	ps := &o.speed().probes
	size := min(ps.size(), o.probeBudget()-ps.spent)
	if size < ps.size()/2 || ps.last > connectionWindow {
		return 0
	}
	return size
}

// largestOfImage returns the largest blob of the image that is being fetched.
func (o *originReads) largestOfImage() *blob {
	largest := o.b
	for _, b := range o.scheduled {
		if b.state.fetches() && sameImage(b, o.b) && b.size > largest.size {
			largest = b
		}
	}
	return largest
}

// probeBudget returns how many bytes probes may read. It is more if they are likely to find a gain.
func (o *originReads) probeBudget() int64 {
	s := o.speed()
	share := probeShare
	if o.suspectsPeers() || o.fillsLineOfSource() {
		share = acceptedDelay
	}
	return 5*firstProbe + int64(share*(s.debt.came+float64(o.missingBytes())))
}

// suspectsPeers reports whether slow peers are more likely than a slow line of ours. They are if the
// blob comes from slow hosts of our zone, or from zones that read it slowly too.
func (o *originReads) suspectsPeers() bool {
	s := o.speed()
	started := s.far > 0 || s.debt.waited > importTrips*o.b.imports.distance()
	supply, known := o.b.price.rateOfHolders()
	fromZone := known && supply < wideRate
	return !o.b.neighbours.metOtherZone || o.inflow(s) < wideRate && (fromZone || started && s.far < wideRate)
}

// fillsLineOfSource reports whether this host alone imports about as fast as the main source has read the
// image, and will do so for a while. Then that zone's line is likely to be the limit. It is false if a probe
// would gain little because the origin is no nearer.
func (o *originReads) fillsLineOfSource() bool {
	s, im := o.speed(), &o.b.imports
	if _, crowd := o.b.price.crowd(); crowd > 1 || im.fullest == nil || o.unreadBytes() > 0 {
		return false
	}
	width, inflow := o.widthOf(im.fullest.zone), o.recentInflow()
	settled := s.debt.waited > importTrips*im.distance() && im.fullest.path.rate() < 2*width
	fills := clearGain*inflow > width && inflow < (1+acceptedDelay)*width
	return settled && fills && s.distances.own < im.distance() && timeFor(o.missingBytes(), width) > 2*slack
}

// handleProbe judges a probe. A client of the origin would have several connections, so it gains if
// one brings half as much as all peers of our zone, or enough to beat other zones. A probe that is
// slower although slow start has not held it up has found a limit. Else it was too short.
func (o *originReads) handleProbe(e OriginProbed) {
	s := o.origins.of(e.Origin.Registry)
	ps, inflow := &s.probes, max(o.inflow(s), s.probes.before)
	slowStart, need, enough := ps.end(o.now, e), cmp.Or(ps.rate, inflow/2), inflow
	if ps.enough > 0 {
		enough = max(inflow, ps.enough)
		need = max(ps.rate, enough)
	}
	rate := float64(e.Bytes) / max(e.Took, 1).Seconds()
	limited := e.Took-slowStart > max(min(timeFor(e.Bytes, need), slowStart), e.RTT, leastProbeTime)
	if limited && !fillsConnection(rate, e.RTT) {
		s.dropGuess()
	}
	if ps.rate > 0 && e.Took > 0 && rate > inflow {
		canMeasure := e.RTT < nearbyZone && o.nextProbe() > 0 // that takes little time, so there is no need to guess
		s.noteProbe(rate, e.Took < slowStart+e.RTT/2 && !canMeasure || fillsConnection(rate, e.RTT))
		o.tellWidth()
		o.tellSlowReaders(rate)
	}
	if fillsConnection(rate, e.RTT) {
		rate *= 2 // a second connection would bring as much
	}
	switch {
	case e.Took == 0 || rate > need || limited && rate > enough: // a request shows why one failed
		o.tell(Probe{Gains: true, Inflow: int64(inflow), Holds: mineMemory})
		ps.reset()
	case limited:
		holds := min(timeFor(probeCost*ps.spent, inflow), MaxVerdictTime)
		if s.own.running { // our own requests may fill the link, and the verdict has to end with them
			inflow = max(inflow, s.own.at(o.now))
		} else if ps.rate == 0 {
			s.evidence.noteFull(o.now.Add(fullMemory), inflow)
		}
		o.tell(Probe{Inflow: int64(inflow), Holds: holds})
		ps.reset()
	default:
		o.tell(Probe{Begins: true, Holds: probeWait}) // the neighbours may have expected a long probe
		s.evidence.endProbe()
	}
	o.b.work()
}

// tellSlowReaders tells the rate of a quick probe like that of a short reading, if others of our
// zone are reading. Those with slow links then stand back.
func (o *originReads) tellSlowReaders(rate float64) {
	s := o.speed()
	if _, readers := s.total(o.now, true); readers > 0 && !s.own.running && rate > wideRate {
		o.tellSpeed(rate)
		o.tellSpeed(0)
	}
}
