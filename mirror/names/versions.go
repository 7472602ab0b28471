package names

import (
	"slices"
	"time"
)

// A node often sees that a tag has moved without fetching the new image. So the record of a tag also
// has the versions that it named before, and an outage can fall back on them (choose.go).

// MaxEarlier is how many earlier versions of a tag a node remembers.
const MaxEarlier = 8

// add merges a response into the versions of a record. Copies of the record do not change.
func (rec *Record) add(m Meaning) {
	if m.Version == (Hash{}) {
		return
	}
	onlyVersion := rec.Version == Hash{} || rec.Version == m.Version && len(rec.Earlier) == 0
	if onlyVersion || !rec.Name.hasVersions() {
		rec.Meaning = rec.merge(m)
		return
	}
	all := rec.Versions()
	if i := slices.IndexFunc(all, m.isSameVersion); i >= 0 {
		all[i] = all[i].merge(m)
	} else {
		all = append(all, m)
	}
	slices.SortStableFunc(all, func(a, b Meaning) int { return b.At.Compare(a.At) })
	for i := 1; i < len(all); i++ { // a deletion of the tag ends all versions before it
		all[i].LostAt = later(all[i].LostAt, all[i-1].LostAt)
	}
	rec.Meaning = all[0]
	rec.Earlier = all[1:]
}

// Versions returns a new slice with all versions of a record, the newest first.
func (rec Record) Versions() []Meaning { return append([]Meaning{rec.Meaning}, rec.Earlier...) }

func (m Meaning) isSameVersion(other Meaning) bool { return m.Version == other.Version }

// trim drops earlier versions until a record has at most MaxEarlier. It first drops versions whose
// manifest is not on this node, and never drops the pinned version.
func (r *Resolver) trim(rec *Record) {
	for len(rec.Earlier) > MaxEarlier {
		drop := -1
		for i, m := range slices.Backward(rec.Earlier) {
			if m.Version == rec.pinnedVersion {
				continue
			}
			if !r.isHere(ManifestName(rec.Name.Ref, m.Digest)) {
				drop = i
				break
			}
			drop = max(drop, i)
		}
		rec.Earlier = slices.Concat(rec.Earlier[:drop], rec.Earlier[drop+1:])
	}
}

// fixedName returns the name of a version of a tag that cannot move: its digest, or its commit.
func fixedName(tag Name, t Target) Name {
	if tag.Model {
		return TagName(tag.Ref, t.Commit)
	}
	return ManifestName(tag.Ref, t.Digest)
}

// versionsOf returns all versions of a record, the newest first. As in newestVersion, PublicAt is
// zero if a refusal has come since. An earlier version stays public as long as the registry
// confirms both the tag and the version's fixed name.
func (r *Resolver) versionsOf(rec Record) []Meaning {
	n := rec.Name
	all := []Meaning{r.newestVersionOf(rec)}
	for _, m := range rec.Earlier {
		fixed := r.newestVersion(fixedName(n, m.Target))
		if n.Model && fixed.Digest != "" {
			m.Digest = fixed.Digest // the commit's list of files may have grown
		}
		m.PublicAt = later(m.PublicAt, earlier(fixed.PublicAt, all[0].PublicAt))
		if !m.PublicAt.After(r.ledger.refusedAt(anonymous, n)) || r.hasEnded(anonymous, n, m) {
			m.PublicAt = time.Time{}
		}
		all = append(all, m)
	}
	return all
}

// hasEnded reports whether a version is an earlier one that a caller must not get by its tag. That is
// so if the tag was refused or deleted after it named this version, or if its newest image is refused.
func (r *Resolver) hasEnded(auth string, n Name, m Meaning) bool {
	newest := r.records.get(n).Meaning
	if m.isSameVersion(newest) {
		return false
	}
	if m.isLost() || r.ledger.refusalOf(auth, n).After(m.At) {
		return true
	}
	fixed := fixedName(n, newest.Target)
	return r.ledger.isUnknownTo(auth, fixed) && r.ledger.refusalOf(auth, fixed).After(newest.At)
}

// candidates returns the versions that a name may have on this host in an outage, the newest first.
// None is older than what a client was given. For an unknown name, it returns one empty version.
func (r *Resolver) candidates(n Name) []Meaning {
	rec := r.records.get(n)
	rec.Earlier = slices.DeleteFunc(slices.Clone(rec.Earlier), func(m Meaning) bool { return m.At.Before(rec.Given) })
	return r.versionsOf(rec)
}

// noteServed records that a client of this host was given a version of a tag.
func (r *Resolver) noteServed(n Name, t Target) {
	if !n.hasVersions() {
		return
	}
	known := r.records.get(n)
	version := t.Version()
	for _, m := range known.Versions() {
		if m.Version == version && m.At.After(known.Given) {
			r.records.change(n, n.Key(), func(rec *Record) {
				rec.add(m) // it may be from the record without a Runtime
				rec.Given = later(rec.Given, m.At)
				r.trim(rec)
			})
			r.noteChange()
		}
	}
}
