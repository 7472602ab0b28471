package swarm

import (
	"slices"
	"time"
)

// A registry in a cloud is about as far from a site behind a thin line as from the head office. What
// the site reads has to leave it again by that line, and holds up all others. So thin zones leave the
// registry to wide ones. A node remembers how much its own zone has got, and tells that to other zones
// with each pull. Only the first pull has to find it out.

// widths is how many bytes a second one registry sends to each zone.
type widths struct {
	own       float64 // to ours; 0: unknown
	settledAt Time    // when ours had last read for long enough to get no more; 0: never
	fellAt    Time    // when ours was last found to be wide no longer; 0: never
	told      float64 // the rate that tellWidth has told last
	claims    []widthClaim
}

// widthClaim is what a node of another zone has told last about its zone.
type widthClaim struct {
	id   PeerID
	zone string
	rate float64
	at   Time
}

// widthSpan is the least time over which a width is measured: a thin line may let a burst pass.
const widthSpan = 100 * time.Millisecond

// wideRate is the rate, in bytes a second, from which on a line or link is wide. Others are thin.
const wideRate = 30e6

// raise notes that our zone gets at least a rate.
func (ws *widths) raise(rate float64) { ws.own = max(ws.own, rate) }

// settle notes that our zone gets no more than a rate. It has fallen only if it was clearly wide: the
// rates that several readers have told may add up to a little more than their line carries.
func (ws *widths) settle(now Time, rate float64) {
	if ws.own >= (1+acceptedDelay)*wideRate && rate < wideRate {
		ws.fellAt = max(now, 1)
	}
	ws.own, ws.settledAt = rate, max(now, 1)
}

// isRecent reports whether a time, which is 0 for never, is less than distanceMemory ago.
func isRecent(t, now Time) bool { return t != 0 && now.Sub(t) < distanceMemory }

// learn notes what a node of another zone tells. How fast it reads now says only how wide its zone is
// at least.
func (ws *widths) learn(now Time, from *member, rate float64, past bool) {
	if i := slices.IndexFunc(ws.claims, func(c widthClaim) bool { return c.id == from.ID }); i >= 0 {
		if !past && rate < ws.claims[i].counts(now) {
			return
		}
		ws.claims = slices.Delete(ws.claims, i, i+1)
	}
	ws.claims = append(ws.claims[max(len(ws.claims)+1-maxDistances, 0):], widthClaim{from.ID, from.Zone, rate, now})
}

// counts returns the rate of a claim, or 0 if that is old: else two zones might each leave the registry
// to the other.
func (c widthClaim) counts(now Time) float64 {
	if now.Sub(c.at) > mineMemory {
		return 0
	}
	return c.rate
}

// widthOf returns how fast the blob's origin sends to a zone; 0 if that is unknown.
func (o *originReads) widthOf(zone string) (rate float64) {
	ws := &o.speed().widths
	if zone == o.cfg.Zone {
		return ws.own
	}
	for _, c := range ws.claims {
		if c.zone == zone {
			rate = max(rate, c.counts(o.now))
		}
	}
	return rate
}

// isThin reports whether a zone has proved thin, and another gets a rate that is wide and clearly higher.
// If ours has only just become thin, the registry is the more likely cause.
func (o *originReads) isThin(zone string, other float64) bool {
	rate, fell := o.widthOf(zone), zone == o.cfg.Zone && isRecent(o.speed().widths.fellAt, o.now)
	return rate > 0 && rate < wideRate && other >= max(wideRate, 2*rate) && !fell
}

// bestWidth returns the highest width of the zones of some nodes.
func (o *originReads) bestWidth(nodes []*member) (best float64) {
	for _, m := range nodes {
		best = max(best, o.widthOf(m.Zone))
	}
	return best
}

