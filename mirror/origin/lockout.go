package origin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/lrucache"
)

// Some registries lock an account after a few wrong passwords. A seed would send an expired one for
// every layer that any host wants.
const (
	// The operator's credentials are paused if a test shows that they are wrong, or else after
	// maxRefusals in a row.
	maxRefusals  = 3
	firstLockout = time.Minute // the length of the first pause; it doubles with each further refusal
	maxLockout   = time.Hour
	// Unless the credentials have worked within provenFor, requests are sent one at a time. A
	// request without a response delays the next one for at most maxTurn.
	provenFor = 10 * time.Second
	maxTurn   = 2 * time.Second
	// provenForNames replaces provenFor for manifests and lists, which all nodes request together.
	provenForNames = time.Second

	commandTime = 10 * time.Second // how long requests count as part of the operator's command
	pullTime    = 10 * time.Minute // how long after a client's request blobs may be read for it
)

var (
	// ErrLoginPaused means that a request was not sent because its credentials are paused. It comes
	// with a 401, although the registry might have allowed the request.
	ErrLoginPaused = errors.New("login paused")
	errPaused      = fmt.Errorf("%w: the registry keeps refusing this node's credentials (expired password?)", ErrLoginPaused)
	errJustRefused = errors.New("not sent again yet, because the registry has refused this node's credentials")
)

// lockout pauses the operator's credentials for one registry while the registry refuses them.
// Requests of clients are never paused, even if they have the same credentials. It is safe for
// concurrent use.
type lockout struct {
	header   string    // the credentials
	account  string    // see Login
	written  time.Time // see Login
	modified time.Time // the modification time of their file when they were first read

	peerRetries rate.Sometimes

	mu        sync.Mutex // guards the fields below
	accepted  time.Time
	commanded time.Time                       // the last call of Client.RetryCredentials, unless a test has failed since
	pulled    time.Time                       // the last request of a client with the same credentials
	refused   *lru.Cache[limitKey, time.Time] // when each kind of request was refused; the account may only lack a right
	streak    streak
	worked    *passwordTest   // the request for which they were last accepted; may be nil
	turn      context.Context // ends when the next request may be sent; may be nil
}

// streak is the state of the refusals since the credentials were last accepted.
type streak struct {
	refusals int
	tested   bool      // the password has been tested (Client.testPassword)
	wrong    bool      // the password has failed that test
	until    time.Time // the end of the pause
	only     string    // if all refusals were for one repository, its name; only it is paused
}

func newLockout(registry, header string) *lockout {
	return &lockout{
		header: header, account: accountOf(registry, header), refused: lrucache.New[limitKey, time.Time](maxLimits),
		peerRetries: rate.Sometimes{Interval: firstLockout},
	}
}

// guardCredentials sets up the lockout for the operator's credentials for a registry. Changed
// credentials get a new lockout, without the refusals of the old ones.
func (c *Client) guardCredentials(ep *endpoint, header string) {
	if header == "" || c.lockoutOf(ep.name, header) != nil {
		return
	}
	l := newLockout(ep.name, header)
	l.modified = modifiedAt(ep.settings.Credentials)
	l.written = l.modified
	stored, _ := c.lockouts.LoadOrStore(ep.name, l)
	if old, ok := stored.(*lockout); ok && old.header != header {
		if !l.modified.After(old.modified) { // the password changed but its file did not, as with a credential helper
			l.written = time.Now()
		}
		c.lockouts.CompareAndSwap(ep.name, old, l)
	}
}

// lockoutOf returns the lockout of a registry if header has the operator's credentials, and nil
// otherwise.
func (c *Client) lockoutOf(registry, header string) *lockout {
	stored, _ := c.lockouts.Load(registry)
	if l, ok := stored.(*lockout); ok && l.header == header {
		return l
	}
	return nil
}

// RetryCredentials ends the pause of the operator's credentials for a registry, so that they are
// sent once more. It is for commands of the operator, who may just have repaired the account.
func (c *Client) RetryCredentials(registry string) {
	stored, _ := c.lockouts.Load(registry)
	if l, ok := stored.(*lockout); ok {
		c.tokens.forgetRefusals(registry, newCredential(l.header))
		l.mu.Lock()
		defer l.mu.Unlock()
		l.streak.until = time.Time{}
		l.commanded = time.Now()
		l.refused.Purge()
	}
}

