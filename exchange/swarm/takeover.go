package swarm

import (
	"slices"
	"time"
)

// If other zones (forecast.go) or our seeds (slowseed.go) are sure to be late with an image, one host
// reads the rest of it for its zone. It tells its neighbours, and they stop importing and reading.
// Otherwise the same pieces would come twice, and the host would have to read around those that hang.

// takeover is this host's reading of an image for its zone. It ends with the image's debt.
type takeover struct {
	since  Time    // 0: there is none
	inflow float64 // what peers brought before, in bytes a second
	failed bool    // there was one, and it was no quicker
}

// importPause is the time in which a blob is left to a host of our zone that reads it from the origin.
// That may be this node.
type importPause struct {
	since, until Time
	over         bool // that host brought nothing, or took too long: there is no further pause
}

// takeoverTime is how long the news of a takeover counts. It is repeated after half of that.
const takeoverTime = 2 * time.Second

// mayTakeOver reports whether nobody in our zone reads the image for all, or has tried that in vain.
func (o *originReads) mayTakeOver() bool {
	untried := o.b.price.debts()[1].takeover == takeover{} && o.b.imports.pause == importPause{}
	return untried && !o.b.sparse && !o.zoneIsSlow()
}

// zoneIsSlow reports whether pieces take so long within our zone that one host cannot read for all.
func (e *env) zoneIsSlow() bool { return e.fullPieceTime > slack }

// takeOver begins to read the image for our zone.
func (o *originReads) takeOver() {
	o.b.price.debts()[1].takeover = takeover{since: max(o.now, 1), inflow: o.inflow(o.speed())}
}

// hasTakenOver reports whether this host reads the blob for its zone.
func (o *originReads) hasTakenOver() bool {
	b, d := o.b, o.b.price.debts()[1]
	return d.takeover.since != 0 && o.now.Sub(d.at) <= pause && !b.sparse && !b.imports.pause.over
}

// readForZone claims the pieces that nobody in our zone has, as many as keep the origin busy.
// readClaimed reads them.
func (o *originReads) readForZone() {
	b, s, t := o.b, o.speed(), &o.b.price.debts()[1].takeover
	if min(s.own.lasted(o.now), o.now.Sub(t.since)) > s.startTime() && s.ownRate(o.now) < min(wideRate, clearGain*t.inflow) {
		o.tell(Probe{Inflow: int64(max(o.inflow(s), t.inflow)), Holds: mineMemory})
		*t = takeover{failed: true}
		return
	}
	begins := !b.imports.paused()
	if b.imports.pause.until.Sub(o.now) < takeoverTime/2 {
		o.announceTakeover()
	}
	if begins {
		return // the neighbours give back their leases first
	}
	bytes := min(max(s.ownRate(o.now), s.widths.own)*s.startTime().Seconds(), 2*float64(o.cfg.RunBytes))
	room, busy := max(int(bytes)/int(b.layout.PieceSize), 2*probePieces), 0
	for _, f := range o.fetches {
		busy += f.left()
	}
	if busy <= room/2 {
		o.claimLate(0, room-busy)
	}
}

// announceTakeover makes the nodes of our zone, this one included, pause their imports of the blob.
func (o *originReads) announceTakeover() {
	for _, n := range o.b.neighbours.all {
		if n.near && n.wants {
			o.send(n.peer.ID, Probe{Digest: o.b.digest, Begins: true, Gains: true, Holds: takeoverTime})
		}
	}
	o.b.imports.pauseFor(takeoverTime)
}

// pauseFor cancels the imports of the blob, and makes no new ones for a time.
func (im *imports) pauseFor(d time.Duration) {
	b, begins := im.b, !im.paused()
	if b.state != fetching || im.pause.over {
		return
	}
	if im.pause.since == 0 {
		im.pause.since = max(im.now, 1)
	}
	if im.pause.until = im.now.Add(min(d, takeoverTime)); !begins {
		return
	}
	for _, r := range slices.Clone(b.requests.all) {
		if r.line > 0 {
			b.requests.cancel(r)
		}
	}
	b.claims.retryPieces()
	im.checkPause()
}

// paused reports whether the blob is left to a host of our zone that reads it from the origin.
func (im *imports) paused() bool { return im.now < im.pause.until && !im.pause.over }

// checkPause gives back the leases that a pause makes useless. It ends the pause if little or nothing comes,
// and after MaxVerdictTime in any case: the origin may hang, or the neighbour may lie.
func (im *imports) checkPause() {
	b, p := im.b, &im.pause
	if !im.paused() {
		return
	}
	b.claims.keepImporting(func(i PieceIndex, cl claim) bool { return cl.fromOrigin && b.wants(i) && !b.avail.near.Has(i) })
	still := im.now.Sub(max(b.progressAt, p.since))
	p.over = still > probeTime+im.busyTime() || im.zoneIsSlow() || im.now.Sub(p.since) > MaxVerdictTime
}
