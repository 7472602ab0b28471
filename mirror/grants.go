package mirror

import (
	"cmp"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// grant records that the registry lets a caller read a manifest or blob.
type grant struct {
	at   time.Time // when the registry was asked
	size int64     // bytes, as the registry or a manifest told; -1 if unknown
	// confirmed: the registry was asked for this very digest, not only for a manifest that names it.
	confirmed bool
	// via is the manifest that names the content, if the registry let the caller read that one.
	via digest.Digest

	// Set by staleGrant, never stored:
	stale  bool // the registry cannot answer, and the grant serves although it may have expired
	public bool // it was given to anonymous clients
}

// holder returns the caller that the registry gave g to: c itself, or c without credentials if the
// registry gave g to anonymous clients. c is the caller for whom the grant was found.
func (g grant) holder(c caller) caller {
	if g.public {
		return c.anonymous()
	}
	return c
}

// sizeHint returns the size to tell the mesh, or -1.
func (g grant) sizeHint() int64 {
	if g.confirmed && g.size <= maxPage {
		return -1 // it may be that of an error page; the mesh finds out
	}
	return g.size
}

// grants remembers what the registries let each caller read. It is bounded and safe for concurrent
// use.
type grants struct {
	hasher   hasher
	grantTTL time.Duration
	// During an outage, a grant to anonymous clients serves until it is staleTTL old, and a
	// grant to credentials until it is stalePrivateTTL old.
	staleTTL, stalePrivateTTL time.Duration

	mu    sync.Mutex // held to merge a grant with an earlier one, and to remove one
	known *lru.Cache[hash, grant]
}

func newGrants(cfg Config, h hasher) *grants {
	return &grants{
		hasher: h, grantTTL: cfg.GrantTTL, staleTTL: cfg.StaleTTL, stalePrivateTTL: cfg.StalePrivateTTL,
		known: lrucache.New[hash, grant](cfg.MaxGrants),
	}
}

func (gs *grants) grantKey(c caller, d digest.Digest) hash {
	return gs.hasher.sum(c.auth, c.ref.Registry, c.ref.Repository, d.String())
}

// freshGrant returns a grant that is new enough to be used without asking the registry.
func (gs *grants) freshGrant(c caller, d digest.Digest) (grant, bool) {
	g, ok := gs.known.Get(gs.grantKey(c, d))
	return g, ok && time.Since(g.at) < gs.grantTTL
}

// staleGrant returns a grant that may serve during an outage: one to the caller's credentials, or
// one to anonymous clients.
func (gs *grants) staleGrant(c caller, d digest.Digest) (grant, bool) {
	for _, who := range []caller{c, c.anonymous()} {
		if g, ok := gs.usableGrant(who, d); ok {
			g.stale, g.public = true, who.auth == ""
			return g, true
		}
	}
	return grant{}, false
}

// usableGrant returns a grant to exactly these credentials that is new enough to serve during an
// outage.
func (gs *grants) usableGrant(c caller, d digest.Digest) (grant, bool) {
	ttl := gs.stalePrivateTTL
	if c.auth == "" {
		ttl = gs.staleTTL
	}
	g, ok := gs.known.Get(gs.grantKey(c, d))
	return g, ok && time.Since(g.at) < ttl
}

// expiredVia returns the manifest that gave the caller access to a blob, if that permission is too
// old to be used without asking the registry.
func (gs *grants) expiredVia(c caller, d digest.Digest) (via digest.Digest, ok bool) {
	g, ok := gs.known.Peek(gs.grantKey(c, d))
	return g.via, ok && g.via != "" && time.Since(g.at) >= gs.grantTTL
}

// addGrant records a grant and returns it. If there is one already, the newer of the two stays, and
// takes over what only the older one knows. A size that came with the registry's own answer counts
// more than one that a manifest claims.
func (gs *grants) addGrant(c caller, d digest.Digest, g grant) grant {
	key := gs.grantKey(c, d)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if old, ok := gs.known.Peek(key); ok {
		if old.at.After(g.at) {
			old, g = g, old
		}
		if old.size >= 0 && (g.size < 0 || old.confirmed && !g.confirmed) {
			g.size = old.size
		}
		g.confirmed = g.confirmed || old.confirmed
		g.via = cmp.Or(g.via, old.via)
	}
	gs.known.Add(key, g)
	return g
}

// addParts records a grant for each part of a manifest that the caller may read. at is the time of
// the manifest's own grant, so that all of them expire together.
func (gs *grants) addParts(c caller, at time.Time, doc document) {
	for _, p := range partsOf(doc.data) {
		gs.addGrant(c, p.digest, grant{at: at, size: p.size, via: doc.digest})
	}
}

// forgetSize removes the size from the caller's grant for a blob, because it turned out to be
// wrong.
func (gs *grants) forgetSize(c caller, d digest.Digest) {
	key := gs.grantKey(c, d)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if g, ok := gs.known.Peek(key); ok {
		g.size, g.confirmed = -1, false
		gs.known.Add(key, g)
	}
}

func (gs *grants) removeGrant(c caller, d digest.Digest) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.known.Remove(gs.grantKey(c, d))
}
