package swarm

import "time"

// Peers that seem late may be filling this host's link, or the line into its zone. Then the origin
// would only take a share of that. What other nodes get from the origin says nothing about it: their
// links may be wider. So before a node reads what peers are bringing, it probes: it times a few bytes
// from the origin while the peers go on sending. It tells its zone (Probe), so that one probe serves
// all whose pieces come about as fast.

// evidence is whether an origin would add to what peers bring.
type evidence struct {
	gains  bool
	until  Time    // the verdict holds until then
	inflow float64 // and while peers bring about so many bytes a second
	since  Time    // verdicts of neighbours have held without a pause since then

	probeUntil Time // a probe is under way, here or at a neighbour, and is waited for until then

	fullRate  float64 // this inflow fills the link, as a probe here or at a neighbour has shown
	fullUntil Time    // that counts until then

	heardFull float64 // the fullRate that a neighbour has told last
	heardAt   Time
}

// fullMemory is how long a node remembers at which rate its link is full. Else it would probe in each pull.
const fullMemory = 24 * time.Hour

// MaxVerdictTime is how long a verdict holds at most.
const MaxVerdictTime = 2 * time.Minute

// gains reports whether there is evidence that the origin would add to what peers bring. If nobody
// knows, it begins a probe.
func (o *originReads) gains() bool {
	s := o.speed()
	ev, inflow := &s.evidence, o.inflow(s)
	own, readsLate := s.own.at(o.now), s.debt.stage != trusting && s.reading(o.now)
	switch {
	case o.now.Sub(s.debt.inflow.updated) > pause && !o.b.avail.far.Has(o.b.firstAwaited()):
		return true // the link is idle, and no importer fills the line for us
	case inflow < SlowRate/2 && s.debt.waited > fullSpan, o.awaitsStuckReader():
		return true
	case readsLate && own > max(inflow/2, o.enough(inflow)) && (!ev.refutes(o.now) || own+inflow > clearGain*ev.inflow):
		return true // this node sees it for itself
	case o.now < ev.probeUntil:
		return false
	case o.verdictHoldsAt(inflow) && s.debt.inflow.at(o.now) < 4*ev.inflow:
		return ev.gains
	case ev.isFull(o.now, max(inflow, s.debt.burst.at(o.now))):
		return false
	case o.getsAsMuchAsFullNeighbour(inflow):
		ev.noteFull(o.now.Add(MaxVerdictTime), inflow) // not for long: the rates may match by chance
		return false
	case o.peersAreNearlyDone(inflow):
		return false
	case o.b.requests.crowdsOutFirstCopies():
		return false // this host holds its requests back, so a probe would show a false gain
	case o.b.size <= firstProbe:
		return true // it costs no more than the probe
	}
	o.probe(0)
	return false
}

// peersAreNearlyDone reports whether the rest will come so soon that a probe is not worth it. It is
// false if a client has waited long for one piece, since that piece may be stuck.
func (o *originReads) peersAreNearlyDone(inflow float64) bool {
	s := o.speed()
	soon := max(slack/2+2*coldTrips*s.probes.rtt, s.debt.waited/10)
	return timeFor(o.missingBytes(), inflow) < soon && o.b.price.paidByReader() == 0
}

// verdictHoldsAt reports whether the verdict holds although the inflow may have fallen. A line that
// was full has room once peers bring only half as much, and this host has all that its zone has.
func (o *originReads) verdictHoldsAt(inflow float64) bool {
	ev := &o.speed().evidence
	hasRoom := !ev.gains && inflow <= ev.inflow/2 && o.b.imports.survey().inZone == 0
	return o.now < ev.until && inflow > ev.inflow/4 && !hasRoom
}

// getsAsMuchAsFullNeighbour reports whether several peers of our zone together bring just the rate
// that has filled a neighbour's link. This host probably has the same link then. Without this, each
// host of a rolling update would probe.
func (o *originReads) getsAsMuchAsFullNeighbour(inflow float64) bool {
	b, heard := o.b, o.speed().evidence.fullAtNeighbour(o.now)
	p := b.firstAwaited()
	several := int(p) < len(b.pieces) && b.avail.nearCount[p] > 1
	return several && inflow >= wideRate && max(inflow, heard) < (1+acceptedDelay)*min(inflow, heard)
}

// maxCrowdGain limits enough: an origin that sends so many times as much as peers always gains.
const maxCrowdGain = 4

// enough returns how much the origin has to send to this host to be better than distant zones that
// bring inflow. Any connection gets a share of a full line, and pulling directly the hosts of our zone
// would each get only theirs. It returns 0 if most of the blob is to come from our own zone.
func (o *originReads) enough(inflow float64) float64 {
	b := o.b
	hosts, distant := 1, false
	for _, n := range b.neighbours.all {
		switch {
		case n.peer.sharesLine && n.wants && !n.peer.Seed:
			hosts++
		case !n.peer.sharesLine && n.peer.RTT >= nearbyZone:
			distant = true
		}
	}
	if !distant || b.isMostlyInZone() {
		return 0
	}
	gain := min((1+acceptedDelay)*float64(hosts), maxCrowdGain)
	return max(min(gain*inflow, wideRate), inflow, 1)
}

