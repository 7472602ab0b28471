package mirror

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/seed/origin"
)

// meshPatience is how long the mesh may take for a manifest, in addition to a multiple of the time
// that the registry needs for an answer. A peer may hang.
const (
	meshPatience    = 2 * time.Second
	maxMeshPatience = 15 * time.Second // in all
)

// ask puts a query to the registry. Clients with the same query at the same time share one
// request.
func (m *manifests) ask(ctx context.Context, q manifestQuery) (document, error) {
	q.pushes = m.pushes.Load()
	key := m.hasher.Sum(strconv.FormatUint(q.pushes, 10), strconv.FormatBool(q.loginNext), q.method(), q.Auth, q.Ref.Registry, q.Ref.Repository, q.reference, q.accept, string(q.runtime))
	return access.AskOnce(ctx, m.access, m.asks, q.caller, key, access.WholeRepository, func(ctx context.Context) (document, error) {
		return m.askAndRecord(ctx, q)
	})
}

// askAndRecord asks the registry and records its answer: what the tag names, and who may read what.
func (m *manifests) askAndRecord(ctx context.Context, q manifestQuery) (document, error) {
	at := time.Now()
	doc, err := m.headOrGet(ctx, q)
	m.noteReferrers(q.caller, "manifests/"+q.reference, nil, err)
	if err != nil {
		m.recordError(q, err)
		return document{}, err
	}
	if oci.IsSchema1(doc.mediaType) {
		return doc, nil
	}
	if !doc.askedAt.IsZero() {
		at = doc.askedAt
	}
	if q.digest == "" && q.pushes == m.pushes.Load() { // else the tag may have been pushed meanwhile
		m.tags.set(q, doc.digest, at)
	}
	if q.digest != "" || oci.AcceptsAll(q.accept) {
		m.noteSeen(q.Ref, q.reference, doc.digest, at)
	}
	m.access.Allowed(q.caller, doc.outline(), at)
	return doc, nil
}

// recordError updates grants and tags after a refusal by the registry. If a manifest was asked for
// by digest, the caller's grant for it is removed. If a tag does not exist, its last manifest is
// forgotten. If an anonymous client was refused a tag, the tag counts as private. A login that was
// refused a tag loses its grant for the tag's last manifest.
func (m *manifests) recordError(q manifestQuery, err error) {
	if oci.IsGone(err) {
		m.noteLost(q)
	}
	last, _ := m.tags.get(q.Ref, q.reference, q.runtime)
	m.access.NoteError(q.caller, cmp.Or(q.digest, last.Digest), err)
	switch {
	case q.digest != "" && oci.IsRefusal(err):
		m.access.Refused(q.caller, q.digest)
		m.tags.digestRefused(q.caller, q.digest)
	case q.digest != "":
	case oci.IsGone(err):
		m.tags.remove(q.Ref, q.reference, q.runtime)
	case q.Auth == "" && oci.IsRefusal(err):
		m.tags.makePrivate(q.Ref, q.reference, q.runtime)
	case oci.IsRefusal(err):
		m.access.Refused(q.caller, last.Digest)
	}
}

// headOrGet sends a GET to the registry, or a HEAD if the client sent one. If the registry's answer
// to a HEAD is incomplete, a GET follows.
func (m *manifests) headOrGet(ctx context.Context, q manifestQuery) (document, error) {
	if !q.head {
		return m.get(ctx, q)
	}
	resp, err := m.send(ctx, q, "")
	if err != nil {
		return document{}, err
	}
	doc, known, err := m.readHead(q, resp)
	if err != nil {
		return document{}, err
	}
	if !known {
		q.head = false
		return m.download(ctx, q, document{})
	}
	if kept, ok := m.local(q.caller, doc.digest); ok { // its length and type are right
		kept.warnings = doc.warnings
		return kept, nil
	}
	return doc, nil
}

// get returns a manifest with its bytes. If the bytes may be here or at a peer, get first asks the
// registry by HEAD which manifest the caller may read, because registries that limit pulls do not
// count a HEAD. It downloads the manifest from the registry only if nobody else has it.
func (m *manifests) get(ctx context.Context, q manifestQuery) (document, error) {
	tag, last, ok := m.lastOfTag(q)
	if ok || m.peers != nil && m.peers.AnyConnected(ctx) {
		// The registry may compare If-None-Match with the tag before it looks at Accept.
		if !ok || !m.tags.sameAnswer(q, tag, last) {
			last = document{}
		}
		asked := time.Now()
		switch doc, known, err := m.identify(ctx, q, last); {
		case err != nil:
			return document{}, err
		case doc.data != nil:
			return doc, nil
		case known:
			// The registry sends the manifest about as fast as it has answered the HEAD.
			wait, cancel := context.WithTimeout(ctx, meshPatience+5*time.Since(asked))
			defer cancel()
			if doc, ok := m.content(wait, q, doc); ok {
				return doc, nil
			}
		}
	}
	return m.download(ctx, q, last)
}

// identify asks the registry by HEAD which manifest the caller may read, unless it has just said
// so. If it still is last, or the registry does not support HEAD, the result has the manifest's
// bytes. known is false if the answer lacks the headers that identify a manifest.
func (m *manifests) identify(ctx context.Context, q manifestQuery, last document) (doc document, known bool, err error) {
	g, fresh := m.access.FreshGrant(q.caller, q.digest)
	if fresh && q.digest != "" && m.access.MayFetchManifest(q.caller, q.digest, g) {
		return document{digest: q.digest, size: g.Size, askedAt: g.At}, true, nil
	}
	q.head = true
	resp, err := m.send(ctx, q, last.digest)
	if err != nil {
		return document{}, false, err
	}
	if last.digest != "" && (resp.StatusCode == http.StatusNotModified || resp.Header.Get("Docker-Content-Digest") == last.digest.String()) {
		resp.Body.Close()
		last.warnings = warningsOf(resp.Header)
		return last, true, nil
	}
	return m.readHead(q, resp)
}

