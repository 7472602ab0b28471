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
)

const (
	maxTokens = 4096 // tokens kept at once

	refusalTTL   = 30 * time.Second // how long a token server's refusal is cached
	rejectionTTL = 5 * time.Second  // how long a new token stays although rejected, see reject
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
// client's login itself. The next request has it from the start.
type expectation struct {
	login   bool // the client's login instead of a token
	key     tokenKey
	ownKind addressKinds // of the registry's address
	// adopted replaces the fields above if a client has fetched the token (Client.AdoptToken).
	adopted *cachedToken
}

// fetchTokenFunc fetches a token, and returns it and for how long it is valid. Client.fetchToken
// is one.
type fetchTokenFunc func(ctx context.Context, ep *endpoint, ownKind addressKinds, key tokenKey, cred credential) (string, time.Duration, error)

// tokenTimeout is how long it may take to fetch a token.
const tokenTimeout = 2 * headerTimeout

// tokens caches tokens. However many requests need the same token, it is fetched once.
type tokens struct {
	fetch   fetchTokenFunc
	fetches *Calls[tokenKey, cachedToken]
	expects *lru.Cache[access, expectation]

	mu     sync.Mutex // held to change a token that is still the same
	cached *lru.Cache[tokenKey, cachedToken]
}

// cachedToken is a token. If err is set, it is the token server's refusal to issue one.
type cachedToken struct {
	header  string // the Authorization header
	err     error
	fetched time.Time
	expires time.Time
}

func newTokens(fetch fetchTokenFunc) *tokens {
	t := &tokens{
		fetch: fetch, fetches: NewCalls[tokenKey, cachedToken](),
		cached: lrucache.New[tokenKey, cachedToken](maxTokens), expects: lrucache.New[access, expectation](maxTokens),
	}
	t.fetches.slow = 0 // the next request needs the token too
	return t
}

// get returns the Authorization header for key, and fetches a token if there is none. When ctx
// ends, the fetch goes on, because the next request needs the token too.
func (t *tokens) get(ctx context.Context, ep *endpoint, ownKind addressKinds, key tokenKey, cred credential) (string, error) {
	known, _, err := t.fetches.Do(ctx, key, func(ctx context.Context) (cachedToken, error) {
		known, ok := t.cached.Get(key)
		if ok && time.Now().Before(known.expires) {
			return known, known.err
		}
		ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
		defer cancel()
		begun := time.Now()
		token, ttl, err := t.fetch(ctx, ep, ownKind, key, cred)
		switch {
		case err == nil:
			known = cachedToken{header: "Bearer " + token, fetched: begun, expires: begun.Add(ttl - ttl/10)}
		case isRefusal(err) && !errors.Is(err, ErrHeldBack):
			known = cachedToken{err: err, expires: begun.Add(refusalTTL)}
		default:
			return cachedToken{}, err
		}
		t.cached.Add(key, known)
		return known, err
	})
	return known.header, err
}

// expected returns the Authorization header that the registry accepted for a query like q last
// time, or "" if it has accepted none yet. If that was a token that has expired, expected fetches
// a new one.
func (t *tokens) expected(ctx context.Context, q *query, cred credential) string {
	a := accessOf(q, cred)
	e, ok := t.expects.Get(a)
	switch {
	case !ok:
		return ""
	case e.login:
		return cred.header
	case e.adopted != nil && time.Now().Before(e.adopted.expires):
		return e.adopted.header
	case e.adopted != nil:
		return ""
	}
	header, err := t.get(ctx, q.ep, e.ownKind, e.key, cred)
	if err != nil {
		t.expects.Remove(a)
		return "" // without a token, the registry answers with a new challenge
	}
	return header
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

// discard is called when the registry has challenged a request with header. It removes the token
// for key if that is the same token, or if an adopted one has replaced it.
func (t *tokens) discard(a access, key tokenKey, header string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e, _ := t.expects.Peek(a); e.adopted != nil {
		t.expects.Remove(a)
		t.cached.Remove(key) // it may have rights that the account has lost
	}
	if known, _ := t.cached.Get(key); header != "" && known.header == header { // a cached refusal has no header
		t.cached.Remove(key)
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

// drop removes the token for an access.
func (t *tokens) drop(a access) {
	e, _ := t.expects.Peek(a)
	known, _ := t.cached.Peek(e.key)
	t.discard(a, e.key, known.header)
}

// reject is called when the registry rejects a token that it has just asked for. If the registry
// has accepted a token for this access before, reject removes the new one, and the next request
// fetches another. Otherwise another token would hardly help. Then this one stays in the cache
// until rejectionTTL after its fetch, because the registry may accept it for another kind of
// request.
func (t *tokens) reject(q *query, cred credential, key tokenKey, header string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	known, _ := t.cached.Get(key)
	if known.header != header { // replaced meanwhile
		return
	}
	if t.expects.Contains(accessOf(q, cred)) {
		t.cached.Remove(key)
		return
	}
	known.expires = earlier(known.expires, known.fetched.Add(rejectionTTL))
	t.cached.Add(key, known)
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
