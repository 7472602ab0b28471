package swarm

import (
	"cmp"
	"slices"
	"time"
)

// originSpeeds is how fast origins send, by registry. Each node measures what it gets and tells its
// neighbours (OriginSpeed). So those who wait for peers know what the origin would give them.
type originSpeeds struct{ all []*originSpeed }

// originSpeed is what one origin gives, in bytes a second, and what our readers have got instead.
type originSpeed struct {
	registry      string
	own           speed          // what this node reads
	readers       []originReader // the other nodes that read from it now
	mine          float64        // what this node got when it last read; 0 while unknown
	probed        float64        // the most that its probes have shown
	guessed       float64        // the most that they have suggested: see noteProbe
	near, far     float64        // what a node of our zone, and of another, usually gets; 0 while unknown
	most          float64        // the most that the nodes of our zone got together
	mostReaders   int            // the most of them that have read at a time
	told          float64        // the rate that the neighbours were told last
	toldAt        Time
	pieceTime     time.Duration // between the last two pieces of a fetch; 0 while unknown
	path          path
	connections   connections
	distances     distances
	evidence      evidence
	probes        probes
	fastest       originReader // of the other nodes of our zone that have read lately
	outpacedBy    PeerID       // this node leaves the origin to that one
	outpacedUntil Time         // until then
	widths        widths
	hold          importHold
	debt          debt
	images        []*imageDebt
}

// originReader is another node that reads from an origin.
type originReader struct {
	id        PeerID
	near      bool
	rate      float64
	since, at Time // when we first heard of it, and last
}

const (
	// assumedSpeed is how fast an origin sends as long as nobody knows.
	assumedSpeed = 25e6
	// maxSpeed is the highest speed that a node may tell.
	maxSpeed = 100e9
	// maxOrigins is how many registries originSpeeds knows. The oldest one is forgotten.
	maxOrigins = 32
	// A reading of firstSpan, or of measuredBytes, shows how fast an origin sends at least: a new
	// connection is slow. Only one of fullSpan shows that it sends no faster.
	firstSpan, fullSpan = 300 * time.Millisecond, 2 * time.Second
	measuredBytes       = 1 << 20
	// rateMemory is how long it counts what a node said about how fast it reads.
	rateMemory = 3 * time.Second
	// mineMemory is for how long what this node got limits the estimate: its own link may be the
	// narrow one.
	mineMemory = time.Minute
)

// of returns what is known about a registry.
func (os *originSpeeds) of(registry string) *originSpeed {
	i := slices.IndexFunc(os.all, func(s *originSpeed) bool { return s.registry == registry })
	if i >= 0 {
		return os.all[i]
	}
	if len(os.all) == maxOrigins {
		os.all = slices.Delete(os.all, 0, 1)
	}
	s := &originSpeed{registry: registry}
	os.all = append(os.all, s)
	return s
}

// known reports whether anybody has measured the origin.
func (s *originSpeed) known() bool { return s.near+s.far+s.told > 0 }

// share returns how fast the origin sends to this node, or would probably send if it read too.
func (s *originSpeed) share(now Time) float64 {
	others := cmp.Or(s.near, s.far, s.told, assumedSpeed)
	if total, n := s.total(now, true); n > 0 { // their line may be full: two readers would have to share it
		others = min(others, max(s.most, total)/float64(max(n, 2)))
	}
	if s.evidence.confirms(now) { // the readers' own links were the limit
		others = max(others, s.probed)
	}
	switch lasted := s.own.lasted(now); {
	case lasted >= fullSpan:
		return s.own.at(now)
	case s.mine > 0 && now.Sub(s.own.updated) < mineMemory:
		return min(s.mine, others)
	case lasted >= firstSpan:
		return max(s.own.at(now), others)
	}
	return others
}

