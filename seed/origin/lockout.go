package origin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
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
	ErrHeldBack    = errors.New("not sent yet, because the registry keeps refusing this node's credentials")
	errJustRefused = errors.New("not sent again yet, because the registry has refused this node's credentials")
)

// lockout holds back the operator's credentials for one registry while it refuses them. Requests of
// clients are never held back, even if they have the same ones. It is safe for concurrent use.
type lockout struct {
	header string // the credentials

	mu       sync.Mutex // guards the fields below
	accepted time.Time
	refused  *lru.Cache[limitKey, time.Time] // the credentials may only lack the right to these
	streak   streak
	worked   *passwordTest   // the request for which they were last accepted; may be nil
	turn     context.Context // ends when the next request may be sent; may be nil
}

// streak is what has happened since the credentials were last accepted.
type streak struct {
	refusals int
	tested   bool      // Client.testPassword has run
	until    time.Time // the end of the pause
	only     string    // the repository of all refusals, if they have one; others are not paused
	// spareTry lets one request for a name pass a pause that a blob has begun. A seed requests blobs
	// of any repository that hosts pull, but names only of those that the operator has chosen.
	spareTry bool
}

// forNameKey marks the context of a request for a manifest or a list, and of that for its token.
type forNameKey struct{}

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
		l.streak.until = time.Time{}
		l.refused.Purge()
	}
}

// roundTrip sends one HTTP request, unless its credentials are held back.
func (c *Client) roundTrip(ctx context.Context, q *query, h hop, authorization string) (*answer, error) {
	l := c.lockoutOf(q.ep.name, authorization)
	if l == nil {
		return c.sendOnce(ctx, q, h, authorization)
	}
	key, forName := limitKeyOf(q), ctx.Value(forNameKey{}) != nil
	if !isForClient(ctx) {
		end, err := l.await(ctx, key)
		if err != nil {
			return nil, notSent(q, err)
		}
		defer end()
		if worked, due := l.beginTest(); due {
			status := c.testPassword(ctx, loginAt(q, h), worked, authorization)
			l.noteTest(status)
		}
		if !l.admit(key, forName) {
			return nil, notSent(q, ErrHeldBack)
		}
	}
	a, err := c.sendOnce(ctx, q, h, authorization)
	switch {
	case err != nil:
	case a.StatusCode == http.StatusUnauthorized:
		l.noteRefusal(key, forName)
	case a.StatusCode < http.StatusBadRequest:
		l.noteSuccess(key, repetitionOf(q, h))
	}
	return a, err
}

func notSent(q *query, why error) error {
	return &Error{Registry: q.ep.name, Op: q.op(), Status: http.StatusUnauthorized, Err: why}
}

// await waits for a request's turn. An error says why it must not be sent.
func (l *lockout) await(ctx context.Context, key limitKey) (end func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch refused, _ := l.refused.Get(key); {
		case time.Since(refused) < firstLockout:
			return nil, errJustRefused
		case l.streak.refusals == 0 && time.Since(l.accepted) < provenFor, ctx.Err() != nil:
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

// beginTest reports whether the caller has to test the password. That happens once in a streak: as
// the last try, or afterwards if requests that were sent together have used up the tries.
func (l *lockout) beginTest() (worked *passwordTest, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streak.tested || l.streak.refusals < maxRefusals-1 {
		return nil, false
	}
	l.streak.tested = true
	return l.worked, true
}

// noteTest takes the result of Client.testPassword.
func (l *lockout) noteTest(status int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case status == http.StatusUnauthorized:
		l.streak.add("", false)
	case status != 0 && status < http.StatusBadRequest:
		l.accepted = time.Now()
		l.streak = streak{}
	}
}

// admit reports whether a request may be sent. That may use up the spare try.
func (l *lockout) admit(key limitKey, forName bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.streak.pauses(key.repository) {
		return true
	}
	sameRepository := func(other limitKey) bool { return other.repository == key.repository }
	if !forName || !l.streak.spareTry || slices.ContainsFunc(l.refused.Keys(), sameRepository) {
		return false
	}
	l.streak.spareTry = false
	return true
}

// noteRefusal takes a 401 to the credentials.
func (l *lockout) noteRefusal(key limitKey, forName bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, _ := l.refused.Get(key)
	l.refused.Add(key, time.Now())
	if l.worked != nil && limitKeyOf(l.worked.q).repository == key.repository {
		l.worked = nil // the account may have lost only this right
	}
	if l.streak.pauses(key.repository) || time.Since(last) < firstLockout {
		return // it was sent together with others, or was the spare try
	}
	if !last.IsZero() && last.Before(l.accepted) {
		return // the credentials have worked elsewhere since, so they only lack the right to this
	}
	l.streak.add(key.repository, !forName)
}

// noteSuccess ends the streak. again repeats the request, and is nil if that is not possible.
func (l *lockout) noteSuccess(key limitKey, again *passwordTest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepted = time.Now()
	l.streak = streak{}
	l.worked = cmp.Or(again, l.worked)
	for _, other := range l.refused.Keys() {
		if other.repository == key.repository {
			l.refused.Remove(other)
		}
	}
}

// pauses reports whether requests for a repository have to wait.
func (s *streak) pauses(repository string) bool {
	return time.Now().Before(s.until) && (s.only == "" || s.only == repository)
}

// add counts a refusal for a repository, or for the whole registry if repository is "".
func (s *streak) add(repository string, forBlob bool) {
	if s.refusals == 0 {
		s.only = repository
	} else if s.only != repository {
		s.only = ""
	}
	s.refusals++
	if s.refusals >= maxRefusals {
		s.until = time.Now().Add(min(firstLockout<<min(s.refusals-maxRefusals, 10), maxLockout))
		s.spareTry = forBlob
	}
}
