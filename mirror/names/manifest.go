package names

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Query is one client's request for a manifest or a list.
type Query struct {
	Name
	Auth     string // is sent to the registry
	Accept   string
	Head     bool
	Final404 bool // see origin.Request
	// ForPush means that the request belongs to a push. Only the registry answers it, and its
	// response is not recorded.
	ForPush bool

	// LoginNext means that the client's credentials may follow if this anonymous request fails. Login
	// has them, unless the client has not been challenged yet.
	LoginNext bool
	Login     string
	// FailsAtChallenge means that the client may be unable to get a token in an outage. A challenge
	// then ends its pull unless it has a password, so a public image serves at once.
	FailsAtChallenge bool

	by         asker
	now        bool // neither Config.TagTTL nor Config.TagShare applies
	optional   bool // see LookupArtifact
	background bool // see origin.Request
	// publicCheck means that the query only asks whether a name is public, because credentials have
	// got it. A refusal then ends no record of theirs.
	publicCheck bool
	lookup      uint64 // keeps other requests from sharing the registry's response; 0 lets them
	// only limits a GET to one version: the manifest of any other version is not downloaded. With
	// anyVersion there is no limit.
	only Hash
	// reported is the version in the news that has caused a check. Checks of other versions do not
	// share the response, which may be older than that news.
	reported Hash

	polls      bool             // the query only watches a tag, so an older token than usual will do
	tokenSince time.Time        // an older token cannot answer this query
	decision   *origin.Decision // set while the registry is asked, see withDecision
}

// asker says on whose behalf a query is made.
type asker uint8

const (
	client  asker = iota
	ownNode       // a preheat, a pin or a kept image, for which vouching does not count
	peer          // another node, which needs no news of the response
)

func (q Query) caller() Caller { return Caller{q.Ref, q.Auth} }

// wants reports whether a GET is to download the manifest with a digest.
func (q Query) wants(d digest.Digest) bool {
	return q.only == anyVersion || q.only == Target{Digest: d}.Version()
}

func (q Query) method() string {
	if q.Head {
		return http.MethodHead
	}
	return http.MethodGet
}

// Manifest returns the manifest with a tag or digest, if the client may have it. It has Data
// unless the client sent a HEAD.
func (r *Resolver) Manifest(ctx context.Context, q Query) (Document, error) {
	if q.ForPush {
		ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
		defer cancel()
		return r.headOrGet(ctx, r.withDecision(q))
	}
	q.lookup = r.newLookup(q.Name)
	resolve := r.resolve
	if r.needsProxy(ctx, q.Ref) {
		resolve = r.resolveWithoutProxy
	}
	doc, err := resolve(ctx, q)
	if err == nil && q.by == client {
		if doc.Basis == (Basis{}) {
			r.noteServed(q.Auth, q.Name, Target{Digest: doc.Digest})
			r.checkPlatforms(q, doc)
		}
		r.reportPull(q, doc)
	}
	return doc, err
}

// resolve tries the sources of a manifest in their order.
func (r *Resolver) resolve(ctx context.Context, q Query) (Document, error) {
	if doc, ok := r.recent(ctx, q); ok {
		return doc, nil
	}
	if q.optional && r.Away(q.Ref) {
		return r.inOutage(ctx, q, ErrAway)
	}
	doc, _, err := answerOr(ctx, r, q.Auth, q.Name, func(ctx context.Context) (Document, error) {
		doc, err := r.fromRegistry(ctx, q)
		if errors.Is(err, origin.ErrNotCarried) {
			if relayed, ok := r.relayed(ctx, q); ok {
				return relayed, nil
			}
		}
		return doc, err
	}, func(ctx context.Context, cause error) (Document, error) { return r.inOutage(ctx, q, cause) })
	if oci.IsGone(err) && q.Login == "" { // the registry may only be hiding the image from anonymous clients
		if vouched, ok := r.vouched(ctx, q, anyVersion, err); ok {
			doc = vouched
			err = nil
		}
	}
	if doc.missing {
		return Document{}, oci.ErrNotFound
	}
	return doc, err
}

// recent answers a query from a response that is so new that the registry need not be asked.
func (r *Resolver) recent(ctx context.Context, q Query) (Document, bool) {
	switch {
	case q.now, q.Kind == Manifest && q.Head:
		return Document{}, false
	case q.Kind == Manifest:
		if doc, ok := r.freshCopy(q.caller(), q.Digest); ok {
			r.stats.grantHits.Add(1)
			return doc, true
		}
	default:
		if doc, ok := r.recentTag(q); ok {
			r.stats.tagHits.Add(1)
			return doc, true
		}
	}
	return r.shared(ctx, q)
}

