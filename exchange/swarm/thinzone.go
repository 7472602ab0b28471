package swarm

import (
	"math"
	"slices"
	"time"
)

// Until they know each other's widths, all zones share the reading of a registry in a cloud. A wide
// zone soon lacks only the pieces that thin zones have read, and they may need seconds to send them.
// So the wide zone reads these pieces again, once it is behind a direct pull.

// thinTrips is how many round trips imports need to fill a thin line.
const thinTrips = 8

// intake is how fast the pieces of a pull come into our zone from others. A host counts each piece that
// appears in its zone after another zone had it. What it receives itself would say little: most of that
// may be what its own zone has read.
type intake struct {
	speed  speed
	heldAt Time // when the imports were last held back; 0: never
	since  Time // when a client first waited for a piece that only other zones had; 0: never
}

// restart notes that the imports have been held back, and have to gain speed again.
func (in *intake) restart(now Time) { in.since, in.heldAt = 0, now }

// countInZone is called before a piece is noted at this node or a neighbour of its zone. imported says
// that it has come from another zone, if it is new in ours.
func (pr *price) countInZone(p PieceIndex, imported bool) {
	b := pr.b
	if !b.state.fetches() || b.avail.near.Has(p) || b.have.Has(p) {
		return
	}
	s := b.origin.speed()
	_, n := b.layout.Span(p)
	if s.hold.count(pr.now, n, imported); imported {
		s.debt.intake.speed.add(pr.now, n)
	}
}

// watchImports notes when a client begins to wait for imports.
func (pr *price) watchImports() {
	b := pr.b
	in, p := &b.origin.speed().debt.intake, b.firstAwaited()
	if in.since == 0 && b.size > smallPiece && b.avail.far.Has(p) && !b.avail.near.Has(p) {
		in.since = max(pr.now, 1)
	}
}

// intakeRate returns how many bytes a second our zone imports. It is infinite while the imports gain speed.
// Only whole pieces show, so each importer is taken to have got half of one since the last.
func (pr *price) intakeRate() float64 {
	b := pr.b
	in := &b.origin.speed().debt.intake
	if in.since == 0 || pr.now.Sub(in.since) < thinTrips*b.imports.distance() {
		return math.Inf(1)
	}
	unseen := float64(b.imports.importers()) * float64(b.layout.PieceSize) / 2
	return max(in.speed.at(pr.now), unseen/max(pr.now.Sub(in.speed.updated), pause/2).Seconds())
}

// awaitsThinZoneTooLong reports whether this host waits for thin zones, and the origin has to bring the rest
// for the pull to be in time. If the zones are very thin and send little, ours need not have proved wide.
func (pr *price) awaitsThinZoneTooLong(crowd int, turn time.Duration) bool {
	o := &pr.b.origin
	s := o.speed()
	if _, n := s.total(o.now, true); (n > 0 || s.own.running) && 2*o.unreadBytes() > o.missingBytes() {
		return false // our zone is reading the first copy of the rest
	}
	if o.unreadBytes() > 0 && o.isThin(o.cfg.Zone, o.bestWidth(o.members.all)) {
		return false // ours is thin too, and a wide zone will read the rest
	}
	width := max(s.widths.own, s.most)
	imported := pr.intakeRate()
	if o.limited(width) < outpaceFactor*imported {
		return false
	}
	if s.widths.settledAt == 0 && s.distances.own >= nearbyZone {
		width *= outpaceFactor // our zone has read only while TCP was starting
	}
	wide := wideRate
	if imported < wideRate/5 && pr.now.Sub(s.debt.intake.since) > importTrips*pr.b.imports.distance() {
		wide *= 2 // a site that sends so little is thin, even if it receives nearly wideRate
	}
	return o.awaitsThinnerThan(min(o.limited(width), wide)) && pr.restIsLate(timeFor(o.missingBytes(), imported), width, crowd, turn)
}

// awaitsThinnerThan reports whether our zone has nothing left for this host, only thin zones have
// the piece for which a client waits, and the others have at most half of the rest. Zones count as
// thin in comparison with width: see isThin.
func (o *originReads) awaitsThinnerThan(width float64) bool {
	b := o.b
	p := b.firstAwaited()
	if int(p) >= len(b.pieces) || !b.avail.far.Has(p) {
		return false
	}
	quick := func(n *neighbour) bool { return n.have.Has(p) && !o.isThin(n.peer.Zone, width) }
	if slices.ContainsFunc(b.neighbours.all, quick) || b.imports.survey().inZone > 0 {
		return false
	}
	return 2*o.bytesInWideZones(width) <= o.missingBytes()
}

// bytesInWideZones returns how much of what is missing of the image is in zones that are not thin.
func (o *originReads) bytesInWideZones(width float64) (bytes int64) {
	for _, b := range o.scheduled {
		if !b.state.fetches() || !sameImage(b, o.b) {
			continue
		}
		offered := NewBitmap(len(b.pieces))
		for _, n := range b.neighbours.all {
			if n.have.Len() == offered.Len() && !o.isThin(n.peer.Zone, width) {
				for k, w := range n.have.words {
					offered.words[k] |= w &^ b.have.words[k]
				}
			}
		}
		bytes += int64(offered.Count()) * b.layout.PieceSize
	}
	return bytes
}

// restIsLate reports whether the pull is clearly behind a direct pull by a crowd of hosts, and the origin
// would bring the rest sooner than peers, which need fromPeers. This host waits for its turn on top. The width
// of our zone may be the limit of its line, which the crowd would share, or that of one host. The estimate
// lies between the two.
func (pr *price) restIsLate(fromPeers time.Duration, width float64, crowd int, turn time.Duration) bool {
	o := &pr.b.origin
	s := o.speed()
	share := width / math.Sqrt(float64(crowd))
	directly := startTrips*s.distances.own + timeFor(int64(s.debt.came), share)
	rest := coldTrips*s.distances.own + timeFor(o.missingBytes(), share)
	return s.debt.counted > directly+slack/4+turn && fromPeers > rest
}
