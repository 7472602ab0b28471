package proxy

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/salted"
)

// tokens remembers for which login each token was issued. A token stands for its login only in the
// repositories that it was requested for, and until it expires. It is safe for concurrent use.
type tokens struct {
	hasher   salted.Hasher
	issued   *lru.Cache[salted.Hash, issuedToken]
	accepted *lru.Cache[salted.Hash, struct{}] // the logins that have got a token, by registry
	pushes   *lru.Cache[salted.Hash, struct{}] // the tokens that allow pushes, by registry
}

type issuedToken struct {
	login   string // "" if anonymous
	expires time.Time
}

func newTokens() tokens {
	return tokens{
		hasher:   salted.New(),
		issued:   lrucache.New[salted.Hash, issuedToken](maxRemembered),
		accepted: lrucache.New[salted.Hash, struct{}](maxRemembered),
		pushes:   lrucache.New[salted.Hash, struct{}](maxRemembered),
	}
}

func (t tokens) key(ref oci.Ref, authorization string) salted.Hash {
	return t.hasher.Sum(ref.Registry, ref.Repository, authorization)
}

func (t tokens) add(key salted.Hash, login string, life time.Duration) {
	t.issued.Add(key, issuedToken{login, time.Now().Add(life)})
}

func (t tokens) forget(key salted.Hash) { t.issued.Remove(key) }

func (t tokens) login(key salted.Hash) (login string, ok bool) {
	token, _ := t.issued.Get(key)
	if !time.Now().Before(token.expires) {
		return "", false
	}
	return token.login, true
}
