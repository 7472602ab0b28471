package mirror

import (
	"encoding/base64"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	tokenPath = "/v2/token"
	service   = "meshd" // names the mirror in challenges
	maxScopes = 8
)

// serveBase answers /v2/, which clients request before they pull. It asks for a token, because
// otherwise clients would not send their credentials with the pull. Clients without a password get
// a token too.
func (m *Mirror) serveBase(w http.ResponseWriter, r *http.Request, rq request) error {
	switch {
	case rq.source == forMirror, isBasic(rq.Auth):
		w.Header().Set("Content-Type", "application/json")
		return m.writeAll(w, r, 2, []byte("{}"))
	case rq.Auth == "":
		return errNoToken
	}
	return errToken
}

// serveToken gives a token to a client, without checking the password in it: only the registry
// can do that, and only a pull names the registry.
func (m *Mirror) serveToken(w http.ResponseWriter, r *http.Request, rq request) error {
	if rq.query.Has(needsProxy) {
		return errLeftToClient
	}
	registry, forPush, err := m.scopeRegistry(rq.query)
	if err != nil {
		return err
	}
	auth, err := basicLogin(rq.Auth)
	if err != nil {
		return err
	}
	if auth == "" && rq.query.Has(needsLogin) {
		return errNeedsLogin
	}
	if auth != "" && registry == "" { // `docker login`: pulls name a repository
		m.logins.Given(auth)
	}
	now := time.Now()
	token := loginFree
	switch {
	case auth != "" && rq.query.Has(clientsetup.SealParameter):
		token = m.sealer.sealLogin(tokenContent{auth: auth, registry: registry, expires: now.Add(sealedLoginLife)})
	case auth != "":
		token = m.sealer.seal(tokenContent{auth: auth, registry: registry, expires: now.Add(tokenLife)})
	}
	if forPush {
		token += pushMark
	}
	body, _ := json.Marshal(map[string]any{ // strings and a number always marshal
		"token":        token,
		"access_token": token,
		"expires_in":   int(tokenTTL.Seconds()),
		"issued_at":    now.UTC().Format(time.RFC3339),
	})
	m.stats.add(&m.stats.Tokens, 1)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	return m.writeAll(w, r, int64(len(body)), body)
}

// scopeRegistry returns the registry that the scopes of a token request name, or "" if there are
// none. If some scopes allow pushes, forPush is true and only those count. The others are
// repositories from which the client wants to mount layers, and mountQuery leaves out mounts from
// other registries. Names are resolved like those in paths, so that the token is for the registry
// that the client will ask.
func (m *Mirror) scopeRegistry(q url.Values) (registry string, forPush bool, err error) {
	scopes := strings.Fields(strings.Join(q["scope"], " "))
	if len(scopes) > maxScopes {
		return "", false, errScope
	}
	pulled, pushed := make(map[string]bool), make(map[string]bool) // registries
	for _, scope := range scopes {
		kind, rest, _ := strings.Cut(scope, ":")
		end := strings.LastIndexByte(rest, ':') // a name may have a port
		if kind != "repository" || end < 0 {
			continue
		}
		ref, err := resolve(rest[:end], q.Get("ns"), m.cfg.DefaultRegistry, m.origin.Listed)
		if err != nil {
			return "", false, err
		}
		pulled[ref.Registry] = true
		if slices.Contains(strings.Split(rest[end+1:], ","), "push") {
			pushed[ref.Registry] = true
		}
	}
	named := pulled
	if len(pushed) > 0 {
		named = pushed
	}
	if len(named) > 1 {
		return "", false, errScope
	}
	for registry := range named {
		return registry, len(pushed) > 0, nil
	}
	return "", false, nil
}

// Unseal returns the login in an Authorization header that may have a sealed one
// (clientsetup.SealedLogin). It returns "" if this node cannot open that.
func (m *Mirror) Unseal(authorization string) string {
	token, _ := ownToken(authorization)
	if !strings.HasPrefix(token, clientsetup.SealedLogin) {
		return authorization
	}
	content, _ := m.sealer.open(token, time.Now())
	return content.auth
}

// basicLogin checks that the Authorization of a token request is a user and password, or nothing,
// and normalizes it.
func basicLogin(auth string) (string, error) {
	if auth == "" {
		return "", nil
	}
	scheme, value, _ := strings.Cut(auth, " ")
	value = strings.TrimSpace(value)
	login, err := base64.StdEncoding.DecodeString(value)
	if !strings.EqualFold(scheme, "Basic") || err != nil || len(value) > maxLogin || !strings.Contains(string(login), ":") {
		return "", errLogin
	}
	return "Basic " + value, nil
}

// here returns the URL of a path at this mirror, as the client reaches it.
func here(r *http.Request, path string) url.URL {
	u := url.URL{Scheme: "http", Host: hostOf(r), Path: path}
	if r.TLS != nil {
		u.Scheme = "https"
	}
	return u
}

// hostOf returns the host:port at which the client reached the mirror.
func hostOf(r *http.Request) string {
	if origin.CheckHost(r.Host) == nil {
		return r.Host
	}
	if a, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		return a.String()
	}
	return "localhost"
}