// readHead returns what the answer to a HEAD says about a manifest, with its bytes if the registry
// does not support HEAD and Origin has sent a GET. known is false if the answer lacks headers that
// the client needs.
func (m *manifests) readHead(q manifestQuery, resp *http.Response) (doc document, known bool, err error) {
	if resp.Request != nil && resp.Request.Method == http.MethodGet {
		doc, err = m.read(q, resp)
		return doc, err == nil, err
	}
	return headDocument(resp, q.digest)
}

// content finds the bytes of a manifest that the caller may read: on this disk or in the mesh. The
// result is false if they are in neither.
func (m *manifests) content(ctx context.Context, q manifestQuery, head document) (document, bool) {
	if oci.IsSchema1(head.mediaType) || head.size > m.maxSize { // the bytes do not match the digest, or are refused
		return document{}, false
	}
	doc, ok := m.local(q.caller, head.digest)
	if !ok && m.peers != nil {
		c := q.caller
		if c.Auth != "" && m.isPublic(ctx, q, head.digest) {
			c = c.Anonymous()
		}
		// Without the size, which is wrong in some answers to a HEAD.
		want := BlobWant{Ref: c.Ref, Digest: head.digest, Size: -1, Authorization: c.Auth}
		if m.access.Limited(q.Ref, access.Manifests) {
			want.Authorization = q.Auth
		}
		doc, ok = m.fromMesh(ctx, c, head, want)
	}
	doc.askedAt, doc.warnings = head.askedAt, head.warnings
	return doc, ok
}

// fromMesh gets a manifest that the caller may read from the mesh, and keeps a copy.
func (m *manifests) fromMesh(ctx context.Context, c caller, head document, want BlobWant) (document, bool) {
	doc, ok := m.readMesh(ctx, head, want)
	if ok {
		m.keep(c, doc)
	}
	return doc, ok
}

// readMesh gets a manifest from the mesh.
func (m *manifests) readMesh(ctx context.Context, head document, want BlobWant) (document, bool) {
	ctx, cancel := context.WithTimeout(ctx, maxMeshPatience)
	defer cancel()
	data, err := m.peers.Manifest(ctx, want)
	if err == nil && !oci.Matches(head.digest, data) {
		err = oci.ErrCorrupt
	}
	if err != nil {
		log.Infow("the mesh did not deliver a manifest", "ref", want.Ref.String(), "blob", head.digest, "err", err)
		return document{}, false
	}
	asked := http.Header{"Content-Type": {head.mediaType}}
	doc := document{digest: head.digest, mediaType: oci.MediaTypeOf(asked.Get("Content-Type"), data), size: int64(len(data)), data: data}
	return doc, true
}

// isPublic reports whether anonymous clients may read a manifest.
func (m *manifests) isPublic(ctx context.Context, q manifestQuery, d digest.Digest) bool {
	return m.access.IsPublic(q.caller, func() (bool, error) {
		q.Auth, q.head, q.loginNext, q.digest, q.reference = "", true, true, d, d.String()
		resp, err := m.send(ctx, q, "")
		switch status := oci.Status(err); {
		case err == nil:
			return true, resp.Body.Close()
		case status == http.StatusUnauthorized, status == http.StatusForbidden:
			return false, nil
		}
		return false, err
	})
}

// download gets a manifest from the registry and keeps a copy. last is the tag's last manifest, if
// it is here.
func (m *manifests) download(ctx context.Context, q manifestQuery, last document) (document, error) {
	resp, err := m.send(ctx, q, last.digest)
	if err != nil {
		return document{}, err
	}
	if resp.StatusCode == http.StatusNotModified {
		resp.Body.Close()
		if last.digest == "" {
			return document{}, fmt.Errorf("get manifest %s of %s: 304 to a request without condition: %w", q.reference, q.Ref, oci.ErrCorrupt)
		}
		last.warnings = warningsOf(resp.Header)
		return last, nil
	}
	return m.read(q, resp)
}

// read reads a manifest that the registry sends, and keeps a copy.
func (m *manifests) read(q manifestQuery, resp *http.Response) (document, error) {
	doc, err := readDocument(resp, q.digest, m.maxSize)
	if err != nil {
		log.Warnw("invalid manifest from the registry", "ref", q.Ref.String(), "blob", q.reference, "origin", q.Ref.Registry, "err", err)
		return document{}, err
	}
	m.keep(q.caller, doc)
	return doc, nil
}

// send sends one request for a manifest, with noneMatch in If-None-Match unless it is "".
func (m *manifests) send(ctx context.Context, q manifestQuery, noneMatch digest.Digest) (*http.Response, error) {
	h := http.Header{"Accept": {q.accept}}
	if noneMatch != "" {
		h.Set("If-None-Match", etag(noneMatch))
	}
	m.stats.add(&m.stats.OriginAsks, 1)
	resp, err := m.origin.do(ctx, origin.Request{
		Ref: q.Ref, Method: q.method(), Path: "manifests/" + q.reference, Header: h, Authorization: q.Auth, Final404: q.final404, Final429: q.loginNext,
		Runtime: q.runtime,
	})
	d := q.digest
	if d == "" {
		tag, _ := m.tags.get(q.Ref, q.reference, q.runtime)
		d = tag.Digest
	}
	if err = m.access.CheckPage(ctx, q.caller, d, err); err != nil {
		return nil, fmt.Errorf("%s manifest %s of %s: %w", strings.ToLower(q.method()), q.reference, q.Ref, err)
	}
	return resp, nil
}
