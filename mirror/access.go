package mirror

import (
	"context"
	"fmt"
	"net/http"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/seed/origin"
)

// access decides which client may read which manifest or blob. A copy on this disk or in the mesh
// is never a reason to serve it. The rules:
//
//   - The registry decides. A client may read content if the registry granted it to the same
//     credentials, for the same repository, within Config.GrantTTL. Without such a grant the
//     registry is asked with the client's own credentials.
//   - A grant for a manifest covers the config, the layers and the manifests that it names,
//     because a registry refuses a manifest whose parts it does not hold. [partsOf] says what is
//     left out. When the grants have expired in the middle of a pull, one request for the
//     manifest renews all of them.
//   - A refusal (401, 403, 404, 410) removes the grant. A 401 is cached for the whole repository
//     with these credentials, a 403 for the one question, both for Config.RefusalTTL.
//   - During an outage of the registry (not reached, time-out, 429, 5xx) an expired grant still
//     serves: one to anonymous clients up to Config.StaleTTL, one to credentials up to
//     Config.StalePrivateTTL.
//   - A refusal in the form of a web page may come from a firewall or a sign-in page in front of the
//     registry. It counts as an outage if it is a 404 or about content that anonymous clients could
//     read before, unless the registry answers at /v2/.
//   - A blob is public if the registry serves it to anonymous clients. Then it is fetched and
//     shared without credentials, whoever asks. A private blob is fetched with the client's
//     credentials, and the mesh keeps the blobs of each registry apart: nobody gets one by way of
//     another registry that claims to have its digest. A manifest in another repository does not
//     give access either, because registries may accept manifests unchecked: the registry has to
//     confirm a private blob itself once.
//   - A blob is prefetched only for a caller with a fresh grant, and with the credentials that the
//     caller's own request would use. That gives no access: the request is checked when it comes.
//
// All of this is in memory only and bounded. Credentials are kept as salted hashes. An access is
// safe for concurrent use.
type access struct {
	*grants
	origin Registries
	stats  *counters

	denialTTL    time.Duration
	denials      *lru.Cache[hash, denial]
	outages      *lru.Cache[Ref, time.Time] // when each repository may be asked about again
	repositories *lru.Cache[Ref, visibility]
	// held are the private blobs that a registry has in a repository, as it has said to somebody.
	held *lru.Cache[hash, struct{}]

	asks     *origin.Calls[hash, grant]
	patience time.Duration // Config.ManifestTimeout
	// stalePatience is how long a client with a stale grant waits for the registry's new answer.
	stalePatience time.Duration
	// renew asks the registry about a manifest that the caller could read before. If the caller still
	// may, it renews the grants for the manifest's parts.
	renew func(ctx context.Context, c caller, manifest digest.Digest)
}

// The most entries that the caches of an access may have.
const (
	maxDenials      = 4096
	maxOutages      = 1024
	maxRepositories = 4096
	maxHeld         = 1 << 15
)

const (
	// stalePatience is long enough to give up a silent address of the registry, after 5 s, and to try
	// the next one.
	stalePatience = 8 * time.Second
	// publicPatience is how long a private blob may wait for the answer whether it is public.
	publicPatience = 15 * time.Second
	// outageTTL is how long a registry is not asked about a repository again after it could not
	// answer. Stale grants serve meanwhile. The registry is still asked about its other
	// repositories, which may work.
	outageTTL = 5 * time.Second

	// After the registry said that a repository is public, it is not asked again for publicTTL;
	// after it said private, for privateTTL.
	publicTTL  = 5 * time.Minute
	privateTTL = time.Minute
)

// caller is a client's credentials together with the repository that it wants to read.
type caller struct {
	ref  Ref
	auth string // the client's Authorization, "" if anonymous
}

// anonymous returns the same caller without credentials.
func (c caller) anonymous() caller { return caller{ref: c.ref} }

// denial is a 401 or 403 of the registry. Until it expires, it answers the same question again.
type denial struct {
	err   error
	until time.Time
}

// visibility is the registry's answer to whether anonymous clients may read a repository, and how
// long it counts.
type visibility struct {
	public bool
	until  time.Time
}

func newAccess(cfg Config, h hasher, from Registries, stats *counters) *access {
	return &access{
		grants: newGrants(cfg, h), origin: from, stats: stats, denialTTL: cfg.RefusalTTL,
		denials:      lrucache.New[hash, denial](maxDenials),
		outages:      lrucache.New[Ref, time.Time](maxOutages),
		repositories: lrucache.New[Ref, visibility](maxRepositories),
		held:         lrucache.New[hash, struct{}](maxHeld),
		asks:         origin.NewCalls[hash, grant](), patience: cfg.ManifestTimeout, stalePatience: stalePatience,
	}
}

// allowBlob returns a grant if the caller may read a blob, or the reason why not.
func (a *access) allowBlob(ctx context.Context, c caller, d digest.Digest) (grant, error) {
	if via, ok := a.expiredVia(c, d); ok {
		a.renew(ctx, c, via)
	}
	return a.allow(ctx, c, d, func(ctx context.Context) (grant, error) { return a.askBlob(ctx, c, d, false) }, nothingElse[grant])
}

