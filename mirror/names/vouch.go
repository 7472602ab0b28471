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
	// A vouched report counts for manifestVouchTTL for the manifests of an image. It counts for
	// blobVouchTTL for the blobs, which a pull may request much later.
	manifestVouchTTL = time.Minute
	blobVouchTTL     = time.Hour

	maxNesting = 4 // of indexes
)

// vouchedReport combines the reports of the trusted nodes that vouch for a name. It lets every
// client have the content while the registry does not give it.
type vouchedReport struct {
	Target
	Basis
	at      time.Time
	size    int64 // bytes, or -1
	private bool  // the mesh may have only private copies
	deleted bool  // the report also counts after a 404 from the registry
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
	return oci.IsGone(cause) || isOutage(cause) && !oci.IsLimit(cause)
}

// mayNeedVouchedCopy reports whether even a fresh permission may not be enough. In an outage, the
// mesh may have only a private copy of what has just turned public.
func (r *Resolver) mayNeedVouchedCopy(ref oci.Ref) bool { return r.Away(ref) && r.Vouches(ref) }

// vouched answers a client's query from a vouched report, after an error of the registry.
func (r *Resolver) vouched(ctx context.Context, q Query, version Hash, cause error) (Document, bool) {
	if q.by != client {
		return Document{}, false
	}
	vr, ok := r.vouchedReportFor(ctx, q.Auth, q.Name, version, cause)
	if !ok || vr.Missing {
		return Document{missing: true}, ok
	}
	content := ManifestName(q.Ref, vr.Digest)
	doc, ok := r.copyOf(ctx, content, vr.private)
	if !ok && !vr.private {
		// The image is public now, but the mesh may have fetched it while it was private.
		vr.private = true
		doc, ok = r.copyOf(ctx, content, vr.private)
	}
	if !ok || !q.accepts(doc) {
		return Document{}, false
	}
	r.vouchedReports.Add(content, vr)
	for _, p := range doc.Summary.Parts {
		vr.Digest = p.Digest
		vr.size = p.Size
		r.vouchedReports.Add(partName(q.Ref, p), vr)
	}
	doc.Basis = vr.Basis
	doc.Warnings = []string{`299 - "the registry does not serve this image; a trusted node vouches for it"`}
	r.logOutage("a trusted node vouches for an image", "ref", q.Ref.String(), "blob", doc.Digest, "peer", vr.From, "err", cause)
	return doc, true
}

// vouchedReportFor returns the vouched report that lets everybody have a version of a name after
// an error of the registry. The report for a manifest that a client has read also counts for its
// parts.
func (r *Resolver) vouchedReportFor(ctx context.Context, auth string, n Name, version Hash, cause error) (vr vouchedReport, ok bool) {
	if !r.mayVouch(n.Ref, cause) {
		return vouchedReport{}, false
	}
	vr, ok = r.askVouchedReport(ctx, n, version, oci.IsGone(cause))
	part := n
	for depth := 0; !ok && depth <= maxNesting; depth++ {
		via := cmp.Or(r.ledger.raw(auth, part).via, r.ledger.raw(anonymous, part).via)
		if via == "" {
			break
		}
		part = ManifestName(n.Ref, via)
		vr, ok = r.askVouchedReport(ctx, part, anyVersion, oci.IsGone(cause))
		vr.Digest = n.Digest
		vr.size = -1
	}
	return vr, ok
}

