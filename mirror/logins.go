package mirror

import (
	"strings"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
)

const maxLogins = 4096

// logins decides which registry gets a login that a client gave for the mirror's name. The rules:
//
//   - Such a login goes only to a registry that refuses anonymous access.
//   - A registry that the operator did not configure never gets a login that another registry has
//     accepted: otherwise a pull of 127.0.0.1:65001/evil.example/x would send it the password.
//   - A login in a request that names no registry is for the default registry, if the operator has
//     chosen that one. Docker Hub, the built-in default, gets it only if there is another sign that the
//     login is for Docker Hub (IsForDefault).
//
// Logins are in memory only, as salted hashes. It is safe for concurrent use.
type logins struct {
	hasher salted.Hasher
	// configured reports whether the operator's configuration names a registry.
	configured func(registry string) bool

	mu sync.Mutex // held to change an entry that depends on its old value
	// first has the registry that accepted a login first, "" if none has yet.
	first *lru.Cache[salted.Hash, string]
}

// newLogins returns logins that know no login yet.
func newLogins(configured func(registry string) bool) *logins {
	return &logins{hasher: salted.New(), first: lrucache.New[salted.Hash, string](maxLogins), configured: configured}
}

func (l *logins) key(auth string) salted.Hash { return l.hasher.Sum("login", auth) }

// MayUse reports whether the caller's login may be sent to the registry that it pulls from.
func (l *logins) MayUse(c caller) bool {
	first, _ := l.first.Get(l.key(c.Auth))
	if first == "" || first == c.Ref.Registry || l.configured(c.Ref.Registry) {
		return true
	}
	log.Infow("login not used: another registry has accepted it (name this one with --registry to allow both)",
		"ref", c.Ref.String(), "origin", c.Ref.Registry)
	return false
}

// IsForDefault reports whether the login in a request that names no registry is meant for the
// default registry. That is always so if the operator has chosen the default registry.
//
// Otherwise the default is Docker Hub. Lazy pullers send such requests with the login of another
// registry, and so does everybody who leaves the registry out of 127.0.0.1:65001/REGISTRY/IMAGE.
// So Docker Hub gets the login only if it has accepted that login before, or if the request comes
// from a dockerd, which uses this mirror for Docker Hub.
func (l *logins) IsForDefault(c caller, userAgent string) bool {
	if c.Ref.Registry != oci.DockerHub {
		return true
	}
	if first, known := l.first.Get(l.key(c.Auth)); known {
		return first == c.Ref.Registry
	}
	return strings.HasPrefix(userAgent, "docker/")
}

// Given records a login that a user gave for the mirror's name, which no registry has accepted yet.
func (l *logins) Given(auth string) { l.first.ContainsOrAdd(l.key(auth), "") }

// Any reports whether some client has given a login for the mirror's name, or has used one.
func (l *logins) Any() bool { return l.first.Len() > 0 }

// Accepted records that the caller's registry accepted its login.
func (l *logins) Accepted(c caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if first, _ := l.first.Peek(l.key(c.Auth)); first == "" {
		l.first.Add(l.key(c.Auth), c.Ref.Registry)
	}
}
