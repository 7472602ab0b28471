package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
)

const (
	maxTokens = 4096 // tokens kept at once

	refusalTTL   = 30 * time.Second // how long a token server's refusal is cached
	rejectionTTL = 5 * time.Second  // how long a token that has never worked counts as new
)

// tokenKey is what a token was issued for.
type tokenKey struct {
	registry              string
	cred                  [32]byte
	realm, service, scope string
}

// newTokenKey makes the key from a challenge. It returns an ErrRefused for a realm that is not
// allowed.
func newTokenKey(q *query, h hop, ch map[string]string) (tokenKey, error) {
	key := tokenKey{
		registry: q.ep.name,
		cred:     h.cred.id,
		realm:    ch["realm"],
		service:  ch["service"],
		scope:    ch["scope"],
	}
	u, err := url.Parse(key.realm)
	if err != nil {
		return tokenKey{}, fmt.Errorf("token realm: %w: not a URL", ErrRefused)
	}
	if err := q.ep.checkURL(u, true); err != nil { // fetchToken decides about http
		return tokenKey{}, fmt.Errorf("token realm: %w", err)
	}
	if key.scope == "" && !h.redirected && q.repository != "" {
		key.scope = "repository:" + q.ep.realRepository(q.repository) + ":pull"
	}
	return key, nil
}

// access says what a token is needed for: reading, writing or deleting in this repository with
// these credentials.
type access struct {
	registry, repository string
	write, erase         bool
	cred                 [32]byte
}

func accessOf(q *query, cred credential) access {
	return access{
		registry: q.ep.name, repository: q.repository, cred: cred.id,
		write: q.push || !q.replayable(), erase: q.method == http.MethodDelete,
	}
}

// expectation says what a registry accepted last time for the same access: a token, or the
// client's login itself. The next request sends that at once, without waiting for a challenge.
type expectation struct {
	login   bool // the client's login instead of a token
	key     tokenKey
	ownKind addressKinds // of the registry's address
	// adopted replaces the fields above if a client has fetched the token (Client.AdoptToken).
	adopted *token
}

// fetchTokenFunc fetches a token, and returns it and for how long it is valid. Client.fetchToken
// is one.
type fetchTokenFunc func(ctx context.Context, ep *endpoint, ownKind addressKinds, key tokenKey, cred credential) (string, time.Duration, error)

// tokenTimeout is how long it may take to fetch a token.
const tokenTimeout = 2 * headerTimeout

// tokens caches tokens. However many requests need the same token, it is fetched once.
type tokens struct {
	fetch   fetchTokenFunc
	fetches *Calls[tokenKey, token]
	expects *lru.Cache[access, expectation]

	mu     sync.Mutex // held to change a token that is still the same
	cached *lru.Cache[tokenKey, token]
}

// token is what a request has in its Authorization header: a bearer token, the client's login, or
// nothing. If err is set, it is the token server's refusal to issue a token.
type token struct {
	header    string
	key       tokenKey
	err       error
	requested time.Time // from the token server; zero unless it is a bearer token
	received  time.Time
	expires   time.Time
	isNew     bool // it was fetched for this very request
	rejected  bool // the registry has refused it
	// spare means that the token may be tried after it has expired (sparetoken.go).
	spare bool
	// expired means that the request has this token only because the token server is down.
	expired bool
}

func (t token) isBearer() bool { return !t.requested.IsZero() }

// serves reports whether q can use a cached token or refusal. q.tokenSince applies only to a token
// that may still get a permission, not to a refusal or a rejected token.
func (t token) serves(q *query) bool {
	return time.Now().Before(t.expires) && (t.err != nil || t.rejected || !t.requested.Before(q.tokenSince))
}

func newTokens(fetch fetchTokenFunc) *tokens {
	t := &tokens{
		fetch: fetch, fetches: NewCalls[tokenKey, token](),
		cached: lrucache.New[tokenKey, token](maxTokens), expects: lrucache.New[access, expectation](maxTokens),
	}
	t.fetches.slow = 0 // the next request needs the token too
	return t
}

