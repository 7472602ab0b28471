package names

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// The resolver treats a revision of a model as a tag, and the list of its files as a manifest. But
// the hub allows files one by one, and clients want a file before anybody knows all the others. So
// package hub talks to the hub and remembers the files of each commit. It passes each response to
// the resolver (hubresponse.go), and asks the resolver which commit a client gets.

// Hub knows the files of commits. Package hub implements it.
type Hub interface {
	// Load asks the hub for all files of a revision, and makes sure that the caller may read them.
	Load(ctx context.Context, c Caller, revision string) (commit string, err error)
	// Files returns the known files of a commit, and whether these are all.
	Files(ref oci.Ref, commit string) (files []ModelFile, complete bool)
	// Complete reports whether all files of a commit are known.
	Complete(ref oci.Ref, commit string) bool
	// List returns the manifest of the known files of a commit. private is for IsPublicLayer.
	List(ref oci.Ref, commit string, private bool) ([]byte, error)
	// AddList takes in such a manifest from a trusted node or an earlier run.
	AddList(ref oci.Ref, manifest []byte) (commit string, err error)
	// IsPublicLayer reports whether a layer of a result of List is public.
	IsPublicLayer(ref oci.Ref, d digest.Digest) bool
	// SaveLists calls Resolver.SaveList for each commit that has more known files than before.
	SaveLists()
	// Authorization returns the header with the operator's own token, "" if there is none.
	Authorization() (string, error)
}

// ModelFile is a file of a commit.
type ModelFile struct {
	Path   string
	Digest digest.Digest // as in the list of the commit
	Empty  bool          // no node stores it
}

// UseHub makes the resolver know models. Call it before the first request.
func (r *Resolver) UseHub(h Hub) { r.hub = h }

// ModelQuery is a client's request about a model.
type ModelQuery struct {
	Caller
	Revision string
	Path     string // of a file; "" for what describes the revision

	by asker
}

func (q ModelQuery) name() Name { return TagName(q.Ref, q.Revision) }

// LookupOf returns a text to add to the question for Share, so that only requests about a commit share
// the hub's response. Call it once for each request.
func (r *Resolver) LookupOf(q ModelQuery) string { return fmt.Sprint(" ", r.newLookup(q.name())) }

// fileName returns the name of a file of a commit, or of its lists if path is "".
func fileName(ref oci.Ref, commit, path string) Name {
	if path == "" {
		return Name{Ref: ref, Kind: fileList, Tag: commit}
	}
	return Name{Ref: ref, Kind: file, Tag: commit, path: path}
}

// View is the commit from which a client's request about a model is served.
type View struct {
	Commit  string
	Private bool // the mesh may have only a private copy
	Stale   bool // the hub does not give it now, so the mesh may have it under either name
	Basis

	whole bool // the client may have all files of the commit
}

// ErrNoFile is the kind of a 404 that only says that a commit lacks a file.
var ErrNoFile = errors.New("no such file")

// Model answers a query about a model. The function ask sends the query to the hub. The function
// known answers it from the files of a commit that are in memory, and returns false if these are
// not enough.
func Model[V any](ctx context.Context, r *Resolver, q ModelQuery, known func(View) (V, bool), ask func(context.Context) (V, error)) (V, error) {
	if view, ok := r.recentView(q); ok && !r.mayNeedVouchedCopy(q.Ref) {
		if value, ok := known(view); ok {
			r.noteModelServed(q, view.Commit)
			return value, nil
		}
	}
	fallback := func(ctx context.Context, cause error) (none V, _ error) {
		if view, ok := r.ViewInOutage(ctx, q, cause); ok {
			if value, ok := known(view); ok {
				r.logOutage("hub unavailable, using its last answer", "ref", q.Ref.String(), "err", cause)
				return value, nil
			}
		}
		return none, cause
	}
	value, stale, err := answerOr(ctx, r, q.Auth, q.name(), ask, fallback)
	if err == nil && !stale {
		r.noteModelServed(q, r.CommitOf(q.Ref, q.Revision))
	}
	if oci.IsGone(err) && !errors.Is(err, ErrNoFile) {
		return fallback(ctx, err)
	}
	return value, err
}

func (r *Resolver) noteModelServed(q ModelQuery, commit string) {
	if q.by == client && commit != q.Revision {
		r.noteServed(q.Auth, q.name(), Target{Commit: commit})
	}
}

// CommitOf returns the newest commit of a revision, "" if that is not known.
func (r *Resolver) CommitOf(ref oci.Ref, revision string) string {
	if oci.IsCommit(revision) {
		return revision
	}
	return r.records.get(TagName(ref, revision)).newest().Commit
}

// Branches returns the commits of the branches and tags that are known of a model.
func (r *Resolver) Branches(ref oci.Ref) map[string]string {
	found := make(map[string]string)
	for _, rec := range r.records.in(ref) {
		if rec.Commit != "" && rec.Commit != rec.Name.Tag && !rec.isLost() {
			found[rec.Name.Tag] = rec.Commit
		}
	}
	return found
}

