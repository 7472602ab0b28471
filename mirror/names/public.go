package names

import (
	"context"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Content that was only read with credentials counts as private, until the registry gives it to an
// anonymous request. This file sends those requests.

const (
	// After the registry has said that something is public, it is not asked again for PublicTTL;
	// after it has said private, for PrivateTTL. Each question costs a token of its own.
	PublicTTL  = 5 * time.Minute
	PrivateTTL = 5 * time.Minute
	// publicPatience is how long a client waits to hear whether something is public.
	publicPatience = 15 * time.Second
)

// IsPublic reports whether anonymous clients could read a name when the registry was last asked.
func (r *Resolver) IsPublic(n Name) bool {
	if n.Kind == Blob {
		_, ok := r.ledger.own(anonymous, n)
		return ok
	}
	_, ok := r.publicGrant(anonymous, n, r.newestVersion(n), nil)
	return ok
}

// WantsLogin reports whether the registry has refused a repository to anonymous clients within
// PrivateTTL, and credentials have read it. Then a client's credentials are tried first.
func (r *Resolver) WantsLogin(ref oci.Ref) bool {
	scope := Name{Ref: ref, Kind: repository}
	return age(r.ledger.refusalOf(anonymous, scope)) < PrivateTTL && !r.isOpen(ref) && !r.lastLogin(scope).IsZero()
}

// askPublic reports whether anonymous clients may read a tag or manifest. If the registry does not
// respond, its last response counts, and the name is rechecked later.
func (r *Resolver) askPublic(ctx context.Context, n Name) bool {
	switch {
	case age(r.newestVersion(n).PublicAt) < r.cfg.GrantTTL:
		return true
	case age(r.ledger.refusedAt(anonymous, n)) < r.cfg.RefusalTTL, r.Away(n.Ref):
	default:
		ctx, cancel := context.WithTimeout(ctx, StalePatience)
		defer cancel()
		q := headOf(anonymous, n, ownNode)
		q.LoginNext = true
		q.publicCheck = true
		if _, err := r.ask(ctx, q); isSilence(err) {
			r.rechecks.Add(n, struct{}{})
		}
	}
	return !r.newestVersion(n).PublicAt.IsZero()
}

// visibility is the registry's response to an anonymous request for one blob of an image. It counts
// for the other blobs too.
type visibility struct {
	public bool
	at     time.Time
}

// imageOf returns the name under which the visibility of a blob is recorded.
func imageOf(blob Name, g Grant) Name {
	if g.via == "" {
		return blob.scope(repository)
	}
	return ManifestName(blob.Ref, g.via)
}

// lastVisibility reports whether a blob could be fetched without credentials when the registry was
// last asked. current is false if it is time to ask again.
func (r *Resolver) lastVisibility(n Name, g Grant) (public, current bool) {
	if r.Limited(n) && !g.stale {
		return false, true
	}
	v, _ := r.visible.Get(imageOf(n, g))
	if refused := r.ledger.refusedAt(anonymous, n); refused.After(v.at) {
		v = visibility{at: refused}
	}
	if everybody, ok := r.ledger.own(anonymous, n); ok && !everybody.newest().Before(v.at) && !v.public {
		return true, false
	}
	if v.public {
		return true, age(v.at) < PublicTTL
	}
	opened, _ := r.opened.Get(n.Ref)
	return false, age(v.at) < PrivateTTL && v.at.After(opened)
}

// isPublicBlob reports whether a blob for which credentials have the grant g is fetched without them.
func (r *Resolver) isPublicBlob(ctx context.Context, n Name, g Grant) bool {
	ctx, cancel := context.WithTimeout(ctx, publicPatience)
	defer cancel()
	public, current := r.lastVisibility(n, g)
	switch {
	case g.stale && !g.forRange:
		// In an outage, a private request gets any copy, and a public one only a public copy. The first
		// needs a confirmation, which this node has already or a trusted node can give.
		return public && !r.confirmed(n, g) && !r.Vouches(n.Ref)
	case current:
		return public
	case g.forRange && r.mayAskInBackground(n, g):
		renewal := r.renewals.start(imageOf(n, g).Key(), func(ctx context.Context) error { return r.askVisibility(ctx, n, g) })
		// The reader waits only if the blob was public, and so may have begun to need the credentials.
		worthWaiting := public && !g.stale && renewal != nil
		if !worthWaiting || renewal.silent(ctx, loginRangePatience) {
			return public
		}
	default:
		_ = r.askVisibility(ctx, n, g)
	}
	public, current = r.lastVisibility(n, g)
	return public && current
}

// mayAskInBackground reports whether a range need not wait while the node asks if its blob is public.
// That is so in an outage, and if an earlier response to that question can serve meanwhile.
func (r *Resolver) mayAskInBackground(n Name, g Grant) bool {
	return g.stale || r.visible.Contains(imageOf(n, g)) || !r.ledger.refusedAt(anonymous, n).IsZero()
}

// askVisibility asks the registry for a blob without credentials, and records a clear response.
func (r *Resolver) askVisibility(ctx context.Context, n Name, g Grant) error {
	limited := r.Limited(n.scope(Manifest)) // then a single 429 is proof enough
	_, err := r.headBlob(ctx, origin.BlobRequest{Ref: n.Ref, Digest: n.Digest, Final429: limited}, r.renewalLimit())
	if err == nil || oci.IsRefusal(err) && !oci.IsGone(err) {
		r.visible.Add(imageOf(n, g), visibility{err == nil, r.clock.now()})
	}
	if oci.IsLimit(err) && g.via != "" {
		r.rechecks.Add(imageOf(n, g), struct{}{})
	}
	return err
}

// AskIfPublic returns nil if the registry gives a blob to a request without credentials.
func (r *Resolver) AskIfPublic(ctx context.Context, ref oci.Ref, d digest.Digest) error {
	_, err := r.askIfHeld(ctx, Caller{Ref: ref}, d)
	return err
}

// checkPublic marks the copies of an image as public that were fetched with credentials, so that
// anonymous clients get them in an outage. The registry has to allow each part.
func (r *Resolver) checkPublic(ctx context.Context, n Name, depth int) error {
	if !r.ledger.raw(anonymous, n).confirmed {
		q := headOf(anonymous, n, ownNode)
		q.publicCheck = true
		if _, err := r.ask(ctx, q); err != nil {
			return err
		}
	}
	doc, ok := r.copyOf(ctx, n, true)
	if !ok {
		return nil
	}
	r.keep(Caller{Ref: n.Ref}, doc)
	for _, p := range doc.Summary.Parts {
		var err error
		switch part := partName(n.Ref, p); {
		case !p.Manifest:
			err = r.mesh().Content.CheckPublic(ctx, n.Ref, p.Digest)
		case depth < maxNesting && (r.records.get(part).Digest != "" || r.isPinned(part)):
			err = r.checkPublic(ctx, part, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
