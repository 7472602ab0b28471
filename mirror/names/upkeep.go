package names

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// upkeepInterval is how often the resolver looks for questions that are due.
const upkeepInterval = 30 * time.Second

// Run asks registries what no client asks, until ctx is done: whether pinned names still mean the
// same, and whether what was read during a rate limit is public. Otherwise these names would not
// serve when an outage comes.
func (r *Resolver) Run(ctx context.Context) error {
	for ok := true; ok; ok = sleep.For(ctx, upkeepInterval) {
		r.saveLists()
		pins := r.PinsChanged()
		failed := make(map[string]bool) // registries
		for _, n := range r.due(pins) {
			if !failed[n.Registry] && ctx.Err() == nil {
				failed[n.Registry] = isSilence(r.askAgain(ctx, n, pins))
			}
		}
		r.savePins(pins)
	}
	r.saveLists() // for the next run
	return nil
}

// renewInterval returns how often the registry is asked about a pin: daily by default.
func (r *Resolver) renewInterval() time.Duration { return max(r.cfg.StaleTTL/7, time.Minute) }

// due returns the names to ask about. Their order is random, so that a broken repository does not
// hold up the others for ever.
func (r *Resolver) due(pins []Pin) (due []Name) {
	if r.cfg.maxAge() == 0 {
		return nil
	}
	for _, p := range pins {
		n := r.nameOf(p.Image)
		asked := later(r.meaning(n).PublicAt, r.ledger.refusedAt(anonymous, n))
		if !p.Kept && age(asked) > r.renewInterval()-upkeepInterval && !r.doubts.Contains(n) {
			due = append(due, n)
		}
	}
	due = append(due, r.doubts.Keys()...)
	rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
	return due
}

// askAgain asks the registry about a name without credentials.
func (r *Resolver) askAgain(ctx context.Context, n Name, pins []Pin) error {
	q := headOf(anonymous, n, ownNode)
	q.LoginNext = true // the next round is the next try
	err := r.refresh(ctx, q)
	m, wasPrivate := r.meaning(n), r.doubts.Contains(n)
	for _, p := range pins {
		if err != nil || p.Kept || p.Image.Ref != n.Ref || r.nameOf(p.Image) != n || p.Pinned.Digest == "" {
			continue
		}
		if p.Pinned.Digest == m.Digest || p.Pinned.Version() == m.Version {
			wasPrivate = wasPrivate || p.Private
		} else {
			log.Warnw("the tag of a pinned image has moved: pin it again, or an outage serves it only by digest", "image", p.Image.String())
		}
	}
	if err == nil && wasPrivate && !n.Model && n.Kind != Referrers && m.Digest != "" {
		err = r.publish(ctx, ManifestName(n.Ref, m.Digest), 0)
	}
	if !isSilence(err) {
		r.doubts.Remove(n)
	}
	return err
}