// beginReading is called when the origin answers. After a long pause TCP starts slowly again, so the
// earlier reading must not make this one look settled.
func (s *originSpeed) beginReading(now Time) {
	if !s.own.running && now.Sub(s.own.updated) > rateMemory {
		s.own = speed{}
	}
	s.own.start(now)
}

// reading reports whether this node reads from the origin, or did so a moment ago.
func (s *originSpeed) reading(now Time) bool {
	return s.own.running || s.own.updated > 0 && now.Sub(s.own.updated) < pause
}

// total returns what the n other nodes that read now get together: those of our zone, or of all others.
func (s *originSpeed) total(now Time, near bool) (total float64, n int) {
	for _, r := range s.readers {
		if r.near == near && now.Sub(r.at) <= rateMemory {
			total, n = total+r.rate, n+1
		}
	}
	return total, n
}

// learn notes how fast another node reads now; 0: it has stopped.
func (s *originSpeed) learn(now Time, id PeerID, near bool, rate float64) {
	since := now
	if i := slices.IndexFunc(s.readers, func(r originReader) bool { return r.id == id }); i >= 0 {
		since = s.readers[i].since
	}
	s.readers = slices.DeleteFunc(s.readers, func(r originReader) bool { return r.id == id || now.Sub(r.at) > rateMemory })
	if rate <= 0 {
		return
	}
	r := originReader{id, near, rate, since, now}
	s.readers = append(s.readers, r)
	if near && (rate > s.fastest.rate || now.Sub(s.fastest.at) > mineMemory) {
		s.fastest = r
	}
	s.note(near, rate, now.Sub(since))
	total, n := s.total(now, true)
	if s.own.running {
		total += s.own.at(now)
	}
	s.most, s.mostReaders = max(s.most, total), max(s.mostReaders, n)
	s.widths.raise(total)
}

// note notes how fast a node has read for some time. A short reading only raises the estimate.
func (s *originSpeed) note(near bool, rate float64, lasted time.Duration) {
	switch full := lasted >= fullSpan; {
	case near && (full || rate > max(s.near, farCertainty*s.far)):
		s.near = rate
	case !near && (full || rate > s.far):
		s.far = rate
	}
}

// noteProbe notes that the origin has sent a probe at a rate. If only TCP has held it back, the
// origin is taken to send twice as much, until a later probe finds a limit.
func (s *originSpeed) noteProbe(rate float64, heldByTCP bool) {
	if heldByTCP {
		rate *= 2
		s.guessed = max(s.guessed, rate)
	}
	s.near, s.probed = max(s.near, rate), max(s.probed, rate)
	s.widths.raise(rate)
}

// dropGuess undoes the doubling of noteProbe in the estimates that still rest on it.
func (s *originSpeed) dropGuess() {
	for _, rate := range []*float64{&s.near, &s.probed, &s.widths.own} {
		if *rate == s.guessed {
			*rate /= 2
		}
	}
	s.guessed = 0
}

// speed returns what is known about the speed of the blob's origin.
func (o *originReads) speed() *originSpeed { return o.origins.of(o.ref.Registry) }

// rate returns how fast the blob's origin would send to this node.
func (o *originReads) rate() float64 {
	return o.limited(min(o.expectedShare(), o.shareBehindNAT()))
}

// provenLink returns the highest rate at which this node itself has received, from its zone or the origin.
// The rate of the path counts for less: it is too high if several pieces have ended together.
func (o *originReads) provenLink() float64 {
	return max(o.bestNear.rate, o.speed().path.rate()/clearGain, o.speed().probed)
}

// limited returns how much of a rate the limits of this node allow.
func (e *env) limited(rate float64) float64 {
	if e.host.Limit > 0 {
		rate = min(rate, float64(e.host.Limit))
	}
	return max(rate, 1)
}