// RetryForPeer is RetryCredentials for a command on another node. It works once a minute,
// which limits the failed logins that peers can cause.
func (c *Client) RetryForPeer(registry string) {
	stored, _ := c.lockouts.Load(registry)
	if l, ok := stored.(*lockout); ok {
		l.peerRetries.Do(func() { c.RetryCredentials(registry) })
	}
}

// await waits until it is the request's turn on this node. The caller calls end after the request.
// An error says why the request must not be sent.
func (l *lockout) await(ctx context.Context, u use) (end func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch refused, _ := l.refused.Get(u.key); {
		case time.Since(refused) < firstLockout:
			return nil, errJustRefused
		case l.isProven(u), ctx.Err() != nil:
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

// isProven reports whether the credentials have just worked. l.mu is held.
func (l *lockout) isProven(u use) bool {
	limit := provenFor
	if u.forName {
		limit = provenForNames
	}
	return l.streak.refusals == 0 && time.Since(l.accepted) < limit
}

// describe returns the Login that other nodes see for a request, and whether the request needs a
// turn in the mesh. A request for a blob needs no turn if it may be for a client of this node.
func (l *lockout) describe(u use) (login Login, needsTurn bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	login = Login{
		Account: l.account, Scope: shortHash(u.key.repository), Accepted: l.accepted,
		Commanded: time.Since(l.commanded) < commandTime, ForBlob: !u.forName,
	}
	if !l.streak.wrong {
		login.Written = l.written
	}
	forClient := login.ForBlob && time.Since(l.pulled) < pullTime
	return login, !forClient && !l.isProven(u)
}

func (l *lockout) noteClient() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pulled = time.Now()
}

func (l *lockout) current() streak {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streak
}

func (l *lockout) lastWorked() *passwordTest {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.worked
}

func (l *lockout) acceptedWithin(d time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.accepted) < d
}

// beginTest is called after a refusal. It reports whether the caller should test the password,
// which only the first caller of a streak does.
func (l *lockout) beginTest() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := !l.streak.tested
	l.streak.tested = true
	return first
}

// noteTest records the result of a test of the password.
func (l *lockout) noteTest(result LoginResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streak.tested = true
	switch result {
	case LoginWrong:
		l.commanded = time.Time{}
		if !l.streak.wrong {
			l.streak.refusals = maxRefusals - 1 // the first pause begins now
		}
		l.streak.wrong = true
		l.streak.add("")
	case LoginAccepted:
		l.accepted = time.Now()
		l.streak = streak{}
	case LoginUnknown, LoginDenied:
	}
}

// admit reports whether a request may be sent. A pause that was caused by refusals of clients
// applies only once the password has been tested.
//
// Unless the password has failed that test, the account may only lack some rights. Then a request
// for a manifest or list is sent despite the pause, unless its repository has refused a request.
// Blobs stay paused: a seed requests blobs from any repository that hosts pull, but manifests and
// lists only from repositories that the operator has chosen.
func (l *lockout) admit(u use) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.streak.pauses(u.key.repository), !l.streak.tested:
		return true
	case l.streak.wrong, !u.forName, u.check:
		return false
	}
	sameRepository := func(other limitKey) bool { return other.repository == u.key.repository }
	return !slices.ContainsFunc(l.refused.Keys(), sameRepository)
}

// noteRefusal records a 401 to the credentials.
func (l *lockout) noteRefusal(u use) {
	key := u.key
	l.mu.Lock()
	defer l.mu.Unlock()
	last, _ := l.refused.Get(key)
	l.refused.Add(key, time.Now())
	if l.worked != nil && limitKeyOf(l.worked.q).repository == key.repository {
		l.worked = nil // the account may have lost only this right
	}
	if l.streak.wrong && !l.streak.pauses("") { // the request counts as a failed test
		l.commanded = time.Time{}
		l.streak.add("")
	}
	if l.streak.pauses(key.repository) || time.Since(last) < firstLockout {
		return // it was sent together with others, or despite the pause
	}
	if !last.IsZero() && last.Before(l.accepted) {
		return // the credentials have worked elsewhere since, so they only lack the right to this
	}
	l.streak.add(key.repository)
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
func (s *streak) add(repository string) {
	if s.refusals == 0 {
		s.only = repository
	} else if s.only != repository {
		s.only = ""
	}
	s.refusals++
	if s.refusals >= maxRefusals {
		s.until = time.Now().Add(min(firstLockout<<min(s.refusals-maxRefusals, 10), maxLockout))
	}
}
