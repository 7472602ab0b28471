package names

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
	"github.com/meshd-project/meshd/mirror/origin"
)

// The mesh may take meshPatience to deliver a manifest, plus a multiple of the registry's response
// time. The limit is needed because a peer may hang.
const (
	meshPatience    = 2 * time.Second
	maxMeshPatience = 15 * time.Second // in all
)

// ask puts a query to the registry, and records the response.
func (r *Resolver) ask(ctx context.Context, q Query) (Document, error) {
	question := fmt.Sprintln(q.LoginNext, q.background, q.optional, q.publicCheck, q.polls, q.Final404, q.method(), q.Reference(), q.Runtime, q.Accept, q.reported)
	_, known := r.ledger.fresh(q.Auth, q.Name)
	scope := wholeRepository
	if q.optional {
		scope = oneQuestion
	}
	doc, err := askOnce(ctx, r, q.caller(), question, q.lookup, scope, func(ctx context.Context) (Document, error) {
		q := r.withDecision(q)
		at := r.clock.now()
		doc, err := r.headOrGet(ctx, q)
		switch _, aboutReferrers := q.Subject(); {
		case err == nil && !oci.IsSchema1(doc.MediaType):
			r.allowed(q, doc, cmp.Or(doc.askedAt, at))
		case !isRefusal(err):
		case isRefusedToken(q.Auth, err):
			r.refused(ctx, q, err)
		case aboutReferrers:
			r.referrersRefused(ctx, q, err)
		case q.optional:
			r.refusedAlone(q.Auth, q.Name)
		case q.Kind == Tag && oci.IsGone(err) && !oci.AcceptsAll(q.Accept):
			// A registry also sends a 404 if it has the tag only in a format that the client does
			// not accept. So ask again, and accept all formats.
			q := q
			q.Accept = oci.AcceptAll
			q.Head = true
			q.Final404 = true
			_, _ = r.ask(ctx, q)
		default:
			r.refused(ctx, q, err)
		}
		return doc, err
	})
	if !known || err != nil || r.Vouches(q.Ref) {
		r.passOn(q, err)
	}
	return doc, err
}

// headOrGet sends a GET to the registry, or a HEAD if the client sent one. If the registry's answer
// to a HEAD is incomplete, a GET follows.
func (r *Resolver) headOrGet(ctx context.Context, q Query) (Document, error) {
	if !q.Head {
		return r.get(ctx, q)
	}
	resp, err := r.send(ctx, q, "")
	if err != nil {
		return Document{}, err
	}
	doc, known, err := r.readHead(q, resp)
	if err != nil {
		return Document{}, err
	}
	if !known {
		q.Head = false
		return r.download(ctx, q, Document{})
	}
	if kept, ok := r.local(q.caller(), doc.Digest); ok { // its length and type are right
		kept.Warnings = doc.Warnings
		return kept, nil
	}
	return doc, nil
}

// get returns a manifest with its bytes. If the bytes may be here or at a peer, get first asks the
// registry by HEAD which manifest the caller may read, because registries that limit pulls do not
// count a HEAD. It downloads the manifest from the registry only if nobody else has it.
func (r *Resolver) get(ctx context.Context, q Query) (Document, error) {
	tag := r.records.get(q.Name)
	last, ok := r.local(q.caller(), tag.newest().Digest)
	if ok || q.only != anyVersion || r.mesh().Content.AnyConnected(ctx) {
		// The registry may compare If-None-Match with the tag before it looks at Accept.
		if !ok || !sameResponse(q, tag, last) {
			last = Document{}
		}
		asked := time.Now()
		switch doc, known, err := r.identify(ctx, q, last); {
		case err != nil:
			return Document{}, err
		case doc.Data != nil, known && !q.wants(doc.Digest):
			return doc, nil
		case known:
			// The registry sends the manifest about as fast as it has answered the HEAD.
			if doc, ok := r.content(ctx, q, doc, meshPatience+5*time.Since(asked)); ok {
				return doc, nil
			}
		}
	}
	return r.download(ctx, q, last)
}

// identify asks the registry by HEAD which manifest the caller may read, unless the caller has a
// fresh grant for that digest. The result includes the manifest's bytes if the manifest is the
// same as last, or if the registry does not support HEAD. known is false if the response lacks the
// headers that identify a manifest.
func (r *Resolver) identify(ctx context.Context, q Query, last Document) (doc Document, known bool, err error) {
	if g, fresh := r.ledger.fresh(q.Auth, q.Name); fresh && q.Kind == Manifest && !q.ForPush {
		return Document{Digest: q.Digest, Size: g.size, askedAt: g.asked}, true, nil
	}
	q.Head = true
	resp, err := r.send(ctx, q, last.Digest)
	if err != nil {
		return Document{}, false, err
	}
	if last.Digest != "" && (resp.StatusCode == http.StatusNotModified || resp.Header.Get("Docker-Content-Digest") == last.Digest.String()) {
		resp.Body.Close()
		last.Warnings = WarningsOf(resp.Header)
		return last, true, nil
	}
	return r.readHead(q, resp)
}

