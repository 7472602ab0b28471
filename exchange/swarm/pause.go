package swarm

import (
	"cmp"
	"slices"
	"time"
)

// An origin that pauses is not a slow peer: a second reader would wait as long, and then take a share
// of the origin. So a node whose request brings nothing says so (OriginPauses), and the others wait
// with it. The fault may be that reader's alone, so one host of each zone still tries for itself.

const (
	// MaxPauseTime is how long nodes wait for an origin that is alive and sends nothing. Some caches
	// fetch a whole blob before they send its first byte.
	MaxPauseTime = 10 * time.Minute
	// noticeInterval is how often a node repeats that it waits for the origin, or races.
	noticeInterval = time.Second
	// maxHops is how often such a notice is passed on in a large mesh.
	maxHops = 4
)

// originPause is what this node has heard and told of a pause of the blob's origin.
type originPause struct {
	part
	heardAt, toldAt   Time
	servedAt          Time // when the origin first sent us bytes during the pause; 0: it has not
	beganAt, waitedAt Time // the first and the latest call of wait in this pause
}

// noticeMemory returns for how long a repeated notice counts.
func (e *env) noticeMemory() time.Duration { return 3*noticeInterval + e.busyTime() }

func (p *originPause) isRecent(at Time) bool { return at != 0 && p.now.Sub(at) < p.noticeMemory() }

// lasts reports whether another node waits for the origin, or did so a moment ago. A node that still
// waits well after the origin has served us has a fault of its own, and does not count.
func (p *originPause) lasts() bool {
	return p.isRecent(p.heardAt) && (p.servedAt == 0 || p.heardAt.Sub(p.servedAt) < p.noticeMemory())
}

// noteServed notes that the origin has sent us bytes.
func (p *originPause) noteServed() { p.servedAt = cmp.Or(p.servedAt, p.now) }

// check tells the neighbours if this node waits for the origin.
func (p *originPause) check() {
	o := &p.b.origin
	noticeDue := p.now.Sub(p.toldAt) >= noticeInterval
	if !o.unreachable && noticeDue && slices.ContainsFunc(o.fetches, p.holdsUp) {
		p.wait()
		p.tell(0)
	}
}

// holdsUp reports whether a fetch waits for the origin. One that has stood still for StallTime in the
// middle of an answer would have timed out, so it probably waits for our disk.
func (p *originPause) holdsUp(f *fetch) bool {
	still := p.now.Sub(max(f.sentAt, f.speed.updated))
	waitsForDisk := f.flows() && still >= StallTime
	if f.overtakes() || waitsForDisk {
		return false
	}
	if f.why == NothingComes && !f.flows() {
		return still >= lastResortTurn/2 // the notice must come before the next node takes its last resort
	}
	return still >= noticeInterval
}

// handle notes that a neighbour waits for the origin, or knows of a node that does. While the size
// is unknown, awaitReader decides how long to wait.
func (p *originPause) handle(from *member, msg OriginPauses) {
	b := p.b
	if !b.state.fetches() || from.in(b) == nil || b.trust.useless(from) {
		return
	}
	if !p.isRecent(p.heardAt) {
		p.servedAt = 0
	}
	p.heardAt = p.now
	if p.lasts() && !p.triesWithoutRace(from.ID) {
		p.wait()
	}
	if msg.Hops < maxHops && len(p.members.all) > p.cfg.AskAll && p.now.Sub(max(p.toldAt, b.bytesAt)) >= noticeInterval {
		p.tell(msg.Hops + 1)
	}
}

// triesWithoutRace reports whether this node is the one host of its zone that tries the origin
// itself during a pause, although it cannot race. It then reads as a last resort. The node that
// already waits for the origin (waiting) cannot be that host.
func (p *originPause) triesWithoutRace(waiting PeerID) bool {
	b := p.b
	tries := !b.origin.canReadRanges()
	if p.cfg.WaitForPeers {
		tries = p.now.Sub(max(b.bytesAt, b.wantedAt)) > MaxHoldTime
	}
	return tries && !b.origin.bypass && b.rankInZone(waiting) == 0
}

// wait counts the pause as progress, so that the session neither ends nor takes its last resort.
func (p *originPause) wait() {
	if !p.goesOn() {
		p.beganAt = p.now
	}
	p.waitedAt = p.now
	if p.now.Sub(max(p.b.bytesAt, p.b.wantedAt)) < MaxPauseTime {
		p.b.progressed()
	}
}

// goesOn reports whether this node waits for a pause, and has got no byte since that began.
func (p *originPause) goesOn() bool { return p.isRecent(p.waitedAt) && p.b.bytesAt < p.beganAt }

// length returns for how long this node has waited for the pause.
func (p *originPause) length() time.Duration { return p.now.Sub(p.beganAt) }

// isLong reports whether the pause has lasted for some seconds.
func (p *originPause) isLong() bool {
	return p.goesOn() && p.length() > p.stretched(probeTime)
}

func (p *originPause) tell(hops uint8) {
	p.toldAt = p.now
	for _, n := range p.b.neighbours.all {
		if n.count == 0 || n.count < len(p.b.pieces) {
			p.send(n.peer.ID, OriginPauses{Digest: p.b.digest, Hops: hops})
		}
	}
}
