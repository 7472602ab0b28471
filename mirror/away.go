package mirror

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// inOutage answers a query that the registry has failed to answer with err.
func (m *manifests) inOutage(ctx context.Context, q manifestQuery, err error) (document, error) {
	if q.loginNext && oci.IsLimit(err) {
		return document{}, err // the login gets a current answer
	}
	if doc, ok := m.lastAnswer(ctx, q); ok {
		return doc, nil
	}
	if q.loginNext && q.unchallenged && m.access.LoginMayHelp(q.Ref, err) {
		return document{}, tryLogin(err)
	}
	if list, ok := m.lastReferrers(ctx, q.caller, "manifests/"+q.reference, q.runtime); ok && list.missing {
		return list, nil
	}
	if doc, ok := m.vouched(ctx, q, err); ok {
		return doc, nil
	}
	return m.staleFromPeers(ctx, q, err)
}

// lastAnswer returns the manifest that the registry has last given to this node for a query, if the
// caller may read it.
func (m *manifests) lastAnswer(ctx context.Context, q manifestQuery) (document, bool) {
	last, _ := m.tags.get(q.Ref, q.reference, q.runtime)
	d := cmp.Or(q.digest, last.Digest)
	g, ok := m.access.StaleGrant(q.caller, d)
	if ok && q.digest == "" && last.At.Before(g.At) { // the grant may have been renewed without this tag
		g.Until = last.At.Add(g.Until.Sub(g.At))
	}
	if !ok || !time.Now().Before(g.Until) {
		return document{}, false
	}
	doc, ok := m.local(q.caller, d)
	_, own := m.access.OwnGrant(q.caller, d)
	if !ok && own && q.Auth != "" && m.peers != nil && m.access.MayFetchManifest(q.caller, d, g) {
		// Only a few private manifests are in memory, and none for which the client sent just a HEAD.
		doc, ok = m.fromMesh(ctx, q.caller, document{digest: d}, BlobWant{Ref: q.Ref, Digest: d, Size: -1, FromPeers: true})
	}
	if !ok || !oci.Accepts(q.accept, doc.mediaType) || !m.access.AllowStale(q.caller, doc.outline()) {
		return document{}, false
	}
	doc.until = g.Until
	if q.digest == "" {
		doc.stale, doc.age = true, time.Since(last.At)
		m.stats.add(&m.stats.StaleTags, 1)
		m.logOutage("registry unavailable, using the last known manifest of the tag", "ref", q.Ref.String()+":"+q.reference, "blob", d,
			"origin", q.Ref.Registry, "dur", doc.age.Round(time.Second))
	}
	return doc, true
}

// While a registry cannot answer, a node serves public images that it has never pulled. It gets
// the manifest from other nodes. The image is public because those nodes got it without
// credentials. Only trusted nodes may say what a tag names (Peers.Tag), because a wrong digest
// would mean a wrong image.

// staleFromPeers returns a public manifest that other nodes have, because the registry failed to answer a
// query with err. If there is none, or this node has served the manifest for as long as
// Config.StaleTTL allows, staleFromPeers returns err.
func (m *manifests) staleFromPeers(ctx context.Context, q manifestQuery, err error) (document, error) {
	if m.peers == nil || !oci.IsOutage(err) || m.access.MaxAge() == 0 || !m.peers.AnyConnected(ctx) {
		return document{}, err
	}
	public := q.caller.Anonymous()
	d, from := q.digest, ""
	at, ok := m.access.LastAllowed(public, d)
	switch {
	case d == "":
		tag, tagErr := m.peers.LastTag(ctx, q.Ref, q.reference, q.runtime, m.access.MaxAge())
		if tagErr != nil { // a trusted node may still reach the registry
			tag, tagErr = m.peers.Tag(ctx, q.Ref, q.reference, q.runtime, m.access.MaxAge())
		}
		if tagErr != nil {
			m.logOutage("registry unavailable, and no other node tells what the tag names", "ref", q.Ref.String()+":"+q.reference, "err", tagErr)
			return document{}, notShared(err)
		}
		d, at, from = tag.Digest, tag.At, tag.From
	case !ok:
		return document{}, err
	}
	doc, ok := m.local(public, d)
	if !ok {
		doc, ok = m.fromMesh(ctx, public, document{digest: d}, BlobWant{Digest: d, Size: -1})
	}
	if !ok || !oci.Accepts(q.accept, doc.mediaType) {
		return document{}, notShared(err)
	}
	m.access.AllowedEarlier(public, doc.outline(), at)
	doc.from, doc.until = from, at.Add(m.access.MaxAge())
	if q.digest == "" {
		m.tags.set(manifestQuery{caller: public, reference: q.reference, runtime: q.runtime, accept: oci.AcceptAll}, d, at)
		m.stats.add(&m.stats.StaleTags, 1)
		doc.stale, doc.age = true, time.Since(at)
	}
	m.logOutage("registry unavailable, using a manifest from other nodes", "ref", q.Ref.String(), "blob", d, "origin", q.Ref.Registry, "err", err)
	return doc, nil
}

// notShared adds to the error of an outage that other nodes cannot serve the image either. It does
// not change a 429: the client has to read first that it sends the registry too many requests.
func notShared(err error) error {
	if oci.Status(err) == http.StatusTooManyRequests {
		return err
	}
	return fmt.Errorf("%w: %w", err, errNotShared)
}
