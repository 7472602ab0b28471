package swarm

import (
	"cmp"
	"slices"
	"time"
)

// originSpeeds is how fast origins send, by registry. Each node measures what it gets and tells its
// neighbours (OriginSpeed). So those who wait for peers know what the origin would give them.
type originSpeeds struct{ all []*originSpeed }

// originSpeed is what one origin gives, in bytes a second.
type originSpeed struct {
	registry    string
	own         speed   // what this node reads
	near        float64 // what a node of our zone usually gets; 0 while unknown
	told        float64 // the rate that the neighbours were told last
	toldAt      Time
	pieceTime   time.Duration // between the last two pieces of a fetch; 0 while unknown
	inflow      speed         // how fast its blobs come in, from peers and as first copies
	path        path
	connections connections
	distances   distances
	pace        pace
}

const (
	// assumedSpeed is how fast an origin sends as long as nobody knows.
	assumedSpeed = 25e6
	// maxSpeed is the highest speed that a node may tell.
	maxSpeed = 100e9
	// maxOrigins is how many registries originSpeeds knows. The oldest one is forgotten.
	maxOrigins = 32
	// A measurement over firstSpan, or over measuredBytes, gives only a lower bound for the
	// origin's speed, because a new connection is slow. Only a measurement over fullSpan shows that
	// the origin sends no faster.
	firstSpan, fullSpan = 300 * time.Millisecond, 2 * time.Second
	measuredBytes       = 1 << 20
	// rateMemory is how long a node's report of its reading speed stays valid.
	rateMemory = 3 * time.Second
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
	s := &originSpeed{registry: registry, inflow: speed{quick: true}}
	os.all = append(os.all, s)
	return s
}

// beginReading is called when the origin answers. After a long pause TCP starts slowly again, so the
// earlier reading must not make this one look settled.
func (s *originSpeed) beginReading(now Time) {
	if !s.own.running && now.Sub(s.own.updated) > rateMemory {
		s.own = speed{}
	}
	s.own.start(now)
}

// speed returns what is known about the speed of the blob's origin.
func (o *originReads) speed() *originSpeed { return o.origins.of(o.ref.Registry) }

// rate returns how fast the blob's origin would send to this node.
func (o *originReads) rate() float64 {
	return o.limited(cmp.Or(o.speed().near, assumedSpeed))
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
	rate := min(float64(msg.Rate), maxSpeed)
	s := o.speed()
	readsNow := rate > 0 && !msg.Past
	from.own().readsOrigin = readsNow
	if from.sharesLink && (readsNow || rate > s.near) {
		s.near = rate
	}
	if from.sharesLink && readsNow {
		s.pace.noteRequest(0.8 * rate) // reports scatter, and the highest one stays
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
	rate := s.own.at(o.now)
	lasted := s.own.lasted(o.now)
	tellsFirst := s.toldAt == 0 && s.own.bytes >= measuredBytes // this node may hang before firstSpan
	if lasted < firstSpan && !tellsFirst {
		return
	}
	if complete && (lasted >= fullSpan || rate > s.near) {
		s.near = rate
	}
	if rate > s.told*1.25 || rate < s.told*0.8 || o.now.Sub(s.toldAt) > rateMemory/2 {
		o.tellSpeed(rate)
	}
}

// endSpeed is called when a fetch has ended. After the last fetch it tells the neighbours that this
// node has stopped reading. Before that it tells them the rate, if the reading was too short to
// have told it or was faster than usual.
func (o *originReads) endSpeed() {
	s := o.speed()
	if !s.own.running || o.countFetches() > 0 {
		return
	}
	if rate := s.own.at(o.now); s.own.bytes >= measuredBytes && (s.told == 0 || rate > s.near) {
		s.near = max(s.near, rate)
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
	var told []PeerID
	for _, b := range o.scheduled {
		for _, n := range b.neighbours.all {
			if b.origin.ref.Registry == o.ref.Registry && n.asks && !slices.Contains(told, n.peer.ID) {
				told = append(told, n.peer.ID)
				o.send(n.peer.ID, OriginSpeed{Digest: b.digest, Rate: int64(rate)})
			}
		}
	}
}

// startTime returns how long a node has to read until it reaches the rate of its link.
func (s *originSpeed) startTime() time.Duration {
	return firstSpan + 2*coldTrips*max(s.distances.own, s.path.rtt)
}

// introduce tells a new neighbour of our zone how fast the origin has sent, and what races have cost.
func (o *originReads) introduce(n *neighbour) {
	if b := o.b; b.spent > 0 && n.peer.sharesLink {
		o.send(n.peer.ID, Race{Digest: b.digest, Spent: b.spent, Hops: maxHops})
	}
	if rate := o.speed().near; rate > 0 && n.near && !o.ref.Zero() {
		o.send(n.peer.ID, OriginSpeed{Digest: o.b.digest, Rate: int64(rate), Past: true})
	}
}
