package swarm

import (
	"slices"
	"time"
)

// If the nodes that could read a blob are in several zones, those that are clearly nearest to the
// registry read it, because the bytes pass their zone anyway. If the registry is equally far from
// all, the nodes in zones that want the blob read it. So such a node measures its round trip to a
// registry when it first needs a blob from there (ProbeOrigin), and tells the others
// (OriginDistance). A zone that has not told its distance counts as far. The hosts of a zone without
// a seed tell the seeds too, which leave the registry to them if they are clearly nearer.

// distances is how far one registry is from the zones.
type distances struct {
	own       time.Duration // 0: unknown
	askedAt   Time          // when the last measurement began; 0: never
	settledAt Time          // how long we wait for our first measurement, and for those of other seeds
	measured  bool          // the first measurement has ended, with or without success
	others    []zoneDistance
}

// zoneDistance is a round trip that another zone has reported. Those of seeds and hosts are kept
// apart. Otherwise each seed could find a host nearer than itself, and no seed would read.
type zoneDistance struct {
	zone string
	seed bool
	rtt  time.Duration
}

func (d zoneDistance) holdsFor(m *member) bool { return d.zone == m.Zone && d.seed == m.Seed }

// knows reports whether a seed or a host of another zone has told its distance.
func (ds *distances) knows(zone string) bool {
	return slices.ContainsFunc(ds.others, func(d zoneDistance) bool { return d.zone == zone })
}

const (
	// measureTime is how long a node waits for its first measurement.
	measureTime = 2 * time.Second
	// distanceMemory is how long a measurement holds. One that failed is repeated after refusalMemory.
	distanceMemory = 10 * time.Minute
	// leastGap is the least difference of two round trips that counts.
	leastGap = 5 * time.Millisecond
	// maxDistances is how many distances of other zones are kept. The oldest one is forgotten.
	maxDistances = 128
)

func (e *env) isFar(m *member) bool { return m.Zone != e.cfg.Zone }

// lacksSeed reports whether the zone of a member has no seed.
func (e *env) lacksSeed(m *member) bool {
	return !slices.ContainsFunc(e.members.allSeeds(), func(seed *member) bool { return seed.Zone == m.Zone })
}

func (e *env) distancesTo(ref OriginRef) *distances { return &e.origins.of(ref.Registry).distances }

// measureDistance makes sure that this node knows how far the origin of a blob is, if some of the
// nodes that could read it (readers) are in other zones. It does not measure for a manifest, because
// the probe asks /blobs/ for the digest, and would get a 404.
func (b *blob) measureDistance(ref OriginRef, readers []*member) {
	if ref.Zero() || b.isManifest() || !slices.ContainsFunc(readers, b.isFar) {
		return
	}
	ds := b.distancesTo(ref)
	holds := distanceMemory
	if ds.own == 0 {
		holds = refusalMemory
	}
	if ds.askedAt == 0 {
		ds.settledAt = b.now.Add(measureTime)
	}
	if ds.askedAt == 0 || b.now.Sub(ds.askedAt) >= holds {
		ds.askedAt = max(b.now, 1)
		b.emit(ProbeOrigin{Digest: b.digest, Origin: ref})
	}
}

// handleDistance notes the outcome of a measurement, and tells it to the other nodes that could
// read. Another seed that is equally near began its measurement a little earlier or later. So after
// its first measurement this node waits as long again for the results of the others, and longer if
// hosts are busy.
func (b *blob) handleDistance(e OriginProbed) {
	ds := b.distancesTo(e.Origin)
	if !ds.measured {
		ds.measured = true
		ds.settledAt = min(ds.settledAt, b.now.Add(b.now.Sub(ds.askedAt)+peerMargin*b.lag()))
	}
	for _, waiting := range b.scheduled {
		if b.me.Seed || len(waiting.discovery.willingSeeds()) == 0 { // else it leaves the origin to seeds
			waiting.wake = b.now
		}
	}
	if e.RTT == 0 {
		return
	}
	ds.own = e.RTT
	seedless := b.lacksSeed(b.me)
	for _, m := range b.members.all {
		comparesWithSeed := m.Seed && (b.me.Seed || seedless)
		neighbouringHost := !m.Seed && m.neighbourhoods != nil
		if b.isFar(m) && (comparesWithSeed || neighbouringHost) {
			b.send(m.ID, OriginDistance{Digest: b.digest, Origin: e.Origin, RTT: ds.own})
		}
	}
}

