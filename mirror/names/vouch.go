package names

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	// A trusted node's word counts for manifestWordTTL for the manifests of an image, and for
	// blobWordTTL for its blobs, which a pull may request much later.
	manifestWordTTL = time.Minute
	blobWordTTL     = time.Hour

	maxNesting = 4 // of indexes
)

// word is what trusted nodes have said about a name in the registry's place.
type word struct {
	Target
	Basis
	at      time.Time
	size    int64 // bytes, or -1
	private bool  // the mesh may have the content under its private names
	deleted bool  // it counts after a 404 too
}

// compileVouch returns an expression for Config.Vouch. Without patterns it matches no repository.
func compileVouch(patterns []string) *regexp.Regexp {
	var all []string
	for _, p := range patterns {
		registry, repository, _ := strings.Cut(p, "/")
		all = append(all, regexp.QuoteMeta(oci.Canonical(registry))+"/"+strings.ReplaceAll(regexp.QuoteMeta(repository), `\*`, ".*"))
	}
	return regexp.MustCompile("^(?:" + strings.Join(all, "|") + ")$")
}

// Vouches reports whether the operator vouches for a repository.
func (r *Resolver) Vouches(ref oci.Ref) bool { return r.vouch.MatchString(ref.String()) }

// mayVouch reports whether trusted nodes may answer after an error of the registry. A 429 does not
// count, because clients can provoke it.
func (r *Resolver) mayVouch(ref oci.Ref, cause error) bool {
	if !r.Vouches(ref) {
		return false
	}
	return oci.IsGone(cause) || isSilence(cause) && !oci.IsLimit(cause)
}

// mayNeedVouchedCopy reports whether even a fresh permission may not be enough. In an outage, the
// mesh may have only a private copy of what has just turned public.
func (r *Resolver) mayNeedVouchedCopy(ref oci.Ref) bool { return r.Away(ref) && r.Vouches(ref) }

// vouched answers a client's query by the word of a trusted node, after an error of the registry.
func (r *Resolver) vouched(ctx context.Context, q Query, version Hash, cause error) (Document, bool) {
	if q.by != client {
		return Document{}, false
	}
	w, ok := r.wordFor(ctx, q.Auth, q.Name, version, cause)
	if !ok || w.Missing {
		return Document{missing: true}, ok
	}
	content := ManifestName(q.Ref, w.Digest)
	doc, ok := r.copyOf(ctx, content, w.private)
	if !ok && !w.private {
		// The image is public now, but the mesh may have fetched it while it was private.
		w.private = true
		doc, ok = r.copyOf(ctx, content, w.private)
	}
	if !ok || !q.accepts(doc) {
		return Document{}, false
	}
	r.words.Add(content, w)
	for _, p := range oci.Parts(doc.Data) {
		w.Digest = p.Digest
		w.size = p.Size
		r.words.Add(partName(q.Ref, p), w)
	}
	doc.Basis = w.Basis
	doc.Warnings = []string{`299 - "the registry does not serve this image; a trusted node vouches for it"`}
	r.logOutage("a trusted node vouches for an image", "ref", q.Ref.String(), "blob", doc.Digest, "peer", w.From, "err", cause)
	return doc, true
}

// wordFor returns the word by which everybody may have a version of a name after an error of the
// registry. The word for a manifest that a client has read counts for its parts.
func (r *Resolver) wordFor(ctx context.Context, auth string, n Name, version Hash, cause error) (w word, ok bool) {
	if !r.mayVouch(n.Ref, cause) {
		return word{}, false
	}
	w, ok = r.askWord(ctx, n, version, oci.IsGone(cause))
	part := n
	for depth := 0; !ok && depth <= maxNesting; depth++ {
		via := cmp.Or(r.ledger.raw(auth, part).via, r.ledger.raw(anonymous, part).via)
		if via == "" {
			break
		}
		part = ManifestName(n.Ref, via)
		w, ok = r.askWord(ctx, part, anyVersion, oci.IsGone(cause))
		w.Digest = n.Digest
		w.size = -1
	}
	return w, ok
}

// askWord returns a recent word for exactly this name, or asks the trusted nodes for one.
func (r *Resolver) askWord(ctx context.Context, n Name, version Hash, deleted bool) (word, bool) {
	w, _ := r.words.Get(n)
	if n.Kind == Blob {
		return w, age(w.at) < blobWordTTL && (w.deleted || !deleted)
	}
	if age(w.at) < manifestWordTTL && (w.deleted || !deleted) {
		return w, true
	}
	q := Question{Name: n}
	if deleted {
		q.Mode = Deleted
	}
	reports := EachVersion(r.recall(ctx, q, !deleted)...)
	for _, m := range r.candidates(n) {
		if version != anyVersion && version != m.Version {
			continue
		}
		w, ok := r.wordAmong(reports, m, deleted)
		pinned := w.Until.IsZero()
		if ok && (pinned || !r.isImageLost(n, w.Target)) {
			return w, true
		}
	}
	return word{}, false
}

