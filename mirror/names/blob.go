package names

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/origin"
)

// allowBlob returns a grant if the caller may read a blob, or the reason why not.
func (r *Resolver) allowBlob(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	g, err := r.blobGrant(ctx, c, d)
	if err != nil || !r.needsProxy(ctx, c.Ref) {
		return g, err
	}
	if !r.isInMesh(ctx, c.Ref, d) {
		return Grant{}, ErrNeedsProxy
	}
	r.noteFailure(c, Name{}, ErrNeedsProxy)
	return g, nil
}

func (r *Resolver) blobGrant(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	n := BlobName(c.Ref, d)
	r.coverStored(c.Ref)
	g, fresh := r.ledger.fresh(c.Auth, n)
	if !fresh && g.via != "" {
		r.renewManifest(ctx, c, g.via)
		g, fresh = r.ledger.fresh(c.Auth, n)
	}
	if fresh && !r.mayNeedVouchedCopy(c.Ref) {
		r.stats.grantHits.Add(1)
		return g, nil
	}
	g, err := r.askBlobOrStale(ctx, c, d, false)
	if oci.IsGone(err) {
		return r.vouchedBlob(ctx, c.Auth, n, err)
	}
	return g, err
}

// HeadBlobForPush asks the registry whether a push has to send a blob. Only the registry answers that,
// and its response is not recorded.
func (r *Resolver) HeadBlobForPush(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	r.stats.originAsks.Add(1)
	q := origin.BlobRequest{Ref: c.Ref, Digest: d, Authorization: c.Auth, Final404: true, Decision: new(origin.Decision)}
	size, err := r.registries.HeadBlob(ctx, q)
	if err != nil {
		return Grant{}, fmt.Errorf("head blob %s of %s: %w", d, c.Ref, err)
	}
	return Grant{entry: entry{size: max(size, -1)}}, nil
}

// HeadBlob asks the registry whether the caller may read a blob, even if the caller has a fresh
// grant. In an outage, the earlier response is used. A 404 is final, because a client may be about
// to push the blob.
func (r *Resolver) HeadBlob(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	r.coverStored(c.Ref)
	return r.askBlobOrStale(ctx, c, d, true)
}

func (r *Resolver) askBlobOrStale(ctx context.Context, c Caller, d digest.Digest, final404 bool) (Grant, error) {
	n := BlobName(c.Ref, d)
	g, _, err := answerOr(ctx, r, c.Auth, n, func(ctx context.Context) (Grant, error) {
		return r.askBlob(ctx, c, d, final404)
	}, func(ctx context.Context, cause error) (Grant, error) {
		g, ok := r.ledger.stale(c.Auth, n)
		if !ok || g.holder != anonymous && !r.confirmed(n, g) {
			r.recallBlob(ctx, c.Auth, n)
			g, ok = r.ledger.stale(c.Auth, n)
		}
		if !ok {
			g, ok = r.borrowBlob(ctx, c.Auth, n)
		}
		if !ok || g.holder == anonymous {
			// The trusted node may have the blob only as a private one.
			if other, err := r.vouchedBlob(ctx, c.Auth, n, cause); !ok || err == nil && other.vouched.private {
				return other, err
			}
		}
		r.noteStale(n, g)
		return g, nil
	})
	return g, err
}

// borrowBlob returns the grant for a public blob that follows from a trusted node's record. A pull
// that goes on after a restart does not ask for its manifest again.
func (r *Resolver) borrowBlob(ctx context.Context, auth string, n Name) (Grant, bool) {
	reports := r.recall(ctx, Question{Name: n, Optional: true}, true)
	g, ok := r.publicGrant(auth, n, r.versions(n, reports)[0], reports)
	if !ok {
		return Grant{}, false
	}
	r.ledger.allow(anonymous, n, entry{permission: g.permission, size: -1})
	return r.ledger.stale(auth, n)
}

// vouchedBlob returns a grant if a trusted node vouches for a blob after the registry has failed
// with cause. Otherwise it returns cause.
func (r *Resolver) vouchedBlob(ctx context.Context, auth string, n Name, cause error) (Grant, error) {
	vr, ok := r.vouchedReportFor(ctx, auth, n, anyVersion, cause)
	if !ok {
		return Grant{}, cause
	}
	return Grant{entry: entry{size: vr.size}, until: vr.Until, vouched: &vr}, nil
}

