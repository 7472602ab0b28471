package grants

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"net/http"
	"time"

	"golang.org/x/crypto/argon2"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/mirror/internal/salted"
)

// The cost of Argon2id, one of those that OWASP recommends. Files and other nodes depend on it.
const (
	hashMemory = 12 << 10 // KiB
	hashPasses = 3
)

// The budget for logins that may be made up.
const (
	hashesPerSecond = 4
	hashBurst       = 16
)

// MaxHashDelay is how long a slow hash may queue for the budget.
const MaxHashDelay = 20 * time.Second

// lastHashesTime is how long a store that is closing still begins slow hashes. That saves the
// permissions of the last pulls, unless the host is overloaded.
const lastHashesTime = 500 * time.Millisecond

func argon2id(secret, salt []byte) Hash {
	return Hash(argon2.IDKey(secret, salt, hashPasses, hashMemory, 1, sha256.Size))
}

// budgets bound the work for slow hashes. Only one is computed at a time.
type budgets struct {
	unproven *rate.Limiter
	turn     chan struct{} // has a value while a hash is computed
	ended    chan struct{} // closed when no more turns are given
}

func newBudgets() budgets {
	return budgets{
		unproven: rate.NewLimiter(hashesPerSecond, hashBurst),
		turn:     make(chan struct{}, 1),
		ended:    make(chan struct{}),
	}
}

// takeTurn waits until no other hash is computed. It returns false if end is called first.
func (b budgets) takeTurn() bool {
	select {
	case b.turn <- struct{}{}:
		return true
	case <-b.ended:
		return false
	}
}

func (b budgets) releaseTurn() { <-b.turn }

// end drops the hashes that wait for their turn.
func (b budgets) end() { close(b.ended) }

// reserve returns how long an account has to wait for its hash. ok is false if that is too long.
// A proven login only waits for its turn, because nobody can make up more of them.
func (b budgets) reserve(a *account, mayQueue bool) (delay time.Duration, ok bool) {
	if a.proven {
		return 0, true
	}
	if !mayQueue {
		return 0, b.unproven.Allow()
	}
	reserved := b.unproven.Reserve()
	if reserved.Delay() > MaxHashDelay {
		reserved.Cancel()
		return 0, false
	}
	return reserved.Delay(), true
}

// salt is the same on all nodes, so that they can compare slow hashes.
func (l Login) salt() Hash {
	user, _, _ := (&http.Request{Header: http.Header{"Authorization": {l.Auth}}}).BasicAuth()
	return salted.Hasher{}.Sum("meshd grants", l.Registry, user)
}

func (s *Store) fastHash(l Login) Hash { return s.fastHasher.Sum(l.Registry, l.Auth) }
func (s *Store) idOf(slow Hash) Hash   { return s.keyed("login", slow) }

// userHash narrows down which unclaimed accounts may belong to a login. It keeps only two bytes of
// the hash, because at some registries the user's name is a secret token.
func (s *Store) userHash(l Login) Hash {
	sum := s.keyed("user", l.salt())
	return Hash{1, sum[0], sum[1]}
}

func (s *Store) keyed(purpose string, h Hash) Hash {
	mac := hmac.New(sha256.New, s.cfg.Key)
	mac.Write([]byte(purpose))
	mac.Write(h[:])
	return Hash(mac.Sum(nil))
}

// Claim waits until Get knows what is saved of a login, or until ctx is done. It costs nothing if
// no unclaimed account can be the login's.
func (s *Store) Claim(ctx context.Context, l Login) {
	if !s.IsClaimed(l) {
		s.SlowHash(ctx, l)
	}
}

// IsClaimed reports whether the results of Get include all saved entries of a login.
func (s *Store) IsClaimed(l Login) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.byLogin[s.fastHash(l)]
	hashed := a != nil && a.id != Hash{}
	return hashed || len(s.unclaimedOf(s.userHash(l))) == 0
}

// SlowHash returns the hash by which other nodes know a login, and claims the login's account. The
// result is zero if ctx ends or the store closes first, or if too many logins are waiting.
func (s *Store) SlowHash(ctx context.Context, l Login) Hash {
	s.mu.Lock()
	a := s.accountOf(l)
	s.startHash(a, l, true)
	s.trim()
	s.mu.Unlock()
	return s.awaitHash(ctx, a)
}

// awaitHash waits for the slow hash of an account, if that is begun.
func (s *Store) awaitHash(ctx context.Context, a *account) Hash {
	s.mu.Lock()
	hashed := a.hashed
	s.mu.Unlock()
	if hashed == nil {
		return Hash{}
	}
	select {
	case <-hashed:
		return a.slow
	case <-ctx.Done():
		return Hash{}
	}
}

// unclaimedOf returns the unclaimed accounts that may belong to a user. The caller holds s.mu.
func (s *Store) unclaimedOf(user Hash) (found []*account) {
	for a := range s.unclaimed {
		if a.user == user || a.user == (Hash{}) {
			found = append(found, a)
		}
	}
	return found
}

// startHash has the slow hash of an account computed, if the budget allows. The caller holds s.mu.
func (s *Store) startHash(a *account, l Login, mayQueue bool) {
	useless := s.journal == nil && !s.cfg.Share
	if useless || a.hashed != nil || s.isClosed() {
		return
	}
	delay, ok := s.budgets.reserve(a, mayQueue)
	if !ok {
		return
	}
	a.hashed = make(chan struct{})
	s.tasks.Go(func() {
		defer close(a.hashed)
		if delay > 0 && !s.sleep(delay) {
			return
		}
		if !s.budgets.takeTurn() {
			s.dropHash(a)
			return
		}
		defer s.budgets.releaseTurn()
		if s.has(a) { // so the size of the store bounds the queue
			salt := l.salt()
			s.setHash(a, s.cfg.SlowHash([]byte(l.Auth), salt[:]))
		}
	})
}

// has reports whether an account is still in the store.
func (s *Store) has(a *account) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !a.isRemoved()
}

// sleep returns false if the store is closed first.
func (s *Store) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.closed:
		return false
	}
}

func (s *Store) dropHash(a *account) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.hashDropped = true
}

// setHash gives an account its slow hash, and moves the unclaimed account with that hash into it.
func (s *Store) setHash(a *account, slow Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.isRemoved() {
		return
	}
	a.slow = slow
	id := s.idOf(slow)
	if saved := s.byID[id]; saved != nil {
		a.proven = a.proven || saved.proven
		for name, e := range saved.entries {
			if saved.user == (Hash{}) { // Adopt could not tell whose account this is
				e = s.withoutSuspectPermission(e, s.userLossKey(a.user))
			}
			s.merge(a, name, e)
		}
		s.remove(saved)
	}
	s.releaseSuspended(a)
	a.id = id
	s.byID[id] = a
	for name, e := range a.entries {
		s.noteChange(a, name, !e.LastRefusal().IsZero())
	}
}