// widest returns those of some readers that need not leave the origin to a wider zone.
func (o *originReads) widest(readers []*member) []*member {
	best := o.bestWidth(readers)
	return slices.DeleteFunc(slices.Clone(readers), func(m *member) bool { return o.isThin(m.Zone, best) })
}

// trails reports whether our zone is thin for sure, and one of some readers is in a wide zone.
func (o *originReads) trails(readers []*member) bool {
	return isRecent(o.speed().widths.settledAt, o.now) && o.isThin(o.cfg.Zone, o.bestWidth(readers))
}

// measureWidth notes how fast the registry has sent since it began to answer a fetch.
func (o *originReads) measureWidth(f *fetch) {
	if s := o.speed(); o.b.size > firstProbe && !o.noRange {
		took := max(f.speed.lasted(o.now), s.distances.own, widthSpan)
		s.widths.raise(float64(s.path.delivered-f.deliveredBefore) / took.Seconds())
		if s.startsSlowly() {
			s.widths.raise(s.path.rate())
		}
		o.tellWidth()
	}
}

// partlyReadBytes estimates how much has come of the pieces that the registry is sending: half of
// each. A path counts a piece at its end, so these bytes would make a later fetch look too quick.
func (o *originReads) partlyReadBytes() (n int64) {
	for _, b := range o.scheduled {
		for _, f := range b.origin.fetches {
			if f.speed.lasted(o.now) > 0 && f.left() > 0 && b.origin.ref.Registry == o.ref.Registry {
				n += min(b.size, b.layout.PieceSize) / 2
			}
		}
	}
	return n
}

// tellWidth tells the neighbours if our zone has become wide or thin, or a thin one gets twice or half
// of what they have heard.
func (o *originReads) tellWidth() {
	ws := &o.speed().widths
	wide := ws.own >= wideRate
	changed := wide != (ws.told >= wideRate) || !wide && (ws.own > 2*ws.told || 2*ws.own < ws.told)
	if changed && o.b.neighbours.metOtherZone {
		ws.told = ws.own
		o.tellWanting(func(n *neighbour) Message { return OriginSpeed{Digest: n.b.digest, Rate: int64(ws.own), Past: true} })
	}
}

// settleWidth notes what our zone gets from the origin, once one of its nodes has read for longer
// than TCP needs to start. A busy host cannot tell: it may be the limit itself.
func (o *originReads) settleWidth() {
	if o.isBusy() {
		return
	}
	s := o.speed()
	others, _ := s.total(o.now, true)
	isOld := func(r originReader) bool {
		return r.near && o.now.Sub(r.at) <= rateMemory && o.now.Sub(r.since)+2*firstSpan >= s.startTime()
	}
	switch {
	case others+s.ownRate(o.now) < wideRate && s.hold.rate(o.now) >= wideRate:
		// The line is wide. Imports take a part of it, or the origin is slow.
	case s.own.lasted(o.now) >= s.startTime():
		s.widths.settle(o.now, others+s.ownRate(o.now))
		o.tellWidth()
	case !s.own.running && slices.ContainsFunc(s.readers, isOld):
		s.widths.settle(o.now, max(others, s.widths.own))
	}
}

// startTime returns how long a node has to read until its rate is that of its line.
func (s *originSpeed) startTime() time.Duration {
	return firstSpan + 2*coldTrips*max(s.distances.own, s.path.rtt)
}

// startsSlowly reports whether the origin is so far away that the average rate of a short reading
// shows mostly TCP's slow start.
func (s *originSpeed) startsSlowly() bool { return startTrips*s.distances.own > firstSpan }

// ownRate returns how fast this node reads now.
func (s *originSpeed) ownRate(now Time) float64 { return max(s.own.at(now), s.path.rate()) }

// isLimitedByDistance reports whether this node reads about as much in a round trip as a connection can
// carry. A low rate then says nothing about its line.
func (s *originSpeed) isLimitedByDistance(now Time) bool {
	return fillsConnection(s.ownRate(now), s.distances.own)
}