// askVouchedReport returns a recent vouched report for exactly this name, or asks the trusted
// nodes for one.
func (r *Resolver) askVouchedReport(ctx context.Context, n Name, version Hash, deleted bool) (vouchedReport, bool) {
	vr, _ := r.vouchedReports.Get(n)
	if n.Kind == Blob {
		return vr, age(vr.at) < blobVouchTTL && (vr.deleted || !deleted)
	}
	if age(vr.at) < manifestVouchTTL && (vr.deleted || !deleted) {
		return vr, true
	}
	q := Question{Name: n}
	if deleted {
		q.Mode = Deleted
	}
	reports := r.recall(ctx, q, !deleted)
	for _, m := range r.versions(n, reports) {
		if version != anyVersion && version != m.Version {
			continue
		}
		vr, ok := r.combineReports(WithPins(reports...), m, deleted)
		pinned := vr.Until.IsZero()
		if ok && (pinned || !r.isImageLost(n, vr.Target)) {
			return vr, true
		}
	}
	return vouchedReport{}, false
}

// anyVersion asks for no particular version. Of several, the newest counts.
var anyVersion Hash

// combineReports returns the vouched report that follows from some reports for the version m, or
// for any version if m is empty. reports begins with the newest. Reports of pins count before the
// others.
//
// Each node knows only a part. A node that has seen a version turn public does not know that the
// mesh has only private copies of it, and a node may lack a model's list of files. So the
// result combines all reports that count for the version, whichever of them has arrived first.
func (r *Resolver) combineReports(reports []Report, m Resolution, deleted bool) (vouchedReport, bool) {
	var pinned, recent []Report
	for _, rep := range reports {
		otherVersion := !m.At.IsZero() && rep.Version != m.Version
		// A trusted node checks a reported loss at once, so its response may follow within a round trip.
		lost := m.LostAt.After(m.At.Add(rep.RoundTrip))
		switch {
		case !rep.Vouched, rep.Target == (Target{}), otherVersion:
		case rep.Pinned:
			pinned = append(pinned, rep)
		case !deleted && !lost && r.StillCounts(rep.Resolution):
			recent = append(recent, rep)
		}
	}
	counting := slices.Concat(pinned, recent)
	if len(counting) == 0 {
		return vouchedReport{}, false
	}
	best := counting[0]
	vr := vouchedReport{Target: best.Target, Basis: Basis{From: best.From, Vouched: true}, at: time.Now(), size: -1, deleted: deleted}
	if !best.Pinned {
		vr.Until = best.At.Add(r.cfg.maxAge())
	}
	for _, rep := range counting {
		if rep.Version == best.Version {
			vr.private = vr.private || rep.Private
			vr.Digest = cmp.Or(vr.Digest, rep.Digest)
		}
	}
	return vr, true
}

// mayHavePrivateFiles reports whether the mesh may have only private copies of the files of a vouched
// commit. Trusted nodes may have reported that only for the branch by which a client has
// just found the commit. So such a report is cached for the client's later requests, which name
// the commit.
func (r *Resolver) mayHavePrivateFiles(ref oci.Ref, vr vouchedReport) bool {
	files := fileName(ref, vr.Commit, "")
	if vr.private {
		r.vouchedReports.Add(files, vr)
	}
	last, _ := r.vouchedReports.Get(files)
	return age(last.at) < blobVouchTTL
}

// isOnlyForLogins reports whether this node knows a version of a name only as a private one.
func (r *Resolver) isOnlyForLogins(n Name, m Resolution) bool {
	rec := r.records.get(n)
	neverPublic := !rec.At.IsZero() && rec.PublicAt.IsZero() // although a public index may name it
	return m.PublicAt.IsZero() || neverPublic
}

// isImageLost reports whether a version of a tag is deleted or blocked under its fixed name.
func (r *Resolver) isImageLost(n Name, t Target) bool {
	return n.isImageTag() && r.records.get(fixedName(n, t)).isLost()
}

// StillCounts reports whether a version is recent enough for trusted nodes to vouch for it without
// a pin.
func (r *Resolver) StillCounts(m Resolution) bool { return !m.isLost() && age(m.At) < r.cfg.maxAge() }

// vouchFor fills in the fields for vouching in this node's report about a name.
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
	if r.isOnlyForLogins(n, rep.Resolution) && !(rep.Pinned && r.hasPublicCopy(ManifestName(n.Ref, rep.Digest))) {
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
