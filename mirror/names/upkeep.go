package names

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// upkeepInterval is how often the resolver looks for questions that are due.
const upkeepInterval = 30 * time.Second

// Run sends the requests that no client causes, until ctx is done. It renews the records of
// pinned and kept images, and checks whether names that were read with credentials during a
// rate limit are public. Otherwise these names could not be served when an outage comes.
func (r *Resolver) Run(ctx context.Context) error {
	var refused retries
	tried := lrucache.New[Name, time.Time](r.cfg.MaxTags)
	for ctx.Err() == nil {
		r.saveLists()
		pins := r.PinsChanged()
		pinned := r.namesOf(pins)
		failed := make(map[string]bool) // registries
		refused = r.refusedPins(pinned, refused)
		for _, n := range r.due(pinned, refused) {
			if !failed[n.Registry] && ctx.Err() == nil {
				err := r.askAgain(ctx, n, pinned)
				failed[n.Registry] = isSilence(err)
				if !isSilence(err) {
					refused.note(n, !r.newestVersion(n).PublicAt.IsZero())
				}
			}
		}
		r.renewPrivatePins(ctx, pinned, tried)
		r.moveKeptTags(ctx, pinned)
		r.savePins(pins)
		select {
		case <-ctx.Done():
		case <-r.upkeepDue:
		case <-time.After(upkeepInterval):
		}
	}
	r.saveLists() // for the next run
	return nil
}

// renewInterval returns how often the registry is asked about a pin: daily by default.
func (r *Resolver) renewInterval() time.Duration { return max(r.cfg.StaleTTL/7, time.Minute) }

// retries has the pinned public images that a refusal has made unavailable. The refusal may have
// been brief, or meant for another tag, so Run asks the registry about the pin at once. If the
// registry refuses the pin too, but then allows something else in the repository, Run asks again
// after ever longer pauses.
type retries map[Name]retry

type retry struct {
	last  time.Time
	pause time.Duration
}

// note takes the outcome of a question about a name.
func (all retries) note(n Name, public bool) {
	if public {
		delete(all, n)
	} else {
		all[n] = retry{time.Now(), max(upkeepInterval, 2*all[n].pause)}
	}
}

// refusedPins returns the retries for the pins that anonymous clients may not have. A private pin
// is checked at the usual interval. Refusals that other nodes have got do not restart that
// interval.
func (r *Resolver) refusedPins(pinned []pinnedName, before retries) retries {
	now := make(retries)
	longest := r.renewInterval() - upkeepInterval
	for _, p := range pinned {
		n := p.Name
		switch {
		case !r.newestVersion(n).PublicAt.IsZero():
		case !r.isPrivatePin(p):
			now[n] = retry{before[n].last, min(before[n].pause, longest)}
		case now[n] == retry{}: // a public pin of the same name comes first
			now[n] = retry{cmp.Or(before[n].last, r.ledger.refusedAt(anonymous, n)), longest}
		}
	}
	return now
}

// due returns the names to ask about. Their order is random, so that a broken repository does not
// hold up the others for ever.
func (r *Resolver) due(pinned []pinnedName, refused retries) (due []Name) {
	if r.cfg.maxAge() == 0 {
		return nil
	}
	for _, p := range pinned {
		n := p.Name
		next, ok := refused[n]
		if !ok {
			next.last = later(r.newestVersion(n).PublicAt, r.ledger.refusedAt(anonymous, n))
		}
		if opened, _ := r.opened.Peek(n.Ref); !ok || opened.Before(next.last) {
			next.pause = r.renewInterval() - upkeepInterval
		}
		isFetched := !p.pin.Kept || !r.recorded(n).At.IsZero() || n.isFixed()
		if isFetched && age(next.last) >= next.pause && !r.rechecks.Contains(n) && !slices.Contains(due, n) {
			due = append(due, n)
		}
	}
	due = append(due, r.rechecks.Keys()...)
	rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
	return due
}

// askAgain asks the registry about a name without credentials.
func (r *Resolver) askAgain(ctx context.Context, n Name, pinned []pinnedName) error {
	wasPrivate := r.rechecks.Contains(n)
	q := headOf(anonymous, n, ownNode)
	q.publicCheck = wasPrivate || r.newestVersion(n).PublicAt.IsZero()
	err := r.check(ctx, q, timely)
	m := r.newestVersion(n)
	for _, p := range pinned {
		holdsVersion := p.Name == n && !p.pin.Kept && p.Pinned != Target{}
		if err != nil || !holdsVersion {
			continue
		}
		if p.isPinned(m) {
			wasPrivate = wasPrivate || p.pin.Private
		} else if _, ok := n.Subject(); ok {
			log.Warnw("the signatures of a pinned image have changed: pin it again, or Docker may not get it in an outage", "image", p.pin.Image.String())
		} else {
			log.Warnw("the tag of a pinned image has moved: pin it again to get the new image", "image", p.pin.Image.String())
		}
	}
	hasManifest := !n.Model && n.Kind != Referrers && m.Digest != ""
	if err == nil && wasPrivate && hasManifest {
		err = r.checkPublic(ctx, ManifestName(n.Ref, m.Digest), 0)
	}
	if !isSilence(err) {
		r.rechecks.Remove(n)
	}
	return err
}

// isPrivatePin reports whether a pinned or kept image was fetched with credentials.
func (r *Resolver) isPrivatePin(p pinnedName) bool {
	return p.pin.Private || p.pin.Kept && r.isHeld(p.Name)
}

// renewPrivatePins asks the registry about the names of private pins, with the node's own
// credentials. tried says when it has last asked about each name.
func (r *Resolver) renewPrivatePins(ctx context.Context, pinned []pinnedName, tried *lru.Cache[Name, time.Time]) {
	interval := max(r.cfg.StalePrivateTTL/7, time.Minute)
	for _, p := range pinned {
		m := r.newestVersion(p.Name)
		last, _ := tried.Get(p.Name)
		isDue := age(later(last, m.At)) >= interval && m.PublicAt.IsZero()
		if !isDue || !r.isPrivatePin(p) || !r.cfg.servesPrivate() {
			continue
		}
		q, err := r.operatorQuery(ctx, p.Name)
		q.Head = true
		q.by = ownNode
		if err == nil {
			err = r.check(ctx, q, timely)
		}
		if !errors.Is(err, errNoBudget) {
			tried.Add(p.Name, time.Now())
		}
	}
}

// moveKeptTags moves the record of a kept tag once the mesh has its new image. Fetched is not called
// for an image that was here already.
func (r *Resolver) moveKeptTags(ctx context.Context, pinned []pinnedName) {
	for _, p := range pinned {
		m := r.newestVersion(p.Name)
		if !p.pin.Kept || m.isSameVersion(r.recorded(p.Name)) || !r.isHere(ManifestName(p.Ref, m.Digest)) {
			continue
		}
		image := option{Resolution: m, private: m.PublicAt.IsZero()}
		if r.stockOf(ctx, p.Name, image).level != incomplete && r.move(p.Name, m.Version) {
			r.tell(p.Name)
		}
	}
}
