package mirror

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/internal/salted"
)

const (
	maxLogins = 4096
	// suffixTimeout is how long a login waits to learn whether its suffix is a registry, and
	// suffixTTL is how long the result counts.
	suffixTimeout = 3 * time.Second
	suffixTTL     = time.Minute
)

// logins decides which registry gets a login that a client gave for the node's address. Without
// it, a pull of 127.0.0.1:65001/evil.example/x would send the password to that registry.
//
//   - A login of USER@REGISTRY goes only to that registry.
//   - Any other login belongs to the first registry that accepts it. It then goes to no other,
//     except those in the registry setting.
//
// Its methods take a login as the client has given it. It is safe for concurrent use.
type logins struct {
	cfg      Config
	origin   Registries
	hashes   *loginHashes
	owners   *loginOwners
	given    *lru.Cache[salted.Hash, struct{}] // fast hashes of the logins of `docker login`
	suffixes *lru.Cache[string, suffixCheck]
	seen     atomic.Bool // see Any
}

// suffixCheck is the result of respondsAsRegistry.
type suffixCheck struct {
	isRegistry bool
	at         time.Time
}

func newLogins(cfg Config, from Registries) *logins {
	return &logins{
		cfg: cfg, origin: from, hashes: newLoginHashes(cfg), owners: openLoginOwners(cfg.LoginsFile),
		given: lrucache.New[salted.Hash, struct{}](maxLogins), suffixes: lrucache.New[string, suffixCheck](maxLogins),
	}
}

// MaySendLogin reports whether a registry may get a login that a client has given for the node's
// address.
func (m *Mirror) MaySendLogin(ctx context.Context, login, registry string) bool {
	reason := m.logins.objection(ctx, login, canonicalHost(registry))
	if reason != "" {
		log.Infow("login not used (log in as USER@REGISTRY)", "origin", registry, "reason", reason)
	}
	return reason == ""
}

// objection returns why a registry must not get a login, or "" if it may.
func (l *logins) objection(ctx context.Context, login, registry string) string {
	_, suffix := clientsetup.SplitLogin(login)
	if suffix == registry {
		return ""
	}
	// Without its hash, the node can neither look up the login's owner nor record one.
	hash, ok := l.hashes.of(login)
	if !ok {
		return "too many new logins at once"
	}
	owner := l.owners.of(hash)
	switch {
	case owner == registry:
		return ""
	case suffix != "" && (owner == suffix || owner == "" && l.isRegistry(ctx, suffix)):
		return "it names another registry"
	case owner != "" && !l.origin.Listed(registry):
		return "another registry has accepted it"
	case !l.canOwn(registry):
		return "too many registries have accepted logins"
	}
	return ""
}

// isRegistry reports whether the suffix of a user name is a registry, and not the domain of an
// e-mail address. If the node does not know that host, it asks it.
func (l *logins) isRegistry(ctx context.Context, suffix string) bool {
	hasPort := strings.Contains(suffix, ":")
	if hasPort || l.isNamedByOperator(suffix) || l.owners.has(suffix) {
		return true
	}
	if !looksLikeHost(suffix) {
		return false
	}
	last, _ := l.suffixes.Get(suffix)
	if time.Since(last.at) >= suffixTTL {
		last = suffixCheck{isRegistry: l.respondsAsRegistry(ctx, suffix), at: time.Now()}
		l.suffixes.Add(suffix, last)
	}
	return last.isRegistry
}

// respondsAsRegistry requests /v2/ from a host, without credentials. A server that fails may be a
// registry, so it counts as one.
func (l *logins) respondsAsRegistry(ctx context.Context, host string) bool {
	base, transport, err := l.origin.Direct(host)
	if err != nil {
		return false
	}
	// The result is cached, so it must not depend on whether this client leaves.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), suffixTimeout)
	defer cancel()
	ping, err := http.NewRequestWithContext(ctx, http.MethodGet, base.String()+"/v2/", nil)
	if err != nil {
		return false
	}
	resp, err := transport.RoundTrip(ping)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return !oci.IsHTML(resp.Header)
	case http.StatusUnauthorized: // the login page of a mail domain has no challenge
		return resp.Header.Get("WWW-Authenticate") != ""
	}
	return oci.VerdictOf(resp.StatusCode).IsOutage()
}

// isNamedByOperator reports whether a registry is in the settings, or setup has allowed it. Docker
// Hub always counts.
func (l *logins) isNamedByOperator(registry string) bool {
	if registry == oci.DockerHub || registry == canonicalHost(l.cfg.DefaultRegistry) {
		return true
	}
	return l.origin.Listed(registry) || l.cfg.Allowed != nil && l.cfg.Allowed(registry)
}

// canOwn reports whether the node would remember that a registry has accepted a login.
func (l *logins) canOwn(registry string) bool {
	return l.owners.hasRoom(registry) || l.isNamedByOperator(registry)
}

// IsForDefault reports whether the login in a request that names no registry may be meant for the
// default registry. That is always so if the operator has chosen the default registry.
//
// Otherwise the default is Docker Hub. Lazy pullers send such requests with the login of another
// registry, and so does everybody who leaves the registry out of 127.0.0.1:65001/REGISTRY/IMAGE.
// So Docker Hub gets the login only if the login names it, if it has accepted that login before, or
// if the request comes from a dockerd, which uses this mirror for Docker Hub.
func (l *logins) IsForDefault(login, registry, userAgent string) bool {
	if _, suffix := clientsetup.SplitLogin(login); registry != oci.DockerHub || suffix == registry {
		return true
	}
	if isBasic(login) && !l.owners.isEmpty() { // only passwords have owners
		hash, ok := l.hashes.of(login)
		if !ok {
			return false
		}
		if owner := l.owners.of(hash); owner != "" {
			return owner == registry
		}
	}
	return strings.HasPrefix(userAgent, "docker/") && !l.given.Contains(l.hashes.fast.Sum(login))
}

// Given records that a user has logged in at the node's address.
func (l *logins) Given(login string) {
	l.seen.Store(true)
	l.given.Add(l.hashes.fast.Sum(login), struct{}{})
}

// Any reports whether some client has given a login for the node's address since the start, or has
// used one.
func (l *logins) Any() bool { return l.seen.Load() }

// Accepted records that a registry has accepted a login. Call it before the client gets the
// response, so that the record outlasts a crash.
func (l *logins) Accepted(login, registry string) {
	l.seen.Store(true)
	if !l.canOwn(registry) {
		return
	}
	if hash, ok := l.hashes.of(login); ok {
		l.owners.add(hash, registry)
	}
}

// noteAccepted is called when a pull is allowed. It records the pull's login, unless the pull may
// have been allowed without the registry's consent to that login.
func (m *Mirror) noteAccepted(rq request) {
	switch {
	case rq.Auth == "", rq.nodeLogin == "", m.names.Away(rq.Ref):
	case rq.tag == "" && m.names.IsPublic(rq.asked()): // the anonymous caller's record may have served
	case rq.source == forRegistry && !m.names.WantsLogin(rq.Ref): // the registry may ignore passwords here
	default:
		m.logins.Accepted(rq.nodeLogin, rq.Ref.Registry)
	}
}
