package names

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// ErrNotShared means that the registry does not respond, and no other node may do so in its place.
var ErrNotShared = errors.New("not known as a public image to other nodes")

// inOutage answers a query to which the registry has failed to respond with cause.
func (r *Resolver) inOutage(ctx context.Context, q Query, cause error) (Document, error) {
	if q.LoginNext && oci.IsLimit(cause) {
		return Document{}, cause // the credentials get a current response
	}
	q.Auth = cmp.Or(q.Auth, q.Login)
	_, known := r.lastGrant(q.Auth, q.Name)
	// The registry may have said something else to the credentials that the client has not sent yet.
	if q.LoginNext && q.Auth == anonymous && (!known && r.LoginMayHelp(q.Ref, cause) || r.doubts.Contains(q.Name)) {
		return Document{}, TryLogin(cause)
	}
	reports := r.recall(ctx, Question{Name: q.Name, Optional: known || q.Kind == Manifest && !r.Vouches(q.Ref)}, known)
	doc, ok := r.lastResponse(ctx, q)
	if !ok {
		doc, ok = r.vouched(ctx, q, cause)
	}
	if !ok && r.learnAnyway(ctx, q.Name) {
		doc, ok = r.lastResponse(ctx, q)
	}
	switch {
	case ok && !known:
		doc.From = cmp.Or(doc.From, r.namedBy(q.Name, reports))
	case ok:
	case oci.IsLimit(cause), r.cfg.maxAge() == 0, !r.mesh().Content.AnyConnected(ctx):
		return Document{}, cause
	default:
		return Document{}, fmt.Errorf("%w: %w", cause, ErrNotShared)
	}
	return doc, nil
}

// lastGrant returns the grant by which a client may have the newest version of a name in an outage.
// Without one it gets nothing, and never an older version.
func (r *Resolver) lastGrant(auth string, n Name) (g Grant, ok bool) {
	m, content := r.meaning(n), r.contentOf(n)
	if m.Digest != "" && age(m.PublicAt) < r.cfg.maxAge() {
		r.ledger.allow(anonymous, content, entry{permission: permission{at: m.PublicAt}, size: -1})
	}
	if n.Kind == Manifest {
		return r.ledger.stale(auth, n)
	}
	if m.Target == (Target{}) {
		return Grant{}, false
	}
	if g, ok = r.ledger.own(auth, content); ok && auth != anonymous && !r.ledger.isUnknownTo(auth, n) {
		if g.until = earlier(g.until, m.At.Add(r.cfg.StalePrivateTTL)); age(g.until) < 0 {
			return g, true
		}
	}
	g, ok = r.ledger.own(anonymous, content)
	g.until = m.PublicAt.Add(r.cfg.StaleTTL)
	refused := later(r.ledger.refusalOf(auth, n), r.ledger.refusalOf(auth, content))
	return g, (ok || m.Missing) && age(g.until) < 0 && m.PublicAt.After(refused)
}

// lastResponse returns what the registry has said last about a name, if the client may have it.
func (r *Resolver) lastResponse(ctx context.Context, q Query) (Document, bool) {
	rec := r.records.get(q.Name)
	g, ok := r.lastGrant(q.Auth, q.Name)
	content := r.contentOf(q.Name)
	if q.Kind != Manifest && r.records.get(q.Name).Version != rec.Version {
		return Document{}, false // g may be for another version than content
	}
	if !ok || rec.Missing {
		return Document{missing: true}, ok
	}
	doc, ok := r.copyOf(ctx, content, g.holder != anonymous && r.mayFetch(content, g))
	if !ok {
		return Document{}, false
	}
	r.ledger.cover(g.holder, q.Ref, doc, g.permission)
	if !q.accepts(doc) {
		// For a client that takes no index, the registry has chosen one of its platforms.
		listed := slices.ContainsFunc(oci.Parts(doc.Data), func(p oci.Part) bool { return p.Digest == rec.platform })
		if doc, ok = r.local(Caller{q.Ref, g.holder}, rec.platform); !ok || !listed || !q.accepts(doc) {
			return Document{}, false
		}
	}
	doc.Until = g.until
	if q.Kind == Manifest {
		r.remember(q.Name)
		r.noteStale(q.Name, g)
		return doc, true
	}
	doc.Since = rec.At
	r.stats.staleTags.Add(1)
	r.logOutage("registry unavailable, using the last known manifest of the tag", "ref", q.String(), "blob", doc.Digest,
		"origin", q.Registry, "dur", age(rec.At).Round(time.Second))
	return doc, true
}

func (q Query) accepts(doc Document) bool {
	return q.Kind != Tag || oci.Accepts(q.Accept, doc.MediaType)
}

func (r *Resolver) noteStale(n Name, g Grant) {
	r.stats.staleGrants.Add(1)
	r.logStale(n, g)
}

func (r *Resolver) logStale(n Name, g Grant) {
	r.logOutage("registry unavailable, using cached authorization", "blob", n.Digest, "ref", n.Ref.String(), "origin", n.Registry,
		"dur", age(later(g.at, g.assumed)).Round(time.Second))
}

// learnAnyway tries the last source for a name that is not known to be public, and reports whether
// it is now. A trusted node may still reach the registry. And a manifest of which the registry has
// said nothing is public if some node has got it without credentials.
func (r *Resolver) learnAnyway(ctx context.Context, n Name) bool {
	m, refused, connected := r.meaning(n), r.ledger.refusedAt(anonymous, n), r.mesh().Content.AnyConnected(ctx)
	switch {
	case r.cfg.maxAge() == 0, age(m.PublicAt) < r.cfg.maxAge():
		return false
	case n.Kind != Manifest && connected:
		_, ok := r.askWitness(ctx, n, min(r.cfg.maxAge(), age(later(m.At, refused))))
		return ok
	case n.Kind != Manifest, !refused.IsZero(), r.ledger.raw(anonymous, n).permission != permission{}:
		return false
	case !connected && r.records.get(n).Labelled.IsZero():
		return false
	}
	doc, ok := r.copyOf(ctx, n, false)
	if ok {
		r.ledger.allow(anonymous, n, entry{permission: permission{assumed: time.Now()}, size: doc.Size})
		r.logOutage("registry unavailable, using a manifest from other nodes", "ref", n.Ref.String(), "blob", n.Digest, "origin", n.Registry)
	}
	return ok
}