// anyVersion asks for no particular version. Of several, the newest counts.
var anyVersion Hash

// wordAmong returns the word that some reports give for one version, or for any if that is empty.
// The newest report comes first, and pins count before other reports.
//
// Each node knows only a part: one that has seen a version turn public does not know that the mesh
// has fetched it under its private names, and one may lack a model's list of files. So the word
// combines all reports that count for the version, whichever of them has arrived first.
func (r *Resolver) wordAmong(reports []Report, m Meaning, deleted bool) (word, bool) {
	var pinned, recent []Report
	for _, rep := range reports {
		otherVersion := !m.At.IsZero() && rep.Version != m.Version
		switch {
		case !rep.Vouched, rep.Target == (Target{}), otherVersion:
		case rep.Pinned:
			pinned = append(pinned, rep)
		case !deleted && !m.isLost() && r.StillCounts(rep.Meaning):
			recent = append(recent, rep)
		}
	}
	counting := slices.Concat(pinned, recent)
	if len(counting) == 0 {
		return word{}, false
	}
	best := counting[0]
	w := word{Target: best.Target, Basis: Basis{From: best.From, Vouched: true}, at: time.Now(), size: -1, deleted: deleted}
	if !best.Pinned {
		w.Until = best.At.Add(r.cfg.maxAge())
	}
	for _, rep := range counting {
		if rep.Version == best.Version {
			w.private = w.private || rep.Private
			w.Digest = cmp.Or(w.Digest, rep.Digest)
		}
	}
	return w, true
}

// mayHavePrivateFiles reports whether the mesh may have the files of a vouched commit under their
// private names. Trusted nodes may say so only of the branch, by which a client has just found the
// commit. So such a word also counts for the client's later requests, which name the commit.
func (r *Resolver) mayHavePrivateFiles(ref oci.Ref, w word) bool {
	files := fileName(ref, w.Commit, "")
	if w.private {
		r.words.Add(files, w)
	}
	last, _ := r.words.Get(files)
	return age(last.at) < blobWordTTL
}

// isOnlyForLogins reports whether this node knows a version of a name only as a private one.
func (r *Resolver) isOnlyForLogins(n Name, m Meaning) bool {
	rec := r.records.get(n)
	neverPublic := !rec.At.IsZero() && rec.PublicAt.IsZero() // although a public index may name it
	return m.PublicAt.IsZero() || neverPublic
}

// isImageLost reports whether a version of a tag is deleted or blocked under its fixed name.
func (r *Resolver) isImageLost(n Name, t Target) bool {
	return n.hasVersions() && r.records.get(fixedName(n, t)).isLost()
}

// StillCounts reports whether trusted nodes may vouch for a response although nobody has pinned it.
func (r *Resolver) StillCounts(m Meaning) bool { return !m.isLost() && age(m.At) < r.cfg.maxAge() }

// vouchFor adds this node's word to its report about a name.
func (r *Resolver) vouchFor(n Name, rep *Report, pins []Pin) {
	for _, p := range pins {
		t, ok := r.pinnedAs(p, n)
		if !ok {
			continue
		}
		knowsOtherVersion := !rep.At.IsZero() && rep.Version != t.Version() && rep.Digest != t.Digest
		if knowsOtherVersion {
			continue
		}
		t.Commit = cmp.Or(t.Commit, rep.Commit)
		if p.Private && !rep.PublicAt.IsZero() {
			t.Digest = cmp.Or(rep.Digest, t.Digest) // a model that has turned public has another list
		}
		rep.Target = t
		rep.Version = t.Version()
		rep.Pinned = true
		rep.Private = p.Private
		break
	}
	rep.Vouched = rep.Pinned || !r.isImageLost(n, rep.Target)
	if r.isOnlyForLogins(n, rep.Meaning) && !(rep.Pinned && r.hasPublicCopy(ManifestName(n.Ref, rep.Digest))) {
		rep.Private = true
	}
}

// isDeleted reports whether this node agrees that a pinned image is deleted. Some registries
// respond with a 404 to everybody who may not read an image, so the node's own credentials decide.
func (r *Resolver) isDeleted(ctx context.Context, n Name, private bool) bool {
	q, err := r.operatorQuery(ctx, n)
	if err == nil {
		r.denials.Remove(r.repositoryKey(q.caller())) // a 401 from before the 404 would count as a deletion
		err = r.refresh(ctx, q)
	}
	cannotTell := errors.Is(err, errNoCredentials) || isRefusal(err) && !oci.IsForbidden(err) // that may be a scanner
	return oci.IsGone(err) || !private && cannotTell
}

var errNoCredentials = errors.New("this node has no credentials for the registry")

// operatorQuery returns a query with the node's own credentials, which also gets the manifest.
func (r *Resolver) operatorQuery(ctx context.Context, n Name) (Query, error) {
	auth, err := r.Authorization(ctx, n.Ref)
	if err != nil || auth == anonymous {
		return Query{}, cmp.Or(err, errNoCredentials)
	}
	q := headOf(auth, n, peer)
	q.Head = false
	return q, nil
}
