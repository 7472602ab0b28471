package origin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// Some registries lock an account after a few wrong passwords. A seed would send an expired one for
// every layer that any host wants.
const (
	maxRefusals  = 3           // in a row, after which the operator's credentials are held back
	firstLockout = time.Minute // for so long; it doubles with each further refusal
	maxLockout   = time.Hour
	// Unless the credentials have worked within provenFor, requests take turns. One that gets no
	// response holds up the next for maxTurn.
	provenFor = 10 * time.Second
	maxTurn   = 2 * time.Second
)

var (
	// ErrHeldBack comes with a 401 for a request that was not sent, and that the registry might allow.
	ErrHeldBack     = errors.New("not sent yet, because the registry keeps refusing this node's credentials")
	errJustRefused  = errors.New("not sent again yet, because the registry has refused this node's credentials")
	errLoginRefused = errors.New("the registry refuses a login with this node's credentials")
)

// lockout holds back the operator's credentials for one registry while it refuses them. Requests of
// clients are never held back, even if they have the same ones. It is safe for concurrent use.
type lockout struct {
	header string // the credentials

	mu       sync.Mutex // guards the fields below
	accepted time.Time
	refused  *lru.Cache[limitKey, time.Time] // the credentials may only lack the right to these
	refusals int                             // since they were last accepted
	until    time.Time                       // before that, nothing is sent
	only     string                          // unless all those refusals were for this repository: then others may be tried
	turn     context.Context                 // ends when the next request may be sent; may be nil
}

// guardCredentials notes the operator's credentials for a registry. New ones start afresh.
func (c *Client) guardCredentials(registry, header string) {
	if header != "" && c.lockoutOf(registry, header) == nil {
		c.lockouts.Store(registry, &lockout{header: header, refused: lrucache.New[limitKey, time.Time](maxLimits)})
	}
}

// lockoutOf returns nil unless header has the operator's credentials.
func (c *Client) lockoutOf(registry, header string) *lockout {
	stored, _ := c.lockouts.Load(registry)
	if l, ok := stored.(*lockout); ok && l.header == header {
		return l
	}
	return nil
}

// RetryCredentials lets the operator's credentials for a registry be sent once more. It is for
// commands of the operator, who may just have mended the account.
func (c *Client) RetryCredentials(registry string) {
	stored, _ := c.lockouts.Load(registry)
	if l, ok := stored.(*lockout); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.until = time.Time{}
		l.refused.Purge()
	}
}

// roundTrip sends one HTTP request, unless its credentials are held back.
func (c *Client) roundTrip(ctx context.Context, q *query, h hop, authorization string) (*answer, error) {
	l := c.lockoutOf(q.ep.name, authorization)
	if l == nil {
		return c.sendOnce(ctx, q, h, authorization)
	}
	if !isForClient(ctx) {
		end, err := l.await(ctx, limitKeyOf(q))
		if err != nil {
			return nil, &Error{Registry: q.ep.name, Op: q.op(), Status: http.StatusUnauthorized, Err: err}
		}
		defer end()
		// Some registries respond with 401 if an account only lacks the right to a repository. So the
		// last try is a login, which tells that from a wrong password.
		if l.isLastTry() && !q.tokenRequest {
			switch c.logIn(ctx, q.ep, authorization) {
			case http.StatusOK:
				l.note(limitKey{}, http.StatusOK)
			case http.StatusUnauthorized:
				l.note(limitKeyOf(q), http.StatusUnauthorized)
				return nil, &Error{Registry: q.ep.name, Op: q.op(), Status: http.StatusUnauthorized, Err: errLoginRefused}
			}
		}
	}
	a, err := c.sendOnce(ctx, q, h, authorization)
	if err == nil {
		l.note(limitKeyOf(q), a.StatusCode)
	}
	return a, err
}

// logIn sends credentials to /v2/, as "docker login" does, and returns the status. It returns 0 if the
// registry does not respond, or does not check passwords there.
func (c *Client) logIn(ctx context.Context, ep *endpoint, authorization string) int {
	u := &url.URL{Scheme: ep.base.Scheme, Host: ep.base.Host, Path: ep.realPath(apiRoot + "/")}
	q, h := &query{ep: ep, method: http.MethodGet, url: u}, hop{url: u, allowed: ep.ownKinds()}
	a, err := c.sendOnce(ctx, q, h, "")
	if err != nil {
		return 0
	}
	if a.drain(); a.StatusCode != http.StatusUnauthorized || tokenServerOf(a.Header) != "" {
		return 0
	}
	if a, err = c.sendOnce(ctx, q, h, authorization); err != nil {
		return 0
	}
	a.drain()
	return a.StatusCode
}

// isLastTry reports whether one more refusal begins the lockout.
func (l *lockout) isLastTry() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusals == maxRefusals-1
}

// await waits for a request's turn. An error says why it must not be sent.
func (l *lockout) await(ctx context.Context, key limitKey) (end func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch refused, _ := l.refused.Get(key); {
		case time.Since(refused) < firstLockout:
			return nil, errJustRefused
		case l.holds(key):
			return nil, ErrHeldBack
		case l.refusals == 0 && time.Since(l.accepted) < provenFor, ctx.Err() != nil:
			return func() {}, nil
		case l.turn == nil || l.turn.Err() != nil:
			turn, end := context.WithTimeout(ctx, maxTurn)
			l.turn = turn
			return end, nil
		}
		turn := l.turn
		l.mu.Unlock()
		<-turn.Done()
		l.mu.Lock()
	}
}

// holds reports whether a request has to wait for the end of the lockout. The caller holds l.mu.
func (l *lockout) holds(key limitKey) bool {
	return time.Now().Before(l.until) && (l.only == "" || l.only == key.repository)
}

// note takes the status of a response to the credentials.
func (l *lockout) note(key limitKey, status int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case status == http.StatusUnauthorized:
		last, _ := l.refused.Get(key)
		l.refused.Add(key, time.Now())
		if l.holds(key) || time.Since(last) < firstLockout {
			return // it was sent together with others
		}
		if !last.IsZero() && last.Before(l.accepted) {
			return // the credentials have worked elsewhere since, so they only lack the right to this
		}
		if l.refusals == 0 {
			l.only = key.repository
		} else if l.only != key.repository {
			l.only = ""
		}
		if l.refusals++; l.refusals >= maxRefusals {
			l.until = time.Now().Add(min(firstLockout<<min(l.refusals-maxRefusals, 10), maxLockout))
		}
	case status < http.StatusBadRequest:
		l.accepted, l.refusals, l.until = time.Now(), 0, time.Time{}
		for _, other := range l.refused.Keys() {
			if other.repository == key.repository {
				l.refused.Remove(other)
			}
		}
	}
}