// headBlob asks the registry whether the caller may read a blob, also if it has said so before. The old
// answer serves during an outage.
func (a *access) headBlob(ctx context.Context, c caller, d digest.Digest) (grant, error) {
	return a.askAgain(ctx, c, d, func(ctx context.Context) (grant, error) { return a.askBlob(ctx, c, d, true) }, nothingElse[grant])
}

// confirmBlob makes sure that the registry has a private blob in the caller's repository, if g, the
// caller's grant, only comes from a manifest. Call it when the mesh has begun to deliver the blob: if that
// comes from the registry, the registry has confirmed it.
func (a *access) confirmBlob(ctx context.Context, c caller, d digest.Digest, g grant) error {
	key := a.heldKey(c.ref, d)
	if g.confirmed || g.stale || a.held.Contains(key) {
		return nil
	}
	if a.origin.Sent(c.ref, d, c.auth) {
		a.held.Add(key, struct{}{})
		return nil
	}
	_, _, err := answer(ctx, a, c.ref, func(ctx context.Context) (grant, error) { return a.askBlob(ctx, c, d, false) }, nothingElse[grant])
	return err
}

func (a *access) heldKey(ref Ref, d digest.Digest) hash {
	return a.hasher.sum("held", ref.Registry, ref.Repository, d.String())
}

// nothingElse is for questions that only the registry can answer.
func nothingElse[V any](err error) (none V, _ error) { return none, err }

// blobCredentials returns the Authorization header for fetching a blob for which the caller has the
// grant g. It is "" if the blob is public.
func (a *access) blobCredentials(ctx context.Context, c caller, d digest.Digest, g grant) string {
	holder := g.holder(c)
	public := a.isPublic(holder, func() (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, publicPatience)
		defer cancel()
		return a.origin.public(ctx, c.ref, d)
	})
	if public {
		return ""
	}
	return holder.auth
}

// prefetchWant returns what the caller's request for a blob would ask of the mesh. ok is false if
// that takes a question to the registry. A prefetch asks none, because a refusal or an outage would
// be cached and then hit the caller's own requests.
func (a *access) prefetchWant(c caller, d digest.Digest) (want BlobWant, ok bool) {
	g, ok := a.freshGrant(c, d)
	if !ok || a.away(c.ref) {
		return BlobWant{}, false
	}
	want = BlobWant{Ref: c.ref, Digest: d, Size: g.sizeHint()}
	if !a.isPublic(c, func() (bool, error) { ok = false; return false, errAway }) {
		want.Authorization = c.auth
	}
	return want, ok
}

// allow returns a grant if the caller may read d, or the reason why not. ask puts the question to
// the registry and records the answer; it is called only if no fresh grant answers. fallback may
// return another grant if the registry does not answer and there is no stale one.
func (a *access) allow(ctx context.Context, c caller, d digest.Digest, ask func(context.Context) (grant, error), fallback func(error) (grant, error)) (grant, error) {
	if g, ok := a.freshGrant(c, d); ok {
		a.stats.add(&a.stats.GrantHits, 1)
		return g, nil
	}
	return a.askAgain(ctx, c, d, ask, fallback)
}

// askAgain does what allow does, without regard to a fresh grant.
func (a *access) askAgain(ctx context.Context, c caller, d digest.Digest, ask func(context.Context) (grant, error), fallback func(error) (grant, error)) (grant, error) {
	old, usable := a.staleGrant(c, d)
	g, _, err := answer(ctx, a, c.ref, ask, func(err error) (grant, error) {
		if !usable {
			return fallback(err)
		}
		a.stats.add(&a.stats.StaleGrants, 1)
		log.Infow("registry unavailable, using cached authorization", "blob", d, "ref", c.ref.String(), "origin", c.ref.Registry, "dur", time.Since(old.at).Round(time.Second))
		return old, nil
	})
	if refused(err) {
		a.removeGrant(c, d)
	}
	return g, err
}

// answer returns the registry's answer to a question about a repository, which it gets by calling
// ask. If the registry cannot answer, or needs longer than stalePatience, fallback may return what the
// registry said before, or what other nodes know. Then stale is true. A slower question runs on in
// the background, and its answer counts for the next client.
//
// If fallback has no answer either, the client waits as it would without the mirror: some registries
// need minutes, for example a cache that has to get the image first.
func answer[V any](ctx context.Context, a *access, ref Ref, ask func(context.Context) (V, error), fallback func(error) (V, error)) (value V, stale bool, err error) {
	if a.away(ref) {
		if value, err = fallback(errAway); err == nil {
			return value, true, nil
		}
	}
	wait, cancel := context.WithTimeout(ctx, a.stalePatience)
	defer cancel()
	value, err = ask(wait)
	for late := wait.Err() != nil; ; late = false {
		if err == nil || ctx.Err() != nil || !cannotAnswer(err) {
			return value, false, err
		}
		if late {
			err = errAway
		}
		if value, err = fallback(err); err == nil {
			a.outages.Add(ref, time.Now().Add(outageTTL))
			return value, true, nil
		}
		if !late {
			return value, false, err
		}
		value, err = ask(ctx)
	}
}

