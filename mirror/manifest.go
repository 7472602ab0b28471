package mirror

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/mirror/outcome"
	"github.com/meshd-project/meshd/seed/origin"
)

// Limits for the manifests of private images, which are kept in memory.
const (
	maxPrivateSize = 128 << 10 // bytes of one manifest
	maxPrivates    = 128
)

// manifests finds the manifests that clients request: a copy kept here if access allows it, else
// the registry's. It is safe for concurrent use.
type manifests struct {
	hasher  salted.Hasher
	maxSize int64 // largest manifest that is accepted, in bytes
	docs    Documents
	origin  Registries
	peers   Peers // nil if there is no mesh
	access  *access.Rules
	tags    *tagTable
	tagTTL  time.Duration
	// tagShare is Config.TagShare.
	tagShare time.Duration
	// private holds manifests that were fetched with credentials, by caller and digest. They are
	// not stored in docs, because a client could read them there with another registry's grant for
	// the same digest.
	private  *lru.Cache[salted.Hash, document]
	asks     *origin.Calls[salted.Hash, document]
	vouchers Vouchers                  // may be nil
	seen     *lru.Cache[sighting, Tag] // see Mirror.Seen
	// pushes counts the pushes that went through here. A query that began after a push must
	// not get the answer to a query that began before it.
	pushes atomic.Uint64
	stats  *counters
	// logOutage logs what happens while the registry is away. A Drill logs nothing.
	logOutage func(msg string, keysAndValues ...any)
}

// manifestQuery is one client's request for a manifest.
type manifestQuery struct {
	caller
	reference    string        // tag or digest as in the path
	digest       digest.Digest // "" if the reference is a tag
	runtime      Runtime       // whose mirrors name the tag
	accept       string
	head         bool
	now          bool   // for a tag: neither tagTTL nor tagShare applies
	final404     bool   // see origin.Request
	forNode      bool   // another part of this node asks, not a client
	hearsay      bool   // see Tag
	loginNext    bool   // see request
	unchallenged bool   // the client has not been asked for its login yet
	pushes       uint64 // manifests.pushes when the query was put to the registry
}

func (q manifestQuery) method() string {
	if q.head {
		return http.MethodHead
	}
	return http.MethodGet
}

// serveManifest answers GET and HEAD of a manifest.
func (m *Mirror) serveManifest(w http.ResponseWriter, r *http.Request, rq request) error {
	q := manifestQuery{caller: rq.caller, reference: rq.tag, digest: rq.digest, accept: acceptOf(r.Header), head: r.Method == http.MethodHead, final404: r.Method == http.MethodHead}
	q.loginNext, q.unchallenged, q.runtime = rq.loginNext, !rq.fromToken, rq.runtime
	if q.digest != "" {
		q.reference = q.digest.String()
	}
	doc, err := m.manifests.find(r.Context(), q)
	if err != nil {
		return err
	}
	doc.describe(outcome.Of(r.Context()))
	h := w.Header()
	h.Set("Docker-Content-Digest", doc.digest.String())
	h.Set("ETag", etag(doc.digest))
	setWarnings(h, doc.warnings)
	if doc.stale {
		setStaleHeaders(h, doc.age)
	}
	if notModified(r.Header, doc.digest) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	h.Set("Content-Type", doc.mediaType)
	if r.Method == http.MethodGet {
		m.stats.add(&m.stats.ManifestPulls, 1)
		m.drain.expect(doc)
		m.bypasses.manifestServed(r, rq.Ref, doc)
		m.prefetcher.remember(r, rq.caller, doc)
	}
	return m.writeAll(w, r, doc.size, doc.data)
}

// acceptOf joins a client's Accept headers.
func acceptOf(h http.Header) string {
	if accept := strings.Join(h.Values("Accept"), ", "); accept != "" {
		return accept
	}
	return oci.AcceptAll
}

// find returns the manifest that a client asked for. It has data unless the client sent a HEAD.
func (m *manifests) find(ctx context.Context, q manifestQuery) (document, error) {
	find := m.byDigest
	if q.digest == "" {
		find = m.byTag
	}
	doc, err := find(ctx, q)
	if oci.IsGone(err) {
		if doc, ok := m.vouched(ctx, q, err); ok {
			return doc, nil
		}
	}
	if err != nil || doc.vouched {
		return doc, err
	}
	if q.digest != "" {
		m.tags.setDigest(q.caller, q.digest)
	}
	if q.Auth != "" && !q.forNode && m.vouches(q.Ref) {
		m.vouchers.Uses(q.Ref, q.reference, doc.digest)
	}
	return doc, nil
}

