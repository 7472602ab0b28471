package swarm

import (
	"slices"
	"time"
)

// Everybody waits for the pieces that a slow reader of the origin has leased. So a reader leaves the
// origin to a better one in two cases:
//
//	outpaced     its link is thin
//	crowded out  pieces from peers fill its link or line
//
// What is on the wire is read twice if a request is stopped. So a reader that is only crowded out
// finishes its requests, and pauses those to peers meanwhile.

// yield is the time in which this node leaves an origin to another node.
type yield struct {
	to    PeerID
	until Time
}

// holds reports whether the time is not over, and the other node is among the readers of a blob.
func (y yield) holds(now Time, group []*member) bool {
	return now < y.until && slices.ContainsFunc(group, func(m *member) bool { return m.ID == y.to })
}

const (
	// outpaceFactor is how many times as fast another zone or node has to read to do all the reading.
	outpaceFactor = 3
	// crowdedOutTime is how long a reader stays crowded out. So it pauses its peers no longer than that
	// for an origin that hangs.
	crowdedOutTime = 2 * time.Second
)

// knowsOwnRate reports whether this node has read for long enough to be compared with others. A busy
// host cannot time anything.
func (o *originReads) knowsOwnRate() bool {
	s := o.speed()
	return s.own.lasted(o.now) >= s.startTime() && !o.isBusy()
}

// downloadRate returns how fast bytes come from the origin, or from peers if they send more.
func (o *originReads) downloadRate() float64 {
	s := o.speed()
	return max(s.ownRate(o.now), s.debt.inflow.at(o.now))
}

// isOutpaced reports whether this node seems to be behind a thin link: it gets little, and another node
// of the group and of our zone gets much more from the origin. What this one reads would leave by that
// link too.
func (o *originReads) isOutpaced(group []*member) bool {
	s, ours := o.speed(), o.downloadRate()
	if o.knowsOwnRate() && ours < wideRate && s.fastest.rate > outpaceFactor*ours {
		s.outpaced = yield{s.fastest.id, s.fastest.at.Add(mineMemory)}
	}
	return s.outpaced.holds(o.now, group)
}

// isCrowdedOut reports whether peers send this node clearly more than the origin does, while another
// node of the group is far ahead. That one will soon lack only what this one has leased.
func (o *originReads) isCrowdedOut(group []*member) bool {
	s := o.speed()
	if o.knowsOwnRate() && s.debt.burst.at(o.now) > clearGain*s.own.at(o.now) {
		if i := slices.IndexFunc(group, o.isFarAhead); i >= 0 {
			s.crowdedOut = yield{group[i].ID, o.now.Add(crowdedOutTime)}
		}
	}
	return s.crowdedOut.holds(o.now, group)
}

// isTooSlowToFinish reports whether others are to read the rest of this node's requests: its link or its zone
// is thin. With Config.WaitForPeers only an outpaced node is.
func (o *originReads) isTooSlowToFinish(group []*member) bool {
	thin := o.trails(group) || o.isCrowdedOut(group) && o.downloadRate() < wideRate/2
	return o.isOutpaced(group) || thin && !o.cfg.WaitForPeers
}

// isFarAhead reports whether a node has over a stripe more of the image than this one.
func (o *originReads) isFarAhead(m *member) bool {
	var lead int64
	for _, b := range o.scheduled {
		if n := m.in(b); n != nil && b.state.fetches() && sameImage(b, o.b) {
			lead += int64(n.count-b.have.Count()) * b.layout.PieceSize
		}
	}
	return lead > o.cfg.StripeBytes
}

// needsLink reports whether this node is crowded out and still reads a part of the blob's image. It
// then requests nothing of the image from peers.
func (o *originReads) needsLink() bool {
	unfinished := func(f *fetch) bool { return f.leased() && f.left() > probePieces }
	return o.now < o.speed().crowdedOut.until && slices.ContainsFunc(o.scheduled, func(b *blob) bool {
		return sameImage(b, o.b) && slices.ContainsFunc(b.origin.fetches, unfinished)
	})
}