// handleSpeed notes how fast a neighbour reads from the origin.
func (o *originReads) handleSpeed(from *member, msg OriginSpeed) {
	near, rate := from.Zone == o.cfg.Zone, min(float64(msg.Rate), maxSpeed)
	if msg.Past {
		o.speed().note(near, rate, 0)
	} else {
		o.speed().learn(o.now, from.ID, near, rate)
	}
	if near {
		o.speed().widths.raise(rate)
	} else {
		o.speed().widths.learn(o.now, from, rate, msg.Past)
	}
	if rate == 0 {
		o.retryStripesOf(from)
	}
}

// retryStripesOf claims again the stripes of a node that has stopped reading: it may have given them
// back.
func (o *originReads) retryStripesOf(m *member) {
	m.own().releasesUntil = o.now.Add(claimRetry / 2)
	for _, b := range o.scheduled {
		b.claims.retryStripesOf(m.ID)
	}
}

// measureSpeed counts n bytes from the origin. The usual speed changes only if they complete a
// piece, so that a connection that crawls does not become the measure of others.
func (o *originReads) measureSpeed(n int64, complete bool) {
	if o.noRange {
		return // the driver may have read the whole blob before it reports the first piece
	}
	s := o.speed()
	s.own.add(o.now, n)
	rate, lasted := s.own.at(o.now), s.own.lasted(o.now)
	if lasted < firstSpan {
		return
	}
	if complete {
		s.note(true, rate, lasted)
		if lasted >= fullSpan {
			s.mine = rate
		}
	}
	if rate > s.told*1.25 || rate < s.told*0.8 || o.now.Sub(s.toldAt) > rateMemory/2 {
		o.tellSpeed(rate)
	}
}

// endSpeed is called when a fetch has ended. After the last one this node no longer counts among
// those that read from the origin. It also tells the rate of a short reading: slower nodes stand back then.
func (o *originReads) endSpeed() {
	s := o.speed()
	if !s.own.running || o.countFetches() > 0 {
		return
	}
	if rate := s.own.at(o.now); s.own.bytes >= measuredBytes && (s.told == 0 || rate > s.near) {
		s.note(true, rate, 0)
		o.tellSpeed(rate)
	}
	s.own.stop(o.now)
	s.connections.pause()
	if s.told > 0 {
		o.tellSpeed(0)
	}
}

// tellSpeed tells all neighbours that want a blob of the same registry how fast this node reads
// from there.
func (o *originReads) tellSpeed(rate float64) {
	s := o.speed()
	s.told, s.toldAt = rate, o.now
	o.tellWanting(func(n *neighbour) Message { return OriginSpeed{Digest: n.b.digest, Rate: int64(rate)} })
}

// introduce tells a new neighbour what this node knows of the origin's speed. That goes ahead of Hello,
// after which the neighbour may begin to read.
func (o *originReads) introduce(n *neighbour) {
	s := o.speed()
	rate := s.near
	if !n.near {
		rate = s.widths.own
	}
	if rate > 0 && !o.ref.Zero() {
		o.send(n.peer.ID, OriginSpeed{Digest: o.b.digest, Rate: int64(rate), Past: true})
	}
	if ev := &s.evidence; n.near && o.now < ev.fullUntil {
		o.send(n.peer.ID, Probe{Digest: o.b.digest, Inflow: int64(ev.fullRate)})
	}
	if s.told > 0 && !n.near {
		o.send(n.peer.ID, OriginSpeed{Digest: o.b.digest, Rate: int64(s.told)})
	}
}

// tellWanting sends a message to each peer that wants a blob of the same registry, unless it is nil.
func (o *originReads) tellWanting(message func(*neighbour) Message) {
	var told []PeerID
	for _, b := range o.scheduled {
		for _, n := range b.neighbours.all {
			if b.origin.ref.Registry != o.ref.Registry || !n.wants || slices.Contains(told, n.peer.ID) {
				continue
			}
			if msg := message(n); msg != nil {
				told = append(told, n.peer.ID)
				o.send(n.peer.ID, msg)
			}
		}
	}
}