// recentTag returns what the registry has named for a tag within Config.TagTTL.
func (r *Resolver) recentTag(q Query) (Document, bool) {
	rec := r.records.get(q.Name)
	m := rec.newest()
	if age(rec.asked) >= r.cfg.TagTTL || m.isLost() || r.ledger.refusalOf(q.Auth, q.Name).After(m.At) {
		return Document{}, false
	}
	doc, ok := r.freshCopy(q.caller(), m.Digest)
	return doc, ok && sameResponse(q, rec, doc)
}

// freshCopy returns a manifest that is here, if the caller has a fresh grant for it.
func (r *Resolver) freshCopy(c Caller, d digest.Digest) (doc Document, ok bool) {
	if g, fresh := r.ledger.fresh(c.Auth, ManifestName(c.Ref, d)); fresh {
		doc, ok = r.local(c, d)
		if ok {
			r.ledger.cover(c.Auth, c.Ref, doc, g.permission)
		}
	}
	return doc, ok
}

// sameResponse reports whether the registry would respond to q with doc, which was its last
// response for the tag. Registries choose a manifest by the Accept header, and prefer an index.
func sameResponse(q Query, tag Record, doc Document) bool {
	return tag.accept == hashOf(q.Accept) || oci.IsIndex(doc.MediaType) && oci.Accepts(q.Accept, doc.MediaType)
}

// shared answers an anonymous query with the report of a trusted node that has asked the registry
// within Config.TagShare.
func (r *Resolver) shared(ctx context.Context, q Query) (Document, bool) {
	if r.cfg.TagShare <= 0 || q.Auth != anonymous || !r.mesh().Content.AnyConnected(ctx) {
		return Document{}, false
	}
	if q.Kind == Manifest && r.ledger.indexOf(anonymous, q.Name) == q.Name {
		return Document{}, false // the setting is for pulls by tag
	}
	m, ok := r.askWitness(ctx, Question{Name: q.Name, Mode: q.witnessMode(), MaxAge: r.cfg.TagShare})
	if !ok || m.Missing {
		return Document{}, false
	}
	doc, ok := r.content(ctx, q, Document{Digest: m.Digest, Size: -1}, maxMeshPatience)
	if !ok || !q.accepts(doc) {
		return Document{}, false
	}
	r.allowed(q, doc, m.PublicAt)
	if q.Kind == Tag {
		r.stats.tagHits.Add(1)
	}
	return doc, true
}

// witnessMode returns the mode in which a trusted node asks the registry for q.
func (q Query) witnessMode() Mode {
	if q.by != client && q.Head {
		return Watched
	}
	return Current
}

// relayed has a trusted node read a public manifest from the registry. It is for a host without
// egress, if the registry redirects to an address that the seeds' tunnel refuses.
func (r *Resolver) relayed(ctx context.Context, q Query) (Document, bool) {
	m, ok := r.askWitness(ctx, Question{Name: q.Name, Mode: q.witnessMode(), MaxAge: r.cfg.TagShare})
	if !ok || m.Missing {
		return Document{}, false
	}
	content := ManifestName(q.Ref, m.Digest)
	if q.Kind == Tag && !r.hasPublicCopy(content) {
		// That node downloads only what is asked for by digest.
		r.askWitness(ctx, Question{Name: content, Mode: Current, MaxAge: r.cfg.GrantTTL})
	}
	doc, ok := r.copyOf(ctx, content, false)
	ok = ok && q.accepts(doc)
	if ok {
		q.Auth = anonymous
		r.allowed(q, doc, m.PublicAt)
	}
	return doc, ok
}

// fromRegistry asks the registry. For a manifest that is here, it only asks for the permission.
func (r *Resolver) fromRegistry(ctx context.Context, q Query) (Document, error) {
	doc, here := r.local(q.caller(), q.Digest)
	if !here {
		return r.ask(ctx, q)
	}
	q.Head = true
	head, err := r.ask(ctx, q)
	if err != nil {
		return Document{}, err
	}
	doc.Warnings = head.Warnings
	return doc, nil
}

// headOf returns the query with which this node itself asks what a name stands for.
func headOf(auth string, n Name, by asker) Query {
	return Query{Name: n, Auth: auth, Accept: oci.AcceptAll, Head: true, by: by, now: true}
}