// learnDistance notes the distance that another node reports, and answers with our own.
func (e *env) learnDistance(from *member, msg OriginDistance) {
	if !e.isFar(from) || msg.RTT <= 0 {
		return
	}
	ds := e.distancesTo(msg.Origin)
	ds.others = slices.DeleteFunc(ds.others, func(d zoneDistance) bool { return d.holdsFor(from) })
	ds.others = append(ds.others[max(len(ds.others)+1-maxDistances, 0):], zoneDistance{from.Zone, from.Seed, msg.RTT})
	if !msg.Reply && ds.own > 0 {
		e.send(from.ID, OriginDistance{Digest: msg.Digest, Origin: msg.Origin, RTT: ds.own, Reply: true})
	}
}

// distanceOf returns how far a registry is from the zone of a member; 0 if that is unknown.
func (e *env) distanceOf(m *member, ref OriginRef) time.Duration {
	ds := e.distancesTo(ref)
	if !e.isFar(m) {
		return ds.own
	}
	if i := slices.IndexFunc(ds.others, func(d zoneDistance) bool { return d.holdsFor(m) }); i >= 0 {
		return ds.others[i].rtt
	}
	return 0
}

// nearest returns the nodes that are nearest to a registry. It drops a node whose distance is
// unknown, or is clearly greater than the least one: by half the round trip between this node and
// them. If no distance is known, it returns all nodes.
func (e *env) nearest(nodes []*member, ref OriginRef) []*member {
	var best *member
	var least time.Duration
	for _, m := range nodes {
		if d := e.distanceOf(m, ref); d > 0 && (best == nil || d < least) {
			best, least = m, d
		}
	}
	if best == nil {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(m *member) bool {
		d := e.distanceOf(m, ref)
		return d == 0 || d-least >= max(max(m.RTT, best.RTT)/2, leastGap)
	})
}

// isBehind reports whether the way from a member to a registry leads through the zone of another: it is
// longer by nearly the round trip between the two. One of them is this node.
func (e *env) isBehind(m, other *member, ref OriginRef) bool {
	nearer := e.distanceOf(other, ref)
	return nearer > 0 && e.distanceOf(m, ref)-nearer >= max(max(m.RTT, other.RTT)*9/10, leastGap)
}

// measures reports whether this node still waits for its first measurement of a registry.
func (e *env) measures(ref OriginRef) bool {
	ds := e.distancesTo(ref)
	return !ds.measured && e.now < ds.settledAt
}

// awaitsDistances reports whether this seed still waits for its first measurement of a registry, or
// for those of other nodes.
func (e *env) awaitsDistances(nodes []*member, ref OriginRef) bool {
	unknown := func(m *member) bool { return e.distanceOf(m, ref) == 0 }
	return e.measures(ref) || e.now < e.distancesTo(ref).settledAt && slices.ContainsFunc(nodes, unknown)
}

// readersFor returns the nodes that could read for a peer: the seeds, and the peer if its zone has none.
func (e *env) readersFor(asker *member) []*member {
	if !e.lacksSeed(asker) {
		return e.members.allSeeds()
	}
	return append(slices.Clone(e.members.allSeeds()), asker)
}

// leavesTo returns whether this seed leaves a registry to other seeds (OriginNearer) or to the zone of a
// peer (OriginAskerNearer). It returns 0 if the seed reads for that peer, which is in another zone.
func (e *env) leavesTo(asker *member, ref OriginRef) OriginErrorKind {
	seeds := e.nearest(e.members.allSeeds(), ref)
	inItsZone := func(m *member) bool { return m.Zone == asker.Zone }
	switch {
	case !slices.Contains(seeds, e.me) || slices.ContainsFunc(seeds, inItsZone):
		return OriginNearer
	case e.lacksSeed(asker) && e.isNearer(asker, ref):
		return OriginAskerNearer
	}
	return 0
}

// isNearer reports whether a peer is clearly nearer to a registry than this node. Our way is at most
// one round trip to the peer longer than its own. A much larger gap shows only that this host was busy.
func (e *env) isNearer(peer *member, ref OriginRef) bool {
	own := e.distanceOf(e.me, ref)
	isPlausible := own > 0 && own-e.distanceOf(peer, ref) <= 2*peer.RTT
	return isPlausible && !slices.Contains(e.nearest([]*member{e.me, peer}, ref), e.me)
}
