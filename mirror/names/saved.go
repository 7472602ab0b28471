package names

import (
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// Saved is what the next run needs in an outage. It contains nothing about credentials. A private
// name that is not vouched for appears only in records that are marked Secret. The other records
// have only the hash of such a name.
type Saved struct {
	Records  []Record
	Refusals map[RefusalKey]time.Time
	Readable []Hash // the repositories that the node has read, and the registries that have responded
}

// Changed gets a value when Saved has changed.
func (r *Resolver) Changed() <-chan struct{} { return r.changed }

func (r *Resolver) noteChange() { signal(r.changed) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Saved returns what Restore needs after a restart.
func (r *Resolver) Saved() Saved {
	s := Saved{Refusals: make(map[RefusalKey]time.Time), Readable: r.readable.Keys()}
	for _, rec := range r.records.all() {
		n := rec.Name
		out := Record{Name: n, Key: rec.Key, Resolution: r.recordedIn(rec), Pulled: rec.Pulled, Direct: rec.Direct, Migrated: rec.Migrated}
		if r.hasSecrets(out) {
			secret := out
			secret.Secret = true
			s.Records = append(s.Records, secret)
		}
		byDigest := n.Kind == Manifest || n.Kind == Blob
		if byDigest {
			out.Size = r.ledger.raw(anonymous, n).size
		}
		if r.isLabelled(rec) {
			out.Labelled = rec.Labelled
		}
		switch {
		case !out.PublicAt.IsZero(), !out.Labelled.IsZero():
		case r.Vouches(n.Ref) && n.Kind != Blob && !out.At.IsZero():
		case byDigest:
			continue
		default:
			out.Name = Name{}
			out.Target = Target{}
			out.Direct = false
		}
		s.Records = append(s.Records, out)
	}
	for _, key := range r.ledger.refusals.Keys() {
		s.Refusals[key], _ = r.ledger.refusals.Peek(key)
	}
	return s
}

// hasSecrets reports whether a record is private, and credentials may get it in an outage.
func (r *Resolver) hasSecrets(rec Record) bool {
	isPrivate := rec.PublicAt.IsZero() && age(rec.At) < r.cfg.StalePrivateTTL
	return r.cfg.servesPrivate() && isPrivate && !r.lastLogin(rec.Name).IsZero()
}

// Restore takes in what Saved returned before a restart, the oldest record first. It counts only in
// an outage. Invalid records are skipped.
func (r *Resolver) Restore(s Saved) {
	for key, at := range s.Refusals {
		r.ledger.refuseAnonymous(key, at)
	}
	for _, key := range s.Readable {
		r.readable.Add(key, struct{}{})
	}
	for _, rec := range s.Records {
		if age(later(rec.At, rec.PublicAt)) >= 0 {
			r.restore(rec)
		}
		if rec.Old != nil && rec.Name.Valid() {
			r.unmigrated = append(r.unmigrated, rec)
		}
	}
}

func (r *Resolver) restore(saved Record) {
	n := saved.Name
	if n == (Name{}) {
		r.records.change(n, saved.Key, func(rec *Record) { rec.Resolution = rec.merge(saved.Resolution) })
		return
	}
	if _, err := oci.ParseDigest(saved.Digest.String()); !n.Valid() || err != nil && saved.Digest != "" {
		return
	}
	r.learn(n, saved.Resolution, func(rec *Record) {
		rec.Direct = rec.Direct || saved.Direct
		rec.Pulled = rec.Pulled || saved.Pulled
		rec.Labelled = later(rec.Labelled, saved.Labelled)
		rec.Migrated = later(rec.Migrated, saved.Migrated)
	})
	switch p := (permission{at: saved.PublicAt}); {
	case n.Model, saved.Digest == "", saved.PublicAt.IsZero(), r.cfg.maxAge() == 0:
	case n.Kind == Blob:
		r.ledger.allow(anonymous, n, entry{permission: p, size: saved.Size})
	default:
		r.ledger.allow(anonymous, ManifestName(n.Ref, saved.Digest), entry{permission: p, size: -1})
		r.uncovered.add(n.Ref, saved.Digest)
	}
}
