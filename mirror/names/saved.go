package names

import (
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// Saved is what the next run needs in an outage. It contains nothing about credentials. A private
// name that is not vouched for appears only in records that are marked Secret. The other records
// have only the hash of such a name.
type Saved struct {
	Records  []Record
	Refusals map[RefusalKey]time.Time
	Readable []Hash // the RepositoryKey of each repository that the node has read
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
		versions := r.versionsOf(rec)
		out := Record{Name: n, Key: rec.Key, Meaning: versions[0], Earlier: versions[1:], Given: rec.Given, Direct: rec.Direct}
		if r.hasSecrets(out) {
			secret := out
			secret.Earlier = slices.Clone(out.Earlier)
			secret.Secret = true
			s.Records = append(s.Records, secret)
		}
		for i, m := range out.Earlier {
			out.Earlier[i] = r.disclose(n, m)
		}
		byDigest := n.Kind == Manifest || n.Kind == Blob
		if g, _ := r.ledger.own(anonymous, n); byDigest {
			out.Assumed = g.assumed
			out.Size = g.size
		}
		if r.isLabelled(rec) {
			out.Labelled = rec.Labelled
		}
		switch {
		case !out.PublicAt.IsZero(), !out.Assumed.IsZero(), !out.Labelled.IsZero():
		case r.Vouches(n.Ref) && n.Kind != Blob && !out.At.IsZero():
		case byDigest:
			continue
		case slices.ContainsFunc(out.Earlier, func(m Meaning) bool { return !m.PublicAt.IsZero() }):
			out.Target = Target{}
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

// hasSecrets reports whether a record has a private version that credentials may get in an outage.
func (r *Resolver) hasSecrets(rec Record) bool {
	isPrivate := func(m Meaning) bool { return m.PublicAt.IsZero() && age(m.At) < r.cfg.repositoryImageTTL() }
	return r.cfg.servesPrivate() && slices.ContainsFunc(rec.Versions(), isPrivate) && !r.lastLogin(rec.Name).IsZero()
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
	}
}

func (r *Resolver) restore(saved Record) {
	versions := saved.Versions()
	for _, m := range versions[:min(len(versions), 1+MaxEarlier)] {
		saved.Meaning = m
		r.restoreVersion(saved)
	}
}

func (r *Resolver) restoreVersion(saved Record) {
	n := saved.Name
	if n == (Name{}) {
		r.records.change(n, saved.Key, func(rec *Record) {
			rec.add(saved.Meaning)
			rec.Given = later(rec.Given, saved.Given)
		})
		return
	}
	if _, err := oci.ParseDigest(saved.Digest.String()); !n.Valid() || err != nil && saved.Digest != "" {
		return
	}
	r.learn(n, saved.Meaning, func(rec *Record) {
		rec.Direct = rec.Direct || saved.Direct
		rec.Labelled = later(rec.Labelled, saved.Labelled)
		rec.Given = later(rec.Given, saved.Given)
	})
	switch p := (permission{at: saved.PublicAt, assumed: saved.Assumed}); {
	case n.Model, saved.Digest == "", p == permission{}, r.cfg.maxAge() == 0:
	case n.Kind == Blob:
		r.ledger.allow(anonymous, n, entry{permission: p, size: saved.Size})
	default:
		r.ledger.allow(anonymous, ManifestName(n.Ref, saved.Digest), entry{permission: p, size: -1})
		r.uncovered.add(n.Ref, saved.Digest)
	}
}

// uncovered has the public manifests of an earlier run whose grants do not cover their blobs yet.
// Reading thousands of manifests would delay the start, so each is read when a client first asks
// for a blob of its repository.
type uncovered struct {
	mu     sync.Mutex // guards unread, and is held until the manifests of a repository are covered
	unread map[oci.Ref][]digest.Digest
}

func (u *uncovered) add(ref oci.Ref, d digest.Digest) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.unread == nil {
		u.unread = make(map[oci.Ref][]digest.Digest)
	}
	if !slices.Contains(u.unread[ref], d) {
		u.unread[ref] = append(u.unread[ref], d)
	}
}

// coverRestored extends the restored grants for the manifests of a repository to their blobs.
func (r *Resolver) coverRestored(ref oci.Ref) {
	u := &r.uncovered
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, d := range u.unread[ref] {
		if g, ok := r.ledger.own(anonymous, ManifestName(ref, d)); ok {
			doc, _ := r.local(Caller{Ref: ref}, d)
			r.ledger.cover(anonymous, ref, doc, g.permission)
		}
	}
	delete(u.unread, ref)
}