// askBlob asks the registry whether the caller may read a blob, and records the answer. final404 is as in
// origin.Request.
func (a *access) askBlob(ctx context.Context, c caller, d digest.Digest, final404 bool) (grant, error) {
	key := a.hasher.sum("blob", c.auth, c.ref.Registry, c.ref.Repository, d.String())
	return askOrigin(ctx, a, a.asks, c, key, a.repositoryKey(c), func(ctx context.Context) (grant, error) {
		at := time.Now()
		a.stats.add(&a.stats.OriginAsks, 1)
		size, err := a.origin.headBlob(ctx, c.ref, d, c.auth, final404)
		if err = a.checkPage(ctx, c, d, err); err == nil {
			a.held.Add(a.heldKey(c.ref, d), struct{}{})
			return a.addGrant(c, d, grant{at: at, size: max(size, -1), confirmed: true}), nil
		}
		if refused(err) {
			a.removeGrant(c, d) // here, because the clients may have left
		}
		return grant{}, fmt.Errorf("head blob %s of %s: %w", d, c.ref, err)
	})
}

// checkPage returns err, the registry's answer to a question about d. If something else in front of
// the registry may have sent it, the result is an errPage, which does not count as a refusal.
func (a *access) checkPage(ctx context.Context, c caller, d digest.Digest, err error) error {
	if !isPage(err) {
		return err
	}
	_, public := a.usableGrant(c.anonymous(), d)
	if !public && originStatus(err) != http.StatusNotFound || a.origin.Answers(ctx, c.ref.Registry) {
		return err
	}
	return fmt.Errorf("%w: %v", errPage, err) // without the page's status
}

// askOrigin calls ask, which puts a question to the registry, unless a cached denial answers it.
// key is a hash of the question and the credentials: callers with the same key at the same time
// share one request. A 403 is cached for this key. A 401 is cached for scope: the same key, or one
// for the whole repository and these credentials.
func askOrigin[V any](ctx context.Context, a *access, asks *origin.Calls[hash, V], c caller, key, scope hash, ask func(context.Context) (V, error)) (value V, err error) {
	if err := a.cachedDenial(a.repositoryKey(c), key); err != nil {
		a.stats.add(&a.stats.Refusals, 1)
		return value, err
	}
	value, shared, err := asks.Do(ctx, key, func(ctx context.Context) (V, error) {
		ctx, cancel := context.WithTimeout(ctx, a.patience)
		defer cancel()
		return ask(ctx)
	})
	if shared {
		a.stats.add(&a.stats.Coalesced, 1)
	}
	no := denial{err: err, until: time.Now().Add(a.denialTTL)}
	switch {
	case err == nil:
		a.denials.Remove(scope)
	case originStatus(err) == http.StatusUnauthorized:
		a.denials.Add(scope, no)
	case originStatus(err) == http.StatusForbidden:
		a.denials.Add(key, no)
	}
	return value, err
}

// cachedDenial returns the registry's recent refusal under one of the keys, nil if there is none.
func (a *access) cachedDenial(keys ...hash) error {
	for _, key := range keys {
		if no, ok := a.denials.Get(key); ok && time.Now().Before(no.until) {
			return no.err
		}
	}
	return nil
}

// repositoryKey is the key of a denial that covers the whole repository for the caller's
// credentials.
func (a *access) repositoryKey(c caller) hash {
	return a.hasher.sum("everything", c.auth, c.ref.Registry, c.ref.Repository)
}

// isPublic reports whether anonymous clients may read what the caller may read. ask puts the
// question to the registry.
func (a *access) isPublic(c caller, ask func() (bool, error)) bool {
	return c.auth == "" || a.cachedDenial(a.repositoryKey(c.anonymous())) == nil && a.public(c.ref, ask)
}

// public reports whether anonymous clients may read a repository. The registry's answer for one
// blob or manifest counts for the whole repository for a while. Without a clear answer the
// repository is treated as private, and the next call asks again. While the registry is away, clients do
// not wait for it.
func (a *access) public(ref Ref, ask func() (bool, error)) bool {
	if known, ok := a.repositories.Get(ref); ok && time.Now().Before(known.until) {
		return known.public
	}
	if a.away(ref) {
		return false
	}
	public, err := ask()
	if err != nil {
		return false
	}
	ttl := privateTTL
	if public {
		ttl = publicTTL
	}
	a.repositories.Add(ref, visibility{public: public, until: time.Now().Add(ttl)})
	return public
}

// Public reports whether anonymous clients may read a blob of a repository.
func (m *Mirror) Public(ctx context.Context, ref Ref, d digest.Digest) bool {
	return m.access.public(ref, func() (bool, error) { return m.origin.public(ctx, ref, d) })
}