// recentView answers a query from responses that are so new that the hub need not be asked.
func (r *Resolver) recentView(q ModelQuery) (View, bool) {
	v := View{Commit: r.CommitOf(q.Ref, q.Revision)}
	ttl := r.cfg.GrantTTL
	if v.Commit != q.Revision {
		asked := r.records.get(q.name()).asked
		if age(asked) >= r.cfg.TagTTL || r.ledger.refusalOf(q.Auth, q.name()).After(asked) {
			return View{}, false
		}
		ttl = max(ttl, r.cfg.TagTTL)
	}
	part := fileName(q.Ref, v.Commit, q.Path)
	all, _ := r.ledger.own(anonymous, TagName(q.Ref, v.Commit))
	one, _ := r.ledger.own(anonymous, part)
	_, own := r.ledger.fresh(q.Auth, part)
	anybodyMayRead := age(later(all.asked, one.asked)) < ttl
	tokenMayRead := own && q.Auth != anonymous
	v.Private = !anybodyMayRead && !r.IsPublicModel(q.Ref, v.Commit)
	return v, q.by == client && (anybodyMayRead || tokenMayRead)
}

// ViewInOutage answers a query that has failed at the hub with cause. It tries the same sources as
// inOutage, in the same order.
func (r *Resolver) ViewInOutage(ctx context.Context, q ModelQuery, cause error) (v View, ok bool) {
	r.withLogin(ctx, q.Auth, q.name(), func(login Hash) bool {
		v, ok = r.viewWithoutHub(ctx, q, login, cause)
		return ok || !oci.IsOutage(cause)
	})
	return v, ok
}

func (r *Resolver) viewWithoutHub(ctx context.Context, q ModelQuery, login Hash, cause error) (v View, ok bool) {
	n := q.name()
	outage := oci.IsOutage(cause)
	version := anyVersion
	var m Resolution
	if outage {
		known := r.hasView(q)
		reports := r.recall(ctx, Question{Name: n, Login: login, Optional: known}, known)
		m = r.commitInOutage(ctx, q, cause, reports)
		version = m.Version
		v, ok = r.lastView(q, m, reports)
		if v.Private {
			r.loadPrivateLists(ctx, q.Ref, m, reports)
		}
		if !known {
			v.From = namedBy(m, reports)
		}
	}
	// Ask for a vouched report even if the client has a view already. It may still need the
	// trusted node's list of files, or its private copies.
	if q.by == client {
		if vr, vouched := r.vouchedReportFor(ctx, q.Auth, n, version, cause); vouched {
			vr.private = r.mayHavePrivateFiles(q.Ref, vr)
			if commit := r.loadList(ctx, q.Ref, vr.Target, vr.private); !ok || vr.private && !v.Private {
				return View{Commit: commit, Private: vr.private, Stale: true, Basis: vr.Basis}, commit != ""
			}
		}
	}
	if !ok && outage && r.mayAskCurrent(ctx, n, m) {
		m, _ = r.askCurrent(ctx, n, Current, m)
		r.loadPublicLists(ctx, n, m, nil)
		return r.lastView(q, m, nil)
	}
	return v, ok
}

// hasView reports whether a client may have some commit of a revision in an outage.
func (r *Resolver) hasView(q ModelQuery) bool {
	return slices.ContainsFunc(r.versions(q.name(), nil), func(m Resolution) bool {
		_, ok := r.lastView(q, m, nil)
		return ok
	})
}

// commitInOutage is choose for models. It also loads the list of the commit's files.
func (r *Resolver) commitInOutage(ctx context.Context, q ModelQuery, cause error, reports []Report) Resolution {
	n := q.name()
	m := r.choose(ctx, Query{Name: n, Auth: q.Auth, by: q.by}, reports, cause, func(m Resolution) (private, ok bool) {
		v, ok := r.lastView(q, m, reports)
		return v.Private, ok
	})
	if m.Commit != "" {
		r.loadPublicLists(ctx, n, m, reports)
	}
	return m
}

// lastView returns the view of one version that a client may have in an outage, as grantFor does
// for images. What the hub has given to the client's token counts as private, because the mesh may
// have only a private copy.
func (r *Resolver) lastView(q ModelQuery, m Resolution, reports []Report) (View, bool) {
	n := q.name()
	v := View{Commit: m.Commit, Stale: true}
	if n.isFixed() {
		v.Commit = q.Revision
	}
	if v.Commit == "" {
		return View{}, false
	}
	for _, holder := range slices.Compact([]string{q.Auth, anonymous}) {
		whole, at := r.filesAllowed(holder, q, v.Commit)
		if !n.isFixed() {
			at = earlier(at, r.namedAt(holder, n, m))
		}
		if holder == anonymous && r.outlastsRefusals(q.Auth, n, m, reports) && !r.isImageRefused(q.Auth, n, m) {
			whole = true
			at = later(at, m.PublicAt)
		} else if !at.After(r.revisionRefusedAt(holder, q, v.Commit, reports)) {
			continue
		}
		v.Private = holder != anonymous
		v.whole = whole
		v.Since = at
		v.Until = at.Add(r.cfg.staleFor(holder))
		if age(v.Until) < 0 {
			return v, true
		}
	}
	return View{}, false
}