// readHead returns what the answer to a HEAD says about a manifest, with its bytes if the registry
// does not support HEAD and Origin has sent a GET. known is false if the answer lacks headers that
// the client needs.
func (r *Resolver) readHead(q Query, resp *http.Response) (doc Document, known bool, err error) {
	if resp.Request != nil && resp.Request.Method == http.MethodGet {
		doc, err = r.read(q, resp)
		return doc, err == nil, err
	}
	return headDocument(resp, q.Digest)
}

// content finds the bytes of a manifest that the caller may read: on this disk or in the mesh. The
// result is false if they are in neither, or if the mesh takes longer than timeout.
func (r *Resolver) content(ctx context.Context, q Query, head Document, timeout time.Duration) (Document, bool) {
	if oci.IsSchema1(head.MediaType) || head.Size > r.cfg.ManifestMax { // the bytes do not match the digest, or are refused
		return Document{}, false
	}
	doc, ok := r.local(q.caller(), head.Digest)
	if !ok {
		defer r.awaitTurn(ctx, q.Ref, head.Digest)()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		c := q.caller()
		if c.Auth != anonymous && !r.WantsLogin(q.Ref) && r.askPublic(ctx, ManifestName(q.Ref, head.Digest)) {
			c = c.Anonymous()
		}
		// Leave out the size, because some registries send a wrong one in response to a HEAD.
		want := fromAnywhere(c.Ref, head.Digest, -1)
		want.Private = true // the registry has allowed this very digest
		want.Authorization = c.Auth
		if r.Limited(q.Name) {
			want.Authorization = q.Auth
		}
		doc, ok = r.fromMesh(ctx, want, head.MediaType)
		if ok {
			r.keep(c, doc)
		}
	}
	doc.askedAt = head.askedAt
	doc.Warnings = head.Warnings
	return doc, ok
}

// download gets a manifest from the registry and keeps a copy. last is the tag's last manifest, if
// it is here.
func (r *Resolver) download(ctx context.Context, q Query, last Document) (Document, error) {
	resp, err := r.send(ctx, q, last.Digest)
	if err != nil {
		return Document{}, err
	}
	if resp.StatusCode == http.StatusNotModified {
		resp.Body.Close()
		if last.Digest == "" {
			return Document{}, fmt.Errorf("get manifest %s of %s: 304 to a request without condition: %w", q.Reference(), q.Ref, oci.ErrCorrupt)
		}
		last.Warnings = WarningsOf(resp.Header)
		return last, nil
	}
	return r.read(q, resp)
}

// read reads a manifest that the registry sends, and keeps a copy.
func (r *Resolver) read(q Query, resp *http.Response) (Document, error) {
	doc, err := readDocument(resp, q.Digest, r.cfg.ManifestMax)
	if err != nil {
		log.Warnw("invalid manifest from the registry", "ref", q.Ref.String(), "blob", q.Reference(), "origin", q.Ref.Registry, "err", err)
		return Document{}, err
	}
	r.keep(q.caller(), doc)
	return doc, nil
}

// send sends one request for a manifest, with noneMatch in If-None-Match unless it is "".
func (r *Resolver) send(ctx context.Context, q Query, noneMatch digest.Digest) (*http.Response, error) {
	h := http.Header{"Accept": {q.Accept}}
	if noneMatch != "" {
		h.Set("If-None-Match", strconv.Quote(noneMatch.String()))
	}
	r.stats.originAsks.Add(1)
	resp, err := r.registries.Do(ctx, origin.Request{
		Ref: q.Ref, Method: q.method(), Path: "manifests/" + q.Reference(), Header: h, Authorization: q.Auth, Final404: q.Final404, Final429: q.LoginNext,
		Runtime: q.Runtime, Background: q.background, Decision: q.decision,
	})
	err = r.classify(ctx, q.Auth, q.Name, err)
	if err != nil {
		return nil, fmt.Errorf("%s manifest %s of %s: %w", strings.ToLower(q.method()), q.Reference(), q.Ref, err)
	}
	if !oci.IsHTML(resp.Header) {
		r.noteReadable(q.Ref)
	}
	return resp, nil
}
