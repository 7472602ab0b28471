package swarm

import "time"

// A zone does not guess how fast its link is. While it reads from the origin, the pieces that enter
// it show what link and origin together can give. The zone is late once it has fallen clearly behind
// that pace. A weak origin makes no zone late, because reading from it raises no rate.

const (
	// sharedRate is the part of a single request's rate that a zone expects while it shares.
	sharedRate = 0.95
	// A zone may fall behind by lateTime, and by the round trips that imports need to get up to speed.
	// Pieces count when they are whole, so it may also lack latePieces, or two for each importer.
	lateTime, latePieces = 350 * time.Millisecond, 16
	// longPull is the number of stripes from which a pull affords measuring the pace again.
	longPull = 32
	// failedRate is the rate of a request that has brought nothing. It is not 0, which means unknown.
	failedRate = 1
)

// pace is how fast the blobs of one registry have entered our zone in a pull.
type pace struct {
	seenAt    Time  // when the zone was last found to lack pieces
	all       tally // while it lacked pieces, since it last kept its pace
	reading   tally // while this node also read from the origin
	reads     bool
	imports   speed         // of the pieces that this node has not read itself
	request   float64       // the best recent rate of a request to the origin; 0 while unknown
	requestAt time.Duration // reading.time when that was measured
	fastest   float64       // the best rate of a request in this pull
}

// tally is the bytes that have come in some time.
type tally struct {
	bytes int64
	time  time.Duration
}

// excuse forgets the zone's delay so far, because other zones are not its cause.
func (p *pace) excuse() { p.all = tally{} }

// noteWait notes that the zone lacks pieces now, and whether this node reads from the origin. A new
// pull begins with the rate of the last one, if that was a short while ago.
func (p *pace) noteWait(now Time, reads bool) {
	gap := now.Sub(p.seenAt)
	switch {
	case gap > distanceMemory || p.seenAt == 0:
		*p = pace{imports: speed{quick: true}}
	case gap > pullGap:
		*p = pace{imports: speed{quick: true}, request: p.request}
	case gap <= 5*tickInterval: // else it has lacked nothing meanwhile, or this host was held up
		p.all.time += gap
		if p.reads {
			p.reading.time += gap
		}
	}
	if p.rate() > 0 && float64(p.all.bytes) > p.rate()*p.all.time.Seconds() {
		p.all = tally{} // a good start must not hide a later wait
	}
	p.seenAt = max(now, 1)
	p.reads = reads
}

// notePiece counts a piece that has entered the zone. read says that this node has it from the origin.
func (p *pace) notePiece(now Time, n int64, read bool) {
	p.all.bytes += n
	if p.reads {
		p.reading.bytes += n
	}
	if !read {
		p.imports.add(now, n)
	}
}

// noteRequest notes the rate of a request to the origin. The best one counts for a second of reading.
func (p *pace) noteRequest(rate float64) {
	p.fastest = max(p.fastest, rate)
	if rate > p.request || p.reading.time-p.requestAt > time.Second {
		p.request, p.requestAt = rate, p.reading.time
	}
}

// noteFailure notes that the origin has sent nothing. The zone is then not late for some minutes,
// unless the origin sends again.
func (p *pace) noteFailure() {
	p.request = failedRate
	p.requestAt = 0
	p.reading = tally{}
}

// rate returns the pace in bytes a second; 0 while unknown. A few pieces of those that came while this
// node was reading may have been nearly whole before.
func (p *pace) rate() float64 {
	if p.request == 0 {
		return 0
	}
	return max(sharedRate*p.request, meanRate(p.reading.bytes-leastPieces*MinPieceSize, p.reading.time))
}

// isUnderrated reports whether imports alone beat a pace that rests on a moment of reading, in which
// TCP was still starting. That does not hold after a failure.
func (p *pace) isUnderrated(now Time) bool {
	return p.request > failedRate && p.reading.time < roundTime && p.rate() < p.imports.at(now)
}

// timeRequest notes the rate of a fetch that has brought a piece. Its first piece has waited for TCP's
// slow start, so that one counts only as long as nothing else is known.
func (o *originReads) timeRequest(f *fetch, p PieceIndex) {
	_, n := o.b.layout.Span(p)
	pace := &o.speed().pace
	if p == f.first {
		f.firstAt = o.now
	}
	switch trip := o.distanceOf(o.me, o.ref); {
	case n < MinPieceSize || f.deferred:
	case p > f.first:
		pace.noteRequest(float64(int64(p-f.first)*n) / max(o.now.Sub(f.firstAt), handling).Seconds())
	case pace.request == 0:
		pace.noteRequest(float64(n) / max(f.speed.lasted(o.now)-coldTrips*trip, trip, handling).Seconds())
	}
}

// isZoneLate reports whether our zone has fallen behind its pace, and imports would need long for the
// bytes that it lacks of all blobs.
func (o *originReads) isZoneLate() bool {
	p := &o.speed().pace
	var missing int64
	var blobs float64
	for b := range o.blobsOfRegistry {
		missing += b.outsideBytes()
		blobs++
	}
	rest := timeFor(missing, p.imports.at(o.now)+1)
	waited := p.all.time - o.stretched(importTrips*o.importTrip())
	if p.rate() == 0 {
		return waited > o.stretched(slack) && rest > slack // it is worth measuring
	}
	if p.isUnderrated(o.now) && missing > longPull*o.cfg.StripeBytes && rest > lastResort {
		return true // a few requests measure it better, and cost little of so long a pull
	}
	underWay := int64(max(latePieces, 2*min(o.b.imports.importers(), o.cfg.Importers))) * o.b.layout.PieceSize
	lags := func(requests float64, by time.Duration) bool {
		rate := o.limited(min(p.rate(), requests*max(p.fastest, p.request)))
		return int64(rate*(waited-o.stretched(by)).Seconds())-p.all.bytes > underWay
	}
	// A caching proxy would get what one request for each blob brings. But our requests may have shared
	// the link when they were timed, so a long delay counts against what several of them bring.
	return rest > lateTime && (lags(min(blobs, catchUpRequests), lateTime) || lags(catchUpRequests, nearlyDone))
}

// importTrip returns the round trip to the origin or to the nearest other zone, whichever is longer.
func (o *originReads) importTrip() time.Duration {
	var nearest time.Duration
	for _, s := range o.b.imports.sources {
		if nearest == 0 || s.path.rtt < nearest {
			nearest = s.path.rtt
		}
	}
	return max(nearest, o.distanceOf(o.me, o.ref))
}
