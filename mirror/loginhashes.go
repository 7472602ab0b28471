package mirror

import (
	"encoding/hex"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

const (
	// The budget for slow hashes. The burst is for the pull secrets of a host that starts all its pods.
	loginHashesPerSecond = 4
	loginHashBurst       = 256
	// loginHashTimeout is how long a login waits while others are hashed.
	loginHashTimeout = 10 * time.Second
)

// loginHashes computes the hashes by which the file of loginOwners knows logins. They are slow, so
// that a thief with the data directory cannot guess passwords fast. It is bounded and safe for
// concurrent use.
type loginHashes struct {
	slow   func(secret, salt []byte) grants.Hash
	salt   []byte // a secret of this node
	fast   salted.Hasher
	known  *lru.Cache[salted.Hash, string] // slow hashes, by the fast hash
	budget *rate.Limiter
	turn   chan struct{} // has a value while a hash is computed
}

func newLoginHashes(cfg Config) *loginHashes {
	return &loginHashes{
		slow:   cfg.Grants.HashSlowly,
		salt:   cfg.LoginsKey,
		fast:   salted.New(),
		known:  lrucache.New[salted.Hash, string](maxOwnedLogins),
		budget: rate.NewLimiter(loginHashesPerSecond, loginHashBurst),
		turn:   make(chan struct{}, 1),
	}
}

// of returns the slow hash of a login. ok is false if the login is new, and the budget is used up or
// the login's turn does not come in time.
func (h *loginHashes) of(login string) (hash string, ok bool) {
	key := h.fast.Sum(login)
	if hash, ok := h.known.Get(key); ok {
		return hash, true
	}
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-time.After(loginHashTimeout):
		return h.known.Get(key)
	}
	if hash, ok := h.known.Get(key); ok { // another request had the same login
		return hash, true
	}
	if !h.budget.Allow() {
		return "", false
	}
	sum := h.slow([]byte(login), h.salt)
	hash = hex.EncodeToString(sum[:16])
	h.known.Add(key, hash)
	return hash, true
}
