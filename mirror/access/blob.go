package access

import (
	"context"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
)

// AllowBlob returns a grant if the caller may read a blob, or the reason why not.
func (a *Rules) AllowBlob(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	if via, ok := a.expiredVia(c, d); ok {
		a.cfg.Renew(ctx, c, via)
	}
	vouched := func(err error) (Grant, error) { return a.VouchedBlob(c.Ref, d, err) }
	g, err := a.allow(ctx, c, d, func(ctx context.Context) (Grant, error) { return a.askBlob(ctx, c, d, false) }, vouched)
	if oci.IsGone(err) {
		return vouched(err)
	}
	return g, err
}

// HeadBlob asks the registry whether the caller may read a blob, also if it has said so before. The old
// answer serves during an outage. A 404 is final, because a client may be about to push the blob.
func (a *Rules) HeadBlob(ctx context.Context, c Caller, d digest.Digest) (Grant, error) {
	vouched := func(err error) (Grant, error) { return a.VouchedBlob(c.Ref, d, err) }
	return a.askAgain(ctx, c, d, func(ctx context.Context) (Grant, error) { return a.askBlob(ctx, c, d, true) }, vouched)
}

// askBlob asks the registry whether the caller may read a blob, and records the answer. final404 is as in
// origin.Request.
func (a *Rules) askBlob(ctx context.Context, c Caller, d digest.Digest, final404 bool) (Grant, error) {
	key := a.hasher.Sum("blob", c.Auth, c.Ref.Registry, c.Ref.Repository, d.String())
	return AskOnce(ctx, a, a.asks, c, key, WholeRepository, func(ctx context.Context) (Grant, error) {
		at := time.Now()
		a.stats.OriginAsks.Add(1)
		size, err := a.origin.AskBlob(ctx, c.Ref, d, c.Auth, final404)
		if err = a.CheckPage(ctx, c, d, err); err == nil {
			a.noteGiven(c, d)
			return a.addGrant(c, d, Grant{At: at, Size: max(size, -1), confirmed: true}), nil
		}
		a.NoteError(c, d, err)
		if oci.IsRefusal(err) {
			a.removeGrant(c, d) // here, because the clients may have left
		}
		return Grant{}, fmt.Errorf("head blob %s of %s: %w", d, c.Ref, err)
	})
}

// ConfirmBlob makes sure that the registry has a private blob in the caller's repository, if g, the
// caller's grant, only comes from a manifest. Call it when the mesh has begun to deliver the blob: if that
// comes from the registry, the registry has confirmed it.
func (a *Rules) ConfirmBlob(ctx context.Context, c Caller, d digest.Digest, g Grant) error {
	if a.Confirmed(c, d, g) {
		return nil
	}
	if a.origin.Sent(c.Ref, d, c.Auth) {
		a.noteGiven(c, d)
		return nil
	}
	_, _, err := AnswerOr(ctx, a, c, func(ctx context.Context) (Grant, error) { return a.askBlob(ctx, c, d, false) }, NothingElse[Grant])
	return err
}

// Confirmed reports whether ConfirmBlob has nothing to ask the registry.
func (a *Rules) Confirmed(c Caller, d digest.Digest, g Grant) bool {
	return g.confirmed || a.held.Contains(a.heldKey(c.Ref, d)) || g.stale && a.held.Contains(a.givenKey(c, d))
}

// noteGiven records that the registry has given the caller a blob. So the repository has it, and the
// credentials may read it, whichever repository's manifest names it.
func (a *Rules) noteGiven(c Caller, d digest.Digest) {
	a.held.Add(a.heldKey(c.Ref, d), struct{}{})
	a.held.Add(a.givenKey(c, d), struct{}{})
}

func (a *Rules) givenKey(c Caller, d digest.Digest) salted.Hash {
	return a.hasher.Sum("given", c.Auth, c.Ref.Registry, d.String())
}

func (a *Rules) heldKey(ref oci.Ref, d digest.Digest) salted.Hash {
	return a.hasher.Sum("held", ref.Registry, ref.Repository, d.String())
}

// BlobCredentials returns the Authorization header for fetching a blob for which the caller has the
// grant g. It is "" if the blob is public, unless anonymous requests are limited.
func (a *Rules) BlobCredentials(ctx context.Context, c Caller, d digest.Digest, g Grant) string {
	holder := g.holder(c)
	if holder.Auth == "" || a.Limited(c.Ref, Blobs) || a.refusesAnonymous(c.Ref) {
		return holder.Auth
	}
	ctx, cancel := context.WithTimeout(ctx, publicPatience)
	defer cancel()
	if g.forRange && a.publicForRange(ctx, c.Ref, d, g) || !g.forRange && a.PublicBlob(ctx, c.Ref, d) {
		return ""
	}
	return holder.Auth
}

// MayPrefetch returns the size and the Authorization header with which the caller's request would
// fetch a blob. ok is false if that takes a question to the registry. A prefetch asks none, because
// a refusal or an outage would be cached and then hit the caller's own requests.
func (a *Rules) MayPrefetch(c Caller, d digest.Digest) (size int64, authorization string, ok bool) {
	g, ok := a.FreshGrant(c, d)
	if !ok || a.lastFailure(c) != nil {
		return 0, "", false
	}
	if a.Limited(c.Ref, Blobs) || !a.IsPublic(c, func() (bool, error) { ok = false; return false, ErrAway }) {
		authorization = c.Auth
	}
	return g.SizeHint(), authorization, ok
}
