package swarm

import "time"

// Hosts judge the origin's speed by how fast their seeds read. But the limit may be a seed's own
// link: then the seed sends no piece much faster than it reads. A host with a wider link probes
// whether the origin would send more, and takes over if it does (takeover.go).

const (
	// assumedLink is the rate, in bytes a second, that a host expects of its link while it can ask
	// only seeds.
	assumedLink = 500e6
	// leastPieces is how many pieces an idle host needs from a seed to judge its link.
	leastPieces = 4
)

// bestRate is the rate of the quickest of some pieces. The link carries at least that.
type bestRate struct {
	rate   float64 // bytes a second
	pieces int
}

func (b *bestRate) note(bytes int64, took time.Duration) {
	if took > 0 {
		b.rate, b.pieces = max(b.rate, float64(bytes)/took.Seconds()), b.pieces+1
	}
}

// seedsAreTooSlow reports whether the links of our seeds will make the pull late, and this host would
// get more from the origin. It begins a probe if nobody knows that.
func (pr *price) seedsAreTooSlow() bool {
	o := &pr.b.origin
	s := o.speed()
	if o.me.Seed || len(s.readers) == 0 {
		return false
	}
	link := o.linkRate()
	read, since := o.rateOfNarrowSeeds(link)
	if read == 0 || link < clearGain*read {
		return false
	}
	if rank, _ := pr.crowd(); o.now.Sub(since) < time.Duration(rank)*turnTime {
		return false
	}
	start, unread := startTrips*max(s.probes.rtt, s.distances.own), o.unreadBytes()
	rest, directly := timeFor(unread, read), start+timeFor(int64(s.debt.came)+o.missingBytes(), link)
	if s.debt.counted+rest < directly+time.Duration(o.slowdown()*float64(slack)) || rest < 2*start+timeFor(unread, link) {
		return false
	}
	if s.evidence.isOpen(o.now) && !s.evidence.isFull(o.now, read) {
		o.probe(0)
	}
	reached := s.probes.rtt > 0 // a probe that fails counts as a gain too
	return reached && s.evidence.confirms(o.now)
}

// linkRate estimates how many bytes a second this host can receive.
func (o *originReads) linkRate() float64 {
	if o.b.neighbours.countNear() <= len(o.speed().readers) {
		return o.limited(max(o.bestNear.rate, assumedLink))
	}
	return o.limited(o.bestNear.rate)
}

// rateOfNarrowSeeds returns how fast the origin is read, and since when, if all readers are seeds of
// our zone whose links are full and narrower than ours. Otherwise it returns 0.
func (o *originReads) rateOfNarrowSeeds(link float64) (rate float64, since Time) {
	least := int(leastPieces * o.slowdown() * o.slowdown()) // busy hosts delay most pieces, at both ends
	for _, r := range o.speed().readers {
		m := o.member(r.id)
		if m == nil || o.now.Sub(r.at) > rateMemory {
			continue
		}
		if !r.near || !m.Seed || m.best.pieces < least || m.best.rate > min(2*r.rate, link/clearGain) {
			return 0, 0
		}
		rate, since = rate+r.rate, max(since, r.since)
	}
	return rate, since
}
