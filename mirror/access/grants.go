package access

import (
	"cmp"
	"net/http"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
)

// Grant records that the registry lets a caller read a manifest or blob.
type Grant struct {
	At   time.Time // when the registry was asked
	Size int64     // bytes, as the registry or a manifest told; -1 if unknown
	// confirmed: the registry was asked for this very digest, not only for a manifest that names it.
	confirmed bool
	// via is the manifest that names the content, if the registry let the caller read that one.
	via digest.Digest

	// Set when the grant is looked up for an outage, never stored:
	Word   *Word     // if a trusted node has given it, and not the registry
	Until  time.Time // when it stops serving
	stale  bool      // the registry cannot answer, and the grant serves although it may have expired
	public bool      // it was given to anonymous clients

	forRange bool // it is a result of AllowRange
}

// holder returns the caller that the registry gave g to: c itself, or c without credentials if the
// registry gave g to anonymous clients. c is the caller for whom the grant was found.
func (g Grant) holder(c Caller) Caller {
	if g.public {
		return c.Anonymous()
	}
	return c
}

// SizeHint returns the size to tell the mesh, or -1.
func (g Grant) SizeHint() int64 {
	if g.confirmed && g.Size <= maxPage {
		return -1 // it may be that of an error page; the mesh finds out
	}
	return g.Size
}

// grants remembers what the registries let each caller read. It is bounded and safe for concurrent
// use.
type grants struct {
	hasher   salted.Hasher
	grantTTL time.Duration
	// During an outage, a grant to anonymous clients serves until it is staleTTL old, and a
	// grant to credentials until it is stalePrivateTTL old.
	staleTTL, stalePrivateTTL time.Duration

	mu    sync.Mutex // held to merge a grant with an earlier one, and to remove one
	known *lru.Cache[salted.Hash, Grant]
	// revoked says when a 401 last ended all grants for a repository, by repositoryKey.
	revoked *lru.Cache[salted.Hash, time.Time]
}

func newGrants(cfg Config, h salted.Hasher) *grants {
	return &grants{
		hasher: h, grantTTL: cfg.GrantTTL, staleTTL: cfg.StaleTTL, stalePrivateTTL: cfg.StalePrivateTTL,
		known: lrucache.New[salted.Hash, Grant](cfg.MaxGrants), revoked: lrucache.New[salted.Hash, time.Time](cfg.MaxGrants),
	}
}

func (gs *grants) grantKey(c Caller, d digest.Digest) salted.Hash {
	return gs.hasher.Sum(c.Auth, c.Ref.Registry, c.Ref.Repository, d.String())
}

// FreshGrant returns a grant that is new enough to be used without asking the registry.
func (gs *grants) FreshGrant(c Caller, d digest.Digest) (Grant, bool) {
	g, ok := gs.known.Get(gs.grantKey(c, d))
	return g, ok && time.Since(g.At) < gs.grantTTL
}

// StaleGrant returns a grant that may serve during an outage: one to the caller's credentials, or
// one to anonymous clients.
func (gs *grants) StaleGrant(c Caller, d digest.Digest) (Grant, bool) {
	for _, who := range []Caller{c, c.Anonymous()} {
		if g, ok := gs.OwnGrant(who, d); ok {
			g.stale, g.public = true, who.Auth == ""
			return g, true
		}
	}
	return Grant{}, false
}

// OwnGrant returns a grant to exactly these credentials that is new enough to serve during an
// outage.
func (gs *grants) OwnGrant(c Caller, d digest.Digest) (Grant, bool) {
	ttl := gs.stalePrivateTTL
	if c.Auth == "" {
		ttl = gs.staleTTL
	}
	g, ok := gs.known.Get(gs.grantKey(c, d))
	g.Until = g.At.Add(ttl)
	return g, ok && time.Since(g.At) < ttl && !gs.RevokedSince(c, g.At)
}

// RevokedSince reports whether the caller has lost its grants for a repository after some time.
func (gs *grants) RevokedSince(c Caller, at time.Time) bool {
	revoked, _ := gs.revoked.Get(gs.repositoryKey(c))
	return at.Before(revoked)
}

// NoteError takes the error with which the registry itself has answered a question about d. Call it
// before the grant is removed. A 401 for what anonymous clients could read means that the repository
// has become private, so none of their grants for it serves in an outage any more. Another 401 says
// less: some registries send one for a tag that does not exist.
func (gs *grants) NoteError(c Caller, d digest.Digest, err error) {
	if c.Auth != "" || oci.Status(err) != http.StatusUnauthorized {
		return
	}
	if _, public := gs.OwnGrant(c, d); public {
		gs.revoked.Add(gs.repositoryKey(c), time.Now())
	}
}

// revoke keeps all grants so far to a login for a repository from serving in an outage.
func (gs *grants) revoke(c Caller) {
	if c.Auth != "" {
		gs.revoked.Add(gs.repositoryKey(c), time.Now())
	}
}

// expiredVia returns the manifest that gave the caller access to a blob, if that permission is too
// old to be used without asking the registry.
func (gs *grants) expiredVia(c Caller, d digest.Digest) (via digest.Digest, ok bool) {
	g, ok := gs.known.Peek(gs.grantKey(c, d))
	return g.via, ok && g.via != "" && time.Since(g.At) >= gs.grantTTL
}

// addGrant records a grant and returns it. If there is one already, the newer of the two stays, and
// takes over what only the older one knows. A size that came with the registry's own answer counts
// more than one that a manifest claims.
func (gs *grants) addGrant(c Caller, d digest.Digest, g Grant) Grant {
	key := gs.grantKey(c, d)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if old, ok := gs.known.Peek(key); ok {
		if old.At.After(g.At) {
			old, g = g, old
		}
		if old.Size >= 0 && (g.Size < 0 || old.confirmed && !g.confirmed) {
			g.Size = old.Size
		}
		g.confirmed = g.confirmed || old.confirmed
		g.via = cmp.Or(g.via, old.via)
	}
	gs.known.Add(key, g)
	return g
}

// ForgetSize removes the size from the caller's grant for a blob, because it turned out to be
// wrong.
func (gs *grants) ForgetSize(c Caller, d digest.Digest, used Grant) {
	key := gs.grantKey(used.holder(c), d)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if g, ok := gs.known.Peek(key); ok {
		g.Size, g.confirmed = -1, false
		gs.known.Add(key, g)
	}
}

func (gs *grants) removeGrant(c Caller, d digest.Digest) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.known.Remove(gs.grantKey(c, d))
}

// maxPage is the length up to which the answer to a HEAD of a blob may be that of an error page, in
// bytes.
const maxPage = 64 << 10
