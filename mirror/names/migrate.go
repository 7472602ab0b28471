package names

import (
	"context"
	"slices"
	"time"
)

// This file migrates the records of releases in which a tag had several versions, and an index
// covered its platforms.

// OldRecord has what such a release saved besides the newest version of a name.
type OldRecord struct {
	Earlier []Resolution // the newest first
	Given   time.Time    // the At of the newest version that a client was given
}

// migrate converts the old records that Restore has found. It needs the disk. The next Saved has no
// old records, so they are converted once.
func (r *Resolver) migrate() {
	if len(r.unmigrated) == 0 {
		return
	}
	for _, old := range r.unmigrated {
		if !old.Secret {
			r.migrateRecord(old)
		}
	}
	for _, old := range r.unmigrated {
		if old.Secret { // these come last, because they know more than their public twins
			r.migrateRecord(old)
		}
	}
	r.unmigrated = nil
	r.grants.Flush()
	r.noteChange()
}

func (r *Resolver) migrateRecord(old Record) {
	if r.isReadable(old.Name.Ref) {
		r.noteResponse(old.Name.Ref, nil)
	}
	if m := r.usedVersion(old); !m.isSameVersion(old.Resolution) || old.Secret {
		r.records.change(old.Name, old.Name.Key(), func(rec *Record) { rec.Resolution = Resolution{} })
		used := old
		used.Resolution = m
		r.restore(used)
	}
	if old.Name.Model || !old.Name.isImage() {
		return
	}
	for _, m := range append([]Resolution{old.Resolution}, old.Old.Earlier...) {
		r.migrateImage(ManifestName(old.Name.Ref, m.Digest), m)
	}
}

// usedVersion returns the version of a tag that an outage would have served: the newest one that is
// here, but none older than what a client was given.
func (r *Resolver) usedVersion(old Record) Resolution {
	versions := []Resolution{old.Resolution}
	for _, m := range old.Old.Earlier {
		if !m.At.Before(old.Old.Given) {
			versions = append(versions, m)
		}
	}
	here := slices.IndexFunc(versions, func(m Resolution) bool { return r.isHere(ManifestName(old.Name.Ref, m.Digest)) })
	switch {
	case here >= 0:
		return versions[here]
	case old.Old.Given.IsZero():
		return versions[0]
	}
	return versions[len(versions)-1]
}

// migrateImage writes records for a cached image and its cached platforms, with the time of the image's
// record. So refusals since then still count.
func (r *Resolver) migrateImage(image Name, m Resolution) {
	if !m.PublicAt.IsZero() && !r.ledger.isUnknownTo(anonymous, image) {
		r.restore(Record{Name: image, Resolution: NewResolution(Target{Digest: image.Digest}, m.PublicAt, true), Migrated: m.PublicAt})
	}
	for _, n := range r.manifestsHere(image) {
		if !m.PublicAt.IsZero() && !r.ledger.isUnknownTo(anonymous, n) {
			r.restore(Record{Name: n, Resolution: NewResolution(Target{Digest: n.Digest}, m.PublicAt, true)})
		}
		if n != image && (r.isHeld(n) || r.hasPublicCopy(n)) {
			r.grants.Extend(image.accessKey(), n.accessKey())
		}
	}
}

// migratePlatform does for a public platform that only other hosts have cached what migrateImage does
// for one that is here. Hosts ask a trusted node about an index first, and then about its platform.
func (r *Resolver) migratePlatform(ctx context.Context, n Name) {
	if image := r.contentOf(n); age(r.records.get(image).Migrated) < r.cfg.maxAge() {
		if doc, ok := r.copyOf(ctx, image, false); ok {
			r.ledger.cover(anonymous, n.Ref, doc, permission{}) // notes the index of each platform
		}
	}
	index := r.ledger.indexOf(anonymous, n)
	publicAt := r.records.get(index).Migrated
	if publicAt.IsZero() || index == n || !r.recorded(n).At.IsZero() {
		return
	}
	if _, cached := r.copyOf(ctx, n, false); cached {
		r.restore(Record{Name: n, Resolution: NewResolution(Target{Digest: n.Digest}, publicAt, true)})
	}
}
