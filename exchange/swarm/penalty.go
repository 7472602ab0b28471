package swarm

import (
	"math"
	"slices"
	"time"
)

// record is what a peer did wrong. It outlives the member: a peer that leaves and comes back, or
// just reconnects, gets its record back.
type record struct {
	penalty   float64 // points at penaltyAt, decaying
	penaltyAt Time
	strikes   int // quarantines so far, forgotten after an hour without one

	wrongBlobs  int  // blobs for which it has signed wrong hashes, forgotten after an hour without one
	wrongBlobAt Time // when the last of them was counted

	reputation
}

// penaltyPoints returns how many penalty points a peer gets for a failure. It returns 0 for a
// failure that alone does not count against the peer, such as being busy.
func penaltyPoints(why Failure) float64 {
	switch why {
	case FailedHash, FailedFalseHave, FailedUnresponsive, FailedSlow:
		return 4
	case FailedProtocol, FailedAttestation:
		return 8
	case FailedWrongSize:
		return 3
	case FailedTimeout:
		return 2
	case FailedReset:
		return 1
	}
	return 0
}

// isNewFault reports whether a failed request counts against its peer. One stall or cut ends all
// requests that are under way, so only the first of them counts. But each request counts if the
// peer has never sent a piece, because a firewall may block its port. A timeout or cut does not
// count if the peer itself waits for the piece, or if this node holds the piece up.
func (r request) isNewFault(why Failure) bool {
	if why != FailedTimeout && why != FailedReset {
		return true
	}
	counted := r.to.hasSent && r.sentAt <= r.to.penaltyAt
	return r.showsPeer() && !counted
}

// penalise gives a peer the penalty points for a failure. Once the peer has
// quarantinePoints, it goes into quarantine: for 30 s the first time, and each time for
// twice as long as before, up to 30 min.
func (ms *members) penalise(id PeerID, why Failure) {
	m := ms.member(id)
	p := penaltyPoints(why)
	if m == nil || m == ms.me || p == 0 {
		return
	}
	m.own()
	half := float64(ms.now.Sub(m.penaltyAt)) / float64(penaltyHalfLife)
	m.penalty = m.penalty*math.Exp2(-half) + p
	m.penaltyAt = ms.now
	if m.penalty < quarantinePoints || ms.isolated(m) {
		return
	}
	if ms.distrusted(m) && why != FailedProtocol {
		return // only a protocol error makes a running quarantine harsher
	}
	if ms.now.Sub(m.bannedUntil) > time.Hour {
		m.strikes = 0
	}
	d := min(firstQuarantine<<min(m.strikes, 10), 30*time.Minute)
	if why == FailedProtocol {
		ms.isolate(m, d, why)
	} else {
		ms.distrust(m, d, why)
	}
	m.strikes++
	m.penalty = 0
}

// noteWrongBlob handles a peer that has signed a wrong hash for a blob that was wanted at wantedAt. The
// peer may be a liar, or an honest node that its registry has misled. Only repetition tells the two
// apart: the first blob earns a pause, the second a short quarantine, and the third isolation for a
// day. Blobs that were under way together count once, since one fault may have hit them all.
func (ms *members) noteWrongBlob(m *member, wantedAt Time) {
	if m.wrongBlobs > 0 && wantedAt <= m.wrongBlobAt || ms.isolated(m) {
		return
	}
	m.own()
	if ms.now.Sub(m.wrongBlobAt) > time.Hour {
		m.wrongBlobs = 0
	}
	m.wrongBlobs++
	m.wrongBlobAt = ms.now
	switch m.wrongBlobs {
	case 1:
		ms.pause(m, time.Second)
	case 2:
		ms.distrust(m, max(firstQuarantine, m.bannedUntil.Sub(ms.now)), FailedAttestation)
	default:
		ms.isolate(m, 24*time.Hour, FailedAttestation)
		ms.expel(m.ID)
	}
}

// firstQuarantine is how long a peer's first quarantine lasts.
const firstQuarantine = 30 * time.Second

// maxRecords is how many records of departed peers are kept.
const maxRecords = 1024

// pastRecord is the record of a peer that has left.
type pastRecord struct {
	id PeerID
	record
}

// lapsed reports whether a record can be forgotten: the last quarantine and the last wrong blob were
// more than an hour ago, and the points have decayed.
func (r record) lapsed(now Time) bool {
	over := now.Sub(r.bannedUntil) > time.Hour || r.strikes == 0 && r.bannedUntil == 0
	over = over && (r.wrongBlobs == 0 || now.Sub(r.wrongBlobAt) > time.Hour)
	return over && (r.penalty == 0 || now.Sub(r.penaltyAt) > 8*penaltyHalfLife)
}

// keepRecord remembers the record of a member that leaves. When there are too many, the oldest
// is dropped.
func (ms *members) keepRecord(m *member) {
	ms.departed = slices.DeleteFunc(ms.departed, func(p pastRecord) bool { return p.lapsed(ms.now) })
	if m.lapsed(ms.now) {
		return
	}
	if len(ms.departed) == maxRecords {
		ms.departed = slices.Delete(ms.departed, 0, 1)
	}
	ms.departed = append(ms.departed, pastRecord{m.ID, m.record})
}

// restoreRecord gives a member that comes back its record.
func (ms *members) restoreRecord(m *member) {
	i := slices.IndexFunc(ms.departed, func(p pastRecord) bool { return p.id == m.ID })
	if i < 0 {
		return
	}
	m.own().record = ms.departed[i].record
	ms.departed = slices.Delete(ms.departed, i, i+1)
}