// renewManifest asks the registry about a manifest that the caller could read before. That renews
// the grants for all its blobs with one question.
func (r *Resolver) renewManifest(ctx context.Context, c Caller, d digest.Digest) {
	n := ManifestName(c.Ref, d)
	if _, ok := r.local(c, d); ok {
		_, _, _ = answerOr(ctx, r, c.Auth, n, func(ctx context.Context) (Document, error) {
			return r.ask(ctx, headOf(c.Auth, n, client))
		}, func(context.Context, error) (Document, error) { return Document{}, nil })
	}
}

// askBlob asks the registry whether the caller may read a blob, and records the response. final404 is
// as in origin.Request.
func (r *Resolver) askBlob(ctx context.Context, c Caller, d digest.Digest, final404 bool) (Grant, error) {
	return askOnce(ctx, r, c, fmt.Sprintln("blob", d, final404), 0, wholeRepository, func(ctx context.Context) (Grant, error) {
		r.stats.originAsks.Add(1)
		return r.headBlob(ctx, origin.BlobRequest{Ref: c.Ref, Digest: d, Authorization: c.Auth, Final404: final404}, r.renewalLimit())
	})
}

// askIfHeld asks the registry whether the repository has a blob. Unlike askBlob, it is for a
// caller that has a grant already, so the token behind that grant is new enough.
func (r *Resolver) askIfHeld(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	return askOnce(ctx, r, c, "held "+d.String(), 0, wholeRepository, func(ctx context.Context) (Grant, error) {
		r.stats.originAsks.Add(1)
		return r.headBlob(ctx, origin.BlobRequest{Ref: c.Ref, Digest: d, Authorization: c.Auth}, time.Now().Add(-r.cfg.GrantTTL))
	})
}

// headBlob sends q with a token that is newer than tokenSince, and records the response.
func (r *Resolver) headBlob(ctx context.Context, q origin.BlobRequest, tokenSince time.Time) (Grant, error) {
	n := BlobName(q.Ref, q.Digest)
	auth := q.Authorization
	q.Decision = r.decisionSince(auth, n, tokenSince)
	at := r.clock.now()
	size, err := r.registries.HeadBlob(ctx, q)
	err = r.classify(ctx, auth, n, err)
	if err != nil {
		// Nodes ask without credentials to find out whether the blobs of a private image are public.
		r.refused(ctx, Query{Name: n, Auth: auth, publicCheck: auth == anonymous}, err)
		return Grant{}, fmt.Errorf("head blob %s of %s: %w", q.Digest, q.Ref, err)
	}
	r.noteReadable(q.Ref)
	r.noteGiven(auth, n)
	if auth == anonymous {
		r.liftForbidden(q.Ref, at)
	}
	if auth == anonymous && r.ledger.isUnknownTo(auth, n) {
		defer r.remember(n) // the refusal is saved, so the permission that ends it has to be saved too
	}
	return r.ledger.allow(auth, n, entry{permission: r.permissionBy(q.Decision, at, auth, n), size: max(size, -1), confirmed: true}), nil
}

// requestFor returns the request to the mesh for a blob that the grant g lets a caller read. A
// public blob is fetched without credentials, unless anonymous requests are rate limited.
func (r *Resolver) requestFor(ctx context.Context, ref oci.Ref, d digest.Digest, g Grant) fetch.Request {
	if g.vouched != nil {
		return fromPeers(ref, d, g.size, g.vouched.private)
	}
	q := fromAnywhere(ref, d, g.sizeHint())
	g.stale = r.isStale(ref, g)
	if g.holder == anonymous || r.isPublicBlob(ctx, BlobName(ref, d), g) {
		return q
	}
	q.Authorization = g.holder
	return q
}

// isStale reports whether a grant is used in an outage.
func (r *Resolver) isStale(ref oci.Ref, g Grant) bool {
	return g.stale || r.lastFailure(Caller{ref, g.holder}) != nil
}

// confirmBlob makes sure that the repository really has a private blob, and that the caller may read
// blobs there. The grant g may only come from a manifest that names the blob. Call confirmBlob when
// the mesh has begun to deliver it.
// If the mesh reads the blob from the registry, that is confirmation enough, and no request is
// needed.
func (r *Resolver) confirmBlob(ctx context.Context, c Caller, d digest.Digest, g Grant) error {
	n := BlobName(c.Ref, d)
	first := !r.isHeld(n)
	err := r.askConfirmation(ctx, c, n, g)
	if err == nil && !g.asked.IsZero() {
		r.noteBlobRead(c.Auth, n, g.asked)
		r.useManifests(c, g.via)
		if first {
			r.awaitLogin(ctx, c.Auth, n)
		}
	}
	return err
}