// awaitsStuckReader reports whether no neighbour has the piece for which a client waits, and nothing
// comes of the blob. The client would then get at least a share of the link from the origin.
func (o *originReads) awaitsStuckReader() bool {
	b := o.b
	p := b.firstAwaited()
	return int(p) < len(b.pieces) && b.needsOrigin(p) && o.now.Sub(max(b.price.heardAt, b.wantedAt)) > stillTime+o.busyTime()
}

// inflow returns how many bytes a second peers bring of the blobs of an origin. What other nodes
// are importing shows only when a piece is complete. So each is taken to get as much as this one,
// and to be about to complete a piece. That last guess is capped by the average rate of the pull.
func (e *env) inflow(s *originSpeed) float64 {
	var imports, unseen float64
	for _, b := range e.scheduled {
		if b.origin.ref.Registry != s.registry || !b.state.fetches() {
			continue
		}
		if b.requests.far == 0 && !b.avail.far.Has(b.firstAwaited()) {
			continue
		}
		importers := float64(b.imports.importers())
		unseen = max(unseen, (importers-1)*float64(b.layout.PieceSize))
		for _, r := range b.requests.all {
			if r.line > 0 && r.got > 0 {
				imports += r.speed.at(e.now) * importers
			}
		}
	}
	quiet := max(e.now.Sub(s.debt.inflow.updated), pause)
	overall := (s.debt.came + unseen) / max(s.debt.waited, pause).Seconds()
	return max(s.debt.inflow.at(e.now), imports, min(unseen/quiet.Seconds(), overall))
}

// missingBytes returns how much is missing of all blobs of the registry that are being fetched.
func (o *originReads) missingBytes() (n int64) {
	for _, b := range o.scheduled {
		if b.state.fetches() && b.origin.ref.Registry == o.ref.Registry {
			n += int64(b.missing) * b.layout.PieceSize
		}
	}
	return n
}

// tell notes that a probe begins, or its verdict, and tells that to the nodes of our zone.
func (o *originReads) tell(verdict Probe) {
	ev := &o.speed().evidence
	ev.since = o.now
	ev.note(o.now, verdict)
	o.tellWanting(func(n *neighbour) Message {
		if verdict.Digest = n.b.digest; n.peer.sharesLine {
			return verdict
		}
		return nil
	})
}

// handleProbe notes what a neighbour of our zone tells about the origin. The news may be about other
// blobs too, so it counts although this one is complete.
func (b *blob) handleProbe(from *member, msg Probe) {
	switch {
	case !from.sharesLine || b.origin.ref.Zero():
	case msg.Holds == 0: // it comes ahead of Hello
		b.origin.speed().evidence.hearFull(b.now, float64(msg.Inflow))
	case from.in(b) == nil:
	case !msg.Begins || !msg.Gains:
		b.origin.speed().evidence.adopt(b.now, msg)
	case !b.isFar(from):
		b.imports.pauseFor(msg.Holds)
	}
}

// adopt notes what a neighbour tells. So that a liar cannot make this node wait for ever, neighbours hold
// it back for at most MaxVerdictTime in a row, and not against evidence of a gain.
func (ev *evidence) adopt(now Time, v Probe) {
	if now > max(ev.until, ev.probeUntil).Add(pause) {
		ev.since = now
	}
	v.Holds = min(v.Holds, ev.since.Add(MaxVerdictTime).Sub(now))
	if v.Holds > 0 && (!ev.gains || now >= ev.until) {
		ev.note(now, v)
	}
}

func (ev *evidence) note(now Time, v Probe) {
	if v.Begins {
		ev.probeUntil = now.Add(v.Holds)
		return
	}
	ev.gains, ev.until, ev.inflow, ev.probeUntil = v.Gains, now.Add(v.Holds), float64(v.Inflow), 0
}

// noteFull notes, until some time, that an inflow fills the link. A low inflow is not remembered:
// if the origin was only slow for a moment, that error would cost much time.
func (ev *evidence) noteFull(until Time, inflow float64) {
	if inflow >= wideRate {
		ev.fullRate, ev.fullUntil = inflow, until
	}
}

// hearFull notes that a rate fills the link of a neighbour.
func (ev *evidence) hearFull(now Time, rate float64) { ev.heardFull, ev.heardAt = rate, now }

// fullAtNeighbour returns the rate that fills the link of a neighbour; 0 if none has told that lately.
func (ev *evidence) fullAtNeighbour(now Time) float64 {
	if now.Sub(ev.heardAt) > MaxVerdictTime {
		return 0
	}
	return ev.heardFull
}

// isFull reports whether an inflow is about as high as one that has filled this node's link.
func (ev *evidence) isFull(now Time, inflow float64) bool {
	return now < ev.fullUntil && (1+acceptedDelay)*inflow > ev.fullRate
}

// endProbe notes that a probe has ended without a verdict.
func (ev *evidence) endProbe() { ev.probeUntil = 0 }

// isOpen reports whether no verdict holds and no probe is under way.
func (ev *evidence) isOpen(now Time) bool { return now >= max(ev.probeUntil, ev.until) }

// confirms reports whether a verdict of gain holds.
func (ev *evidence) confirms(now Time) bool { return ev.gains && now < ev.until }

// refutes reports whether a probe has shown that the origin adds nothing, or may be about to.
func (ev *evidence) refutes(now Time) bool { return now < ev.probeUntil || now < ev.until && !ev.gains }