// getValid returns the token for key, and fetches one if none will do for q. When ctx ends, the
// fetch goes on, because the next request needs the token too.
func (t *tokens) getValid(ctx context.Context, q *query, ownKind addressKinds, key tokenKey, cred credential) (token, error) {
	if known, _ := t.cached.Get(key); known.serves(q) {
		return known, known.err // without waiting for the newer token of another request
	}
	own := *q
	for {
		got, joined, err := t.fetches.Do(ctx, key, func(ctx context.Context) (token, error) {
			if known, _ := t.cached.Get(key); known.serves(&own) {
				return known, known.err
			}
			return t.renew(ctx, &own, ownKind, key, cred)
		})
		// If this caller has joined a running fetch, the token may be too old for it.
		if err != nil || !joined || got.serves(q) {
			return got, err
		}
	}
}

// renew fetches a token, and caches it or the token server's refusal.
func (t *tokens) renew(ctx context.Context, q *query, ownKind addressKinds, key tokenKey, cred credential) (token, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()
	begun := time.Now()
	value, ttl, err := t.fetch(ctx, q.ep, ownKind, key, cred)
	if err != nil {
		if isRefusal(err) && !errors.Is(err, ErrLoginPaused) {
			t.store(key, token{err: err, expires: begun.Add(refusalTTL)})
		}
		if errors.Is(err, oci.ErrUnauthorized) && cred.basic {
			t.endSpares(key.registry, cred)
		}
		return token{}, err
	}
	got := token{
		header: "Bearer " + value, key: key, spare: true,
		requested: begun, received: time.Now(), expires: begun.Add(ttl - ttl/10),
	}
	if begun.Before(q.tokenSince) { // the caller's clock is finer
		got.requested = q.tokenSince
	}
	t.store(key, got)
	got.isNew = true
	return got, nil
}

// store caches a token or a refusal in place of the one before.
func (t *tokens) store(key tokenKey, next token) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cached.Add(key, next)
}

// expected returns what the registry accepted for a query like q last time, or an empty token if it
// has accepted nothing yet. If that was a token that is too old now, expected fetches a new one.
func (t *tokens) expected(ctx context.Context, q *query, cred credential) token {
	a := accessOf(q, cred)
	e, ok := t.expects.Get(a)
	switch {
	case !ok:
		return token{}
	case e.login:
		return token{header: cred.header}
	case e.adopted != nil && e.adopted.serves(q):
		return *e.adopted
	case e.adopted != nil:
		return token{}
	}
	got, err := t.get(ctx, q, e.ownKind, e.key, cred)
	if err != nil {
		t.expects.Remove(a)
		return token{} // without a token, the registry answers with a new challenge
	}
	return got
}

// expect remembers that the registry accepted q with the token for key, so that the next request
// like q has it from the start.
func (t *tokens) expect(q *query, cred credential, key tokenKey, ownKind addressKinds) {
	t.expects.Add(accessOf(q, cred), expectation{key: key, ownKind: ownKind})
}

// expectLogin remembers that the registry accepted q with the client's login, so that the next
// request like q has it from the start.
func (t *tokens) expectLogin(q *query, cred credential) {
	t.expects.Add(accessOf(q, cred), expectation{login: true})
}

// reject is called when a token has got a 401. Requests no longer send the token before a
// challenge, and it expires at the latest when keep has passed since it was received. Nothing
// changes if another token has replaced it.
func (t *tokens) reject(a access, old token, keep time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, _ := t.expects.Peek(a)
	known, _ := t.cached.Peek(old.key)
	if known.header == old.header {
		known.rejected = true
		known.spare = false
		known.expires = earlier(known.expires, known.received.Add(keep))
		t.cached.Add(old.key, known)
	}
	if known.header == old.header || e.adopted != nil && e.adopted.header == old.header {
		t.expects.Remove(a)
	}
}

// forgetRefusals removes the cached refusals of some credentials.
func (t *tokens) forgetRefusals(registry string, cred credential) {
	for _, key := range t.cached.Keys() {
		known, _ := t.cached.Peek(key)
		if known.err != nil && key.registry == registry && key.cred == cred.id {
			t.cached.Remove(key)
		}
	}
}

// drop removes the node's own token for an access.
func (t *tokens) drop(a access) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, _ := t.expects.Peek(a)
	if known, _ := t.cached.Peek(e.key); known.err == nil {
		t.cached.Remove(e.key)
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