func (r *Resolver) askConfirmation(ctx context.Context, c Caller, n Name, g Grant) error {
	d := n.Digest
	if r.confirmed(n, g) {
		return nil
	}
	if r.registries.Sent(c.Ref, d, c.Auth) {
		r.noteGiven(c.Auth, n)
		return nil
	}
	_, _, err := answerOr(ctx, r, c.Auth, n, func(ctx context.Context) (Grant, error) {
		return r.askIfHeld(ctx, c, d)
	}, func(ctx context.Context, cause error) (Grant, error) {
		g.stale = true
		if !r.confirmed(n, g) {
			r.recallBlob(ctx, c.Auth, n)
		}
		if r.confirmed(n, g) {
			return g, nil
		}
		return r.vouchedBlob(ctx, c.Auth, n, cause)
	})
	if oci.IsGone(err) {
		_, err = r.vouchedBlob(ctx, c.Auth, n, err)
	}
	return err
}

// ConfirmFetched has the registry confirm a private blob that a preheat or a pin has fetched, see
// confirmBlob. This cannot wait for the first pull, which may come in an outage.
func (r *Resolver) ConfirmFetched(ctx context.Context, c Caller, d digest.Digest) {
	g, granted := r.ledger.own(c.Auth, BlobName(c.Ref, d))
	if c.Auth == anonymous || !granted || r.Away(c.Ref) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, StalePatience)
	defer cancel()
	_ = r.confirmBlob(ctx, c, d, g) // the first pull asks again
}

// confirmed reports whether confirmBlob has nothing to ask the registry.
func (r *Resolver) confirmed(n Name, g Grant) bool {
	inRepository := g.confirmed || r.isHeld(n)
	if g.stale {
		return inRepository || !r.ledger.raw(g.holder, inRegistry(n)).at.IsZero()
	}
	blobs, _ := r.ledger.own(g.holder, n.scope(Blob))
	return inRepository && !blobs.at.IsZero()
}

// noteGiven records that the registry has given the caller a blob. So the repository has the blob,
// the credentials may read blobs there, and they may read this one through a manifest of any
// repository.
func (r *Resolver) noteGiven(auth string, n Name) {
	at := r.clock.now()
	r.noteHeld(n, at)
	if auth != anonymous {
		r.noteAccepted(auth, n, at)
		r.ledger.save(auth, n.scope(Blob), grants.Entry{Allowed: at})
		r.ledger.save(auth, inRegistry(n), grants.Entry{Allowed: at})
	}
}

// inRegistry returns the name of a blob in any repository of its registry.
func inRegistry(n Name) Name {
	n.Repository = ""
	return n
}

// forgetSize removes the size from a grant for a blob, because it has turned out to be wrong.
func (r *Resolver) forgetSize(n Name, g Grant) {
	r.ledger.change(r.ledger.key(g.holder, n), func(e *entry) {
		e.size = -1
		e.confirmed = false
	})
	r.ledger.refusedAt(g.holder, n) // keeps the order of eviction
}

// MayPrefetch returns what the caller's request for a blob would fetch. ok is false if the
// registry would have to be asked first. A prefetch never asks, because a refusal or an outage
// would be cached and then hit the caller's own requests.
func (r *Resolver) MayPrefetch(c Caller, d digest.Digest) (w fetch.Request, ok bool) {
	n := BlobName(c.Ref, d)
	g, ok := r.ledger.fresh(c.Auth, n)
	public, current := r.lastVisibility(n, g)
	w = fromAnywhere(c.Ref, d, g.sizeHint())
	w.From &^= fetch.Direct // no client waits
	if !public {
		w.Authorization = c.Auth
	}
	knowsName := current || c.Auth == anonymous
	return w, ok && knowsName && r.lastFailure(c) == nil
}

// GrantedWithin reports whether the caller has lately got a grant for a blob, for a manifest, or for
// the index that names it.
func (r *Resolver) GrantedWithin(auth string, n Name, d time.Duration) bool {
	return slices.ContainsFunc([]Name{n, r.ledger.indexOf(auth, n)}, func(n Name) bool {
		g, ok := r.ledger.stale(auth, n)
		return ok && age(g.newest()) <= d
	})
}