// byDigest returns the copy kept here if the caller may read it, else one from the mesh or the registry.
func (m *manifests) byDigest(ctx context.Context, q manifestQuery) (document, error) {
	doc, ok := m.local(q.caller, q.digest)
	if !ok {
		doc, _, err := access.AnswerOr(ctx, m.access, q.caller, func(ctx context.Context) (document, error) {
			return m.ask(ctx, q)
		}, func(ctx context.Context, err error) (document, error) { return m.inOutage(ctx, q, err) })
		return doc, err
	}
	err := m.access.AllowManifest(ctx, q.caller, doc.outline(), q.head, func(ctx context.Context) error {
		head := q
		head.head = true
		answer, err := m.ask(ctx, head)
		doc.warnings = answer.warnings
		return err
	}, func(err error) error {
		stale, err := m.inOutage(ctx, q, err)
		if err == nil {
			doc = stale
		}
		return err
	})
	if err != nil {
		return document{}, err
	}
	return doc, nil
}

// renew is access.Config.Renew. If it fails, the registry has to be asked about each part itself.
func (m *manifests) renew(ctx context.Context, c caller, d digest.Digest) {
	doc, ok := m.local(c, d)
	if !ok {
		return
	}
	at := time.Now()
	_, stale, err := access.AnswerOr(ctx, m.access, c, func(ctx context.Context) (document, error) {
		return m.ask(ctx, manifestQuery{caller: c, reference: d.String(), digest: d, accept: oci.AcceptAll, head: true})
	}, func(context.Context, error) (document, error) { return doc, nil })
	if err == nil && !stale {
		m.access.Allowed(c, doc.outline(), at)
	}
}

// byTag asks the registry which manifest a tag names, unless the registry has answered that to this
// node less than tagTTL ago, or to a trusted node less than tagShare ago. During an outage the tag's
// last manifest serves clients that may read it.
func (m *manifests) byTag(ctx context.Context, q manifestQuery) (document, error) {
	last, doc, ok := m.lastOfTag(q)
	if ok && !q.now && time.Since(last.At) < m.tagTTL && m.tags.sameAnswer(q, last, doc) && m.access.AllowFresh(q.caller, doc.outline()) {
		m.stats.add(&m.stats.TagHits, 1)
		return doc, nil
	}
	if doc, ok := m.shared(ctx, q); ok {
		return doc, nil
	}
	found, stale, err := access.AnswerOr(ctx, m.access, q.caller, func(ctx context.Context) (document, error) {
		return m.ask(ctx, q)
	}, func(ctx context.Context, err error) (document, error) {
		return m.inOutage(ctx, q, err)
	})
	if err == nil && !stale && q.Auth == "" && m.peers != nil {
		named := found.digest
		if !oci.AcceptsAll(q.accept) {
			named = "" // it may be the manifest of one platform
		}
		m.peers.UsesTag(q.Ref, q.reference, q.runtime, named)
	}
	if found.missing {
		return document{}, oci.ErrNotFound
	}
	return found, err
}

// lastOfTag returns the manifest that a tag named when the registry was last asked, if a copy of
// it is kept here.
func (m *manifests) lastOfTag(q manifestQuery) (Tag, document, bool) {
	t, ok := m.tags.get(q.Ref, q.reference, q.runtime)
	if !ok || q.digest != "" {
		return Tag{}, document{}, false
	}
	doc, ok := m.local(q.caller, t.Digest)
	return t, doc, ok
}

// local returns a verified copy of a manifest that is kept here.
func (m *manifests) local(c caller, d digest.Digest) (document, bool) {
	if c.Auth != "" {
		if doc, ok := m.private.Get(m.privateKey(c, d)); ok {
			return doc, true
		}
	}
	mediaType, data, ok := m.docs.Get(d)
	if !ok {
		return document{}, false
	}
	if !oci.Matches(d, data) {
		log.Warnw("manifest on disk is damaged, asking the registry", "blob", d)
		return document{}, false
	}
	stored := http.Header{"Content-Type": {mediaType}}
	return document{digest: d, mediaType: oci.MediaTypeOf(stored.Get("Content-Type"), data), size: int64(len(data)), data: data}, true
}

func (m *manifests) privateKey(c caller, d digest.Digest) salted.Hash {
	return m.hasher.Sum(c.Auth, c.Ref.Registry, c.Ref.Repository, d.String())
}

// keep stores a copy of a manifest: on disk if anybody may read it, else in memory for callers
// with the same credentials.
func (m *manifests) keep(c caller, doc document) {
	doc.warnings = nil
	if c.Auth != "" && m.vouches(c.Ref) {
		m.vouchers.Hold(c.Ref, doc.digest, doc.mediaType, doc.data)
	}
	switch {
	case oci.IsSchema1(doc.mediaType):
	case c.Auth == "":
		if err := m.docs.Put(doc.digest, doc.mediaType, doc.data); err != nil {
			log.Warnw("manifest not stored", "blob", doc.digest, "err", err)
		}
	case len(doc.data) <= maxPrivateSize:
		m.private.Add(m.privateKey(c, doc.digest), doc)
	}
}

// pushed is called after a manifest was pushed or deleted through this mirror. It makes sure that
// the next query for it asks the registry.
func (m *manifests) pushed(rq request, deleted bool) {
	m.pushes.Add(1)
	switch {
	case rq.tag != "":
		m.tags.remove(rq.Ref, rq.tag, hostmirrors.Runtimes()...)
	case deleted:
		m.access.Refused(rq.caller, rq.digest)
	}
}