// namedAt returns when the hub last named a version of a branch. What it has told only a token does not
// count for anonymous clients.
func (r *Resolver) namedAt(auth string, branch Name, m Resolution) time.Time {
	if auth != anonymous {
		return m.At
	}
	if told := r.records.get(branch).toAnonymous; told.isSameVersion(m) {
		return later(told.At, m.PublicAt)
	}
	return m.PublicAt
}

// filesAllowed returns when the hub last allowed some credentials what q asks for in a commit. whole
// reports whether it has allowed them all files.
func (r *Resolver) filesAllowed(auth string, q ModelQuery, commit string) (whole bool, at time.Time) {
	all, whole := r.ledger.own(auth, TagName(q.Ref, commit))
	one, _ := r.ledger.own(auth, fileName(q.Ref, commit, q.Path))
	return whole, later(all.at, one.at)
}

// revisionRefusedAt returns the last refusal of a revision, of its commit or of its repository that
// ends the grants of holder for a client.
func (r *Resolver) revisionRefusedAt(holder string, q ModelQuery, commit string, reports []Report) time.Time {
	n := q.name()
	refused := r.ledger.refusalOf(q.Auth, n)
	for _, scope := range []Name{n, TagName(q.Ref, commit), n.scope(repository)} {
		refused = later(refused, r.ledger.refusalOf(holder, scope))
	}
	for _, rep := range reports {
		if holder == anonymous {
			refused = later(refused, rep.Refused, rep.Closed)
		}
	}
	return refused
}

// modelManifest returns the list of all files of a revision. want is its digest, or "" for the newest.
func (r *Resolver) modelManifest(ctx context.Context, q Query, want digest.Digest) (Document, error) {
	list := func(commit string, private bool) (Document, error) {
		data, err := r.hub.List(q.Ref, commit, private)
		return newDocument(digest.FromBytes(data), "", data), err
	}
	if m := r.newestVersion(q.Name); want != "" && m.Digest == want && !m.PublicAt.IsZero() {
		if doc, err := list(r.loadList(ctx, q.Ref, m.Target, false), false); err == nil && doc.Digest == want {
			return doc, nil
		}
	}
	q.lookup = r.newLookup(q.Name)
	var stillListing atomic.Bool // the hub has named the newest commit, and needs time for its files
	doc, err := Model(ctx, r, ModelQuery{Caller: q.caller(), Revision: q.Tag, by: ownNode}, func(v View) (Document, bool) {
		if stillListing.Load() && v.Commit != r.CommitOf(q.Ref, q.Tag) {
			return Document{}, false
		}
		_, granted := r.ledger.own(q.Auth, TagName(q.Ref, v.Commit))
		public := r.IsPublicModel(q.Ref, v.Commit) || v.whole && !v.Private
		allowed := public || granted
		// A slow hub may still be sending pages, so check this before the list is made.
		if !allowed || !r.hub.Complete(q.Ref, v.Commit) {
			return Document{}, false
		}
		doc, err := list(v.Commit, !public)
		return doc, err == nil
	}, func(ctx context.Context) (Document, error) {
		commit, err := r.askHub(ctx, q)
		stillListing.Store(ctx.Err() != nil && age(r.records.get(q.Name).asked) < maxTagAge)
		if err != nil {
			return Document{}, err
		}
		return list(commit, !r.IsPublicModel(q.Ref, commit))
	})
	if err == nil && want != "" && doc.Digest != want {
		return Document{}, fmt.Errorf("%w: %s of %s has moved", oci.ErrNotFound, q.Tag, q.Repository)
	}
	return doc, err
}

// askHub asks the hub for all files of a revision.
func (r *Resolver) askHub(ctx context.Context, q Query) (commit string, err error) {
	c := q.caller()
	if r.hub == nil {
		return "", ErrUnlisted
	}
	return Share(ctx, r, c, fmt.Sprintln("load", q.Tag, q.lookup, q.reported), func(ctx context.Context) (string, error) {
		at := r.clock.now()
		commit, err := r.hub.Load(ctx, c, q.Tag)
		if err == nil && c.Auth != anonymous && !r.IsPublicModel(c.Ref, commit) {
			r.ledger.allow(c.Auth, TagName(c.Ref, commit), entry{permission: permission{at: at}})
		}
		return commit, err
	})
}
