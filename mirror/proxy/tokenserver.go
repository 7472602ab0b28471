package proxy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
)

// A token server is probed again after probeTTL, or after probeRetry if it has not responded.
const (
	probeTTL   = time.Hour
	probeRetry = time.Minute
)

// tokenPlace is where clients of the proxy find a token server.
type tokenPlace struct{ registry, path string }

// serverKind is what a probe has found out about a token server.
type serverKind uint8

const (
	unreached     serverKind = iota // the node cannot relay requests to it
	passwordsOnly                   // it has no OAuth, and therefore no identity tokens
	anyLogin                        // it may take identity tokens
)

// tokenServer is a server that a registry has named in a challenge.
type tokenServer struct {
	realm     string // its URL without the query
	url       *url.URL
	elsewhere bool   // it is not on the registry's host and port
	path      string // of its tokenPlace

	named atomic.Pointer[time.Time] // when the registry last named it

	mu        sync.Mutex // guards the fields below, and is held during a probe
	kind      serverKind
	nextProbe time.Time
}

// tokenServerIn records and returns the token server in a challenge, nil if there is none.
func (x relay) tokenServerIn(h http.Header) *tokenServer {
	realm, _, _ := strings.Cut(origin.TokenRealm(h), "?")
	u, err := url.Parse(realm)
	if err != nil {
		return nil
	}
	at, err := parseTarget(u.Host, "")
	if err != nil {
		return nil
	}
	s := &tokenServer{realm: realm, url: u, path: cmp.Or(u.Path, "/"), elsewhere: at.registry() != x.target.registry()}
	if s.elsewhere {
		s.path = fmt.Sprintf("%s/%.8x", ownTokenPath, sha256.Sum256([]byte(realm)))
	}
	known, _, _ := x.tokenServers.PeekOrAdd(tokenPlace{x.registry, s.path}, s)
	s = cmp.Or(known, s)
	now := time.Now()
	s.named.Store(&now)
	return s
}

// isJustNamed reports whether the registry has just named this server in a challenge. The registry
// is up then, so a slow token is no sign of an outage.
func (s *tokenServer) isJustNamed() bool {
	at := s.named.Load()
	return at != nil && time.Since(*at) < shortTimeout
}

// watchTokenServer makes sure that the proxy sees the client's response to a challenge, and reports
// whether it will. Clients trust the node's CA only for the registry. So a token server elsewhere
// is replaced by a path at the registry, if the node can relay requests to it.
func (x relay) watchTokenServer(r *http.Request, h http.Header) bool {
	s := x.tokenServerIn(h)
	if s == nil || !s.elsewhere {
		return true
	}
	if !x.local || x.kindOf(r, s) == unreached {
		return false
	}
	for i, c := range h[challengeHeader] {
		h[challengeHeader][i] = strings.Replace(c, s.realm, x.client.String()+s.path, 1)
	}
	return true
}

// sender returns the function that sends requests to a token server.
func (x relay) sender(s *tokenServer) roundTrip {
	if !s.elsewhere || !x.local {
		return x.transport.RoundTrip
	}
	return func(r *http.Request) (*http.Response, error) {
		to := *s.url
		to.RawQuery = r.URL.RawQuery
		r = r.Clone(r.Context())
		r.URL, r.Host = &to, to.Host
		return x.origin.RelayToTokenServer(x.registry, r)
	}
}

// kindOf returns the kind of a token server. An outage does not change it.
func (x relay) kindOf(r *http.Request, s *tokenServer) serverKind {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.nextProbe) {
		return s.kind
	}
	status, err := x.probe(r, s)
	ttl := probeTTL
	switch {
	case err != nil:
		log.Debugw("token server unavailable", "origin", x.registry, "addr", s.url.Host, "err", err)
		ttl = probeRetry
	case isOutage(status):
		s.kind = cmp.Or(s.kind, anyLogin)
		ttl = probeRetry
	case status == http.StatusNotFound, status == http.StatusMethodNotAllowed:
		s.kind = passwordsOnly
	case status/100 == 3: // the client would follow the redirect without its password
		s.kind = unreached
	default:
		s.kind = anyLogin
	}
	s.nextProbe = time.Now().Add(ttl)
	return s.kind
}

// probe returns the status of an OAuth request without credentials.
func (x relay) probe(cause *http.Request, s *tokenServer) (int, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(cause.Context()), shortTimeout)
	defer cancel()
	to := url.URL{Scheme: x.base.Scheme, Host: x.base.Host, Path: s.path}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), strings.NewReader("grant_type=refresh_token&client_id=meshd"))
	if err != nil {
		return 0, err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("User-Agent", cause.UserAgent())
	resp, err := x.sender(s)(r)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
