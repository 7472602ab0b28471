package exchange

import (
	"context"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/sleep"
)

// A blob without the public mark may still be public: a private image may have brought it first.
// Before a want without credentials gets such a blob, from peers or from the disk, the origin has to
// confirm that. A host without egress waits for its seed to do so.

const (
	confirmTimeout = 5 * time.Second // for the origin
	// A host whose origin has not responded looks for a peer's mark so often, and for so long.
	markInterval = 250 * time.Millisecond
	markTimeout  = 3 * time.Second
)

// checkPublic returns an error if a request may have only a public blob, and that of the handle is none.
func (x *Exchange) checkPublic(ctx context.Context, q fetch.Request, h *Handle) error {
	pulledPublic := h.pull != nil && h.pull.public.Load()
	if h.want.Digest == "" || q.IsPrivate() || pulledPublic {
		return nil
	}
	if err := x.confirmPublic(ctx, h.want.Digest, h.want.want(), true); err != nil {
		return fmt.Errorf("open %s: %w", q.Digest, err)
	}
	return nil
}

// mayTakePieces returns an error if a pull is wanted only without credentials, and its blob is not
// public. The pieces would otherwise stay on the disk of a node that has no right to them.
func (x *Exchange) mayTakePieces(ctx context.Context, p *pull) error {
	w, known := x.visibility.wants.Get(p.digest)
	if !known || w.private {
		return nil
	}
	err := x.confirmPublic(ctx, p.digest, w, p.origins.isLocal(w.origin))
	if later, _ := x.visibility.wants.Get(p.digest); later.private {
		return nil
	}
	return err
}

// confirmForPeer begins to confirm a blob that this seed has, and that a peer wants without credentials.
func (x *Exchange) confirmForPeer(ctx context.Context, ask swarm.AskSeed) {
	info, _ := x.store.Stat(ask.Digest)
	needsMark := info.Have > 0 && !info.Public && !ask.Private
	if needsMark && x.isListed(ask.Origin) && x.watchedAsks.TryAcquire(1) {
		x.workers.start(func() {
			defer x.watchedAsks.Release(1)
			_ = x.askOriginIfPublic(ctx, blobAt{ask.Digest, ask.Origin}) // the peer sees only the mark
		})
	}
}

func (x *Exchange) isListed(o swarm.OriginRef) bool {
	return x.originReads.origin != nil && x.originReads.origin.Listed(o.Registry)
}

// confirmPublic returns nil once a blob has the public mark. local says that a client of this node has
// named the origin. An origin that a peer has named is asked only if it is listed.
func (x *Exchange) confirmPublic(ctx context.Context, name digest.Digest, w blobWant, local bool) error {
	if x.visibility.isPublic(name) {
		return nil
	}
	err := ErrNotPublic
	mayAsk := x.originReads.origin != nil && (local || x.isListed(w.origin))
	if mayAsk && !w.origin.Zero() && !w.originDown {
		err = x.askOriginIfPublic(ctx, blobAt{name, w.origin})
		if err == nil {
			return nil
		}
		if kind, _ := x.originReads.classify(err); dependsOnCredentials(kind) {
			return err
		}
	}
	for began := time.Now(); !x.visibility.isPublic(name) && !x.cfg.PublicAtPeers(ctx, name); {
		seedMayConfirm := !w.origin.Zero() && time.Since(began) < markTimeout
		if !seedMayConfirm || !sleep.For(ctx, markInterval) {
			return err
		}
	}
	x.visibility.markPublic(name)
	return nil
}

// askOriginIfPublic marks a blob as public if its origin gives it to a request without credentials.
// Concurrent calls share one request.
func (x *Exchange) askOriginIfPublic(ctx context.Context, b blobAt) error {
	content, err := contentAt(b.name, b.origin)
	if err != nil || x.cfg.CheckPublic == nil {
		return ErrNotPublic
	}
	_, err, _ = x.confirmations.Do(fmt.Sprint(b), func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), confirmTimeout)
		defer cancel()
		err := x.cfg.CheckPublic(ctx, b.origin, content)
		if err == nil {
			x.visibility.markPublic(b.name)
		}
		return nil, err
	})
	return err
}
