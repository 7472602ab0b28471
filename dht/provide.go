package dht

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/sleep"
)

// Provide announces this node as a holder of blob under the zone key and the global key, until
// Withdraw. It returns at once; Run places the records. A second call costs nothing.
func (d *DHT) Provide(blob digest.Digest) {
	d.own.add(blob, func() time.Duration {
		before, of := d.cfg.Members.ZoneRank(blob)
		if d.cfg.Seed || before < d.cfg.ZoneAnnouncers {
			return gatherDelay
		}
		// The whole zone may just have got the blob. The delay is spread so that its servers hear
		// from eight nodes a second.
		return 3*gatherDelay + rand.N(time.Duration(of)*time.Second/8+1)
	})
}

// ProvidePart announces in this node's zone that it holds a part of a blob, for RecordTTL from now.
func (d *DHT) ProvidePart(blob digest.Digest) { d.own.addPart(blob, d.cfg.RecordTTL) }

// Withdraw ends the announcement of a blob. The servers hear of it within withdrawDelay.
func (d *DHT) Withdraw(blob digest.Digest) { d.own.withdraw(blob) }

const (
	retryFirst = 5 * time.Second  // from a first failure to the next round; doubles with each failure
	settleTime = 30 * time.Second // least time between a round and one that a change of the mesh causes
)

// rounds says when the next round is due, in which this node renews all its records.
type rounds struct {
	ttl     time.Duration
	large   int           // the number of members from which a mesh is large
	last    time.Time     // zero before the first round
	next    time.Time     // the same
	members int           // at the last round
	retry   time.Duration // wait after the last failure, 0 after a round without one
}

// due reports whether it is time for a round. A round is due early if the mesh has become large. It
// is also due early if the mesh has grown or shrunk by a quarter, because many records then belong
// to other servers. A node of a large mesh knows too few of the members to tell its size, and
// relies on round.check.
func (r *rounds) due(now time.Time, members int) bool {
	fewer, more := min(members, r.members), max(members, r.members)
	moved := fewer < r.large && (4*more >= 5*fewer || members >= r.large) && now.Sub(r.last) >= settleTime
	return !r.last.IsZero() && (moved || !now.Before(r.next))
}

// begin notes the start of a round, and schedules the next.
func (r *rounds) begin(now time.Time, members int) {
	r.last, r.members = now, members
	r.next = now.Add(time.Duration((0.3 + 0.15*rand.Float64()) * float64(r.ttl)))
}

// hurry brings the next round forward, because the servers have changed.
func (r *rounds) hurry() {
	if at := r.last.Add(settleTime); at.Before(r.next) {
		r.next = at
	}
}

// failed brings the next round forward.
func (r *rounds) failed(now time.Time) {
	r.retry = min(max(2*r.retry, retryFirst), r.ttl)
	if at := now.Add(r.retry*3/4 + rand.N(r.retry/2+1)); at.Before(r.next) {
		r.next = at
	}
}

// round places this node's records, from one renewal of all of them to the next. Its methods are called
// one at a time.
type round interface {
	// renewAll gives all records to their servers. It is called first.
	renewAll(context.Context) error
	// sendChanges tells the servers of the records that are new or gone.
	sendChanges(context.Context) error
	// check looks for servers that have lost records, and reports whether a new round is needed.
	check(context.Context) (needsRound bool)
}

func (d *DHT) newRound(members int) round {
	d.suspects.reset()
	if members >= d.cfg.Sizes.Large {
		return d.newSparseRound()
	}
	return denseRound{d, newServerMap(d.host.ID(), d.host.Network().Peers())}
}

// announce sends the changes of this node's records, renews all of them and repairs servers, each
// when it is due, until ctx is done. The first change starts the first round.
func (d *DHT) announce(ctx context.Context) {
	var current round
	var repaired time.Time
	r := rounds{ttl: d.cfg.RecordTTL, large: d.cfg.Sizes.Large}
	for sleep.For(ctx, gatherDelay) {
		now, members := time.Now(), d.cfg.Members.Count()
		changes := d.own.changesDue(now)
		var err error
		switch {
		case r.due(now, members) || changes && (current == nil || r.members < r.large && members >= r.large):
			r.begin(now, members)
			current = d.newRound(members)
			if err = current.renewAll(ctx); err == nil {
				r.retry = 0
			}
		case changes:
			err = current.sendChanges(ctx)
		}
		if err != nil && ctx.Err() == nil {
			log.Debugw("cannot place provider records", "err", err)
			d.failed.Add(1)
			r.failed(time.Now())
		}
		if current != nil && time.Since(repaired) >= repairInterval {
			if current.check(ctx) {
				r.hurry()
			}
			repaired = time.Now()
		}
	}
}
