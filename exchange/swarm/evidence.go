package swarm

import (
	"math"
	"time"
)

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

	probeUntil Time          // a probe is under way, here or at a neighbour, and is waited for until then
	rtt        time.Duration // of the last probe
	next       int64         // bytes of the next probe, if the last one was too short to tell; else 0
	spent      int64         // bytes of the probes for this verdict
}

const (
	// firstProbe is the size of the first probe in bytes. Each further one is four times as large.
	firstProbe = 128 << 10
	// probeCost is how many times as many bytes peers bring before a verdict without gain ends.
	probeCost = 1000
	// MaxVerdictTime is how long a verdict holds at most, and probeWait how long others wait for one.
	MaxVerdictTime, probeWait = 2 * time.Minute, 2 * time.Second
	// firstFlight is how many bytes a new TCP connection sends in its first round trip.
	firstFlight = 14600
	// leastProbeTime is the shortest probe that shows a limit: a host may pause for a moment.
	leastProbeTime = 25 * time.Millisecond
)

// gains reports whether there is evidence that the origin would add to what peers bring. If nobody
// knows, it begins a probe.
func (o *originReads) gains() bool {
	s := o.speed()
	ev, inflow := &s.evidence, o.inflow(s)
	bytes := max(ev.next, firstProbe)
	switch {
	case o.now.Sub(s.debt.inflow.updated) > pause, inflow < SlowRate/2 && s.debt.waited > fullSpan:
		return true // the link is idle
	case o.awaitsStuckReader():
		return true
	case s.reading(o.now) && s.own.at(o.now) > inflow/2:
		return true // this node sees it for itself
	case o.now < ev.probeUntil:
		return false
	case o.now < ev.until && inflow > ev.inflow/4 && s.debt.inflow.at(o.now) < 4*ev.inflow:
		return ev.gains
	case timeFor(o.missingBytes(), inflow) < slack/2+2*coldTrips*ev.rtt:
		return false // the peers are nearly done
	case o.b.size <= bytes:
		return true // it costs no more than the probe
	}
	o.emit(ProbeOrigin{Digest: o.b.digest, Origin: o.ref, Bytes: bytes})
	ev.spent += bytes
	o.tell(Probe{Begins: true, Holds: min(probeWait+timeFor(16*bytes, inflow), MaxVerdictTime)})
	return false
}

// awaitsStuckReader reports whether no neighbour has the piece for which a client waits, and nothing
// comes of the blob. The client would then get at least a share of the link from the origin.
func (o *originReads) awaitsStuckReader() bool {
	b := o.b
	p := b.firstAwaited()
	return int(p) < len(b.pieces) && b.needsOrigin(p) && o.now.Sub(max(b.price.heardAt, b.wantedAt)) > stillTime+o.busyTime()
}

// inflow returns how many bytes a second peers bring of the blobs of an origin. What other nodes are
// importing shows only when a piece is complete, so each is taken to get as much as this one.
func (e *env) inflow(s *originSpeed) float64 {
	var imports float64
	for _, b := range e.scheduled {
		if b.requests.far == 0 || b.origin.ref.Registry != s.registry {
			continue
		}
		for _, r := range b.requests.all {
			if r.line > 0 && r.got > 0 {
				imports += r.speed.at(e.now) * float64(b.imports.importers())
			}
		}
	}
	return max(s.debt.inflow.at(e.now), imports)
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

// handleProbe judges a probe. A client of the origin would have several connections, so it gains if
// one brings half as much as all peers. If it brings less although TCP's slow start has not held it
// up, it does not. Else the probe was too short.
func (o *originReads) handleProbe(e OriginProbed) {
	s := o.origins.of(e.Origin.Registry)
	ev, inflow := &s.evidence, o.inflow(s)
	ev.rtt = e.RTT
	slowStart := time.Duration(math.Log2(1+float64(e.Bytes)/float64(firstFlight+max(ev.spent-e.Bytes, 0))) * float64(e.RTT))
	switch {
	case e.Took == 0 || e.Took < timeFor(e.Bytes, inflow/2): // if it has failed, a request will show why
		ev.next, ev.spent = 0, 0
		o.tell(Probe{Gains: true, Inflow: int64(inflow), Holds: mineMemory})
	case e.Took-slowStart > max(min(timeFor(e.Bytes, inflow/2), slowStart), e.RTT, leastProbeTime):
		o.tell(Probe{Inflow: int64(inflow), Holds: min(timeFor(probeCost*ev.spent, inflow), MaxVerdictTime)})
		ev.next, ev.spent = 0, 0
	default:
		ev.next, ev.probeUntil = 4*e.Bytes, 0
	}
	o.b.work()
}

// tell notes that a probe begins, or its verdict, and tells that to the nodes of our zone.
func (o *originReads) tell(verdict Probe) {
	ev := &o.speed().evidence
	ev.since = o.now
	ev.note(o.now, verdict)
	o.tellWanting(func(n *neighbour) Message {
		if verdict.Digest = n.b.digest; n.near {
			return verdict
		}
		return nil
	})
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

// refutes reports whether a probe has shown that the origin adds nothing, or may be about to.
func (ev *evidence) refutes(now Time) bool { return now < ev.probeUntil || now < ev.until && !ev.gains }
