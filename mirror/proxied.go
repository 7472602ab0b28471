package mirror

import (
	"context"
	"crypto/rand"
	"net/http"
	"regexp"
)

// Pulled returns the repository in the path of a request for which [CanServe] is true, and whether
// the request is for a manifest.
func Pulled(r *http.Request) (repository string, manifest bool) {
	rt, _ := parsePath(r.URL.EscapedPath())
	return rt.name, rt.endpoint == endpointManifest
}

type proxyLoginKey struct{}

// WithProxyLogin returns r with the login that its client has given to the registry's token server,
// "" for none. Like the login in a token of the mirror, it is used only if anonymous access fails.
func WithProxyLogin(r *http.Request, login string) *http.Request {
	r = r.Clone(context.WithValue(r.Context(), proxyLoginKey{}, true))
	r.Header.Set("Authorization", login)
	Unchallenged(r.Header)
	return r
}

func hasProxyLogin(r *http.Request) bool { return r.Context().Value(proxyLoginKey{}) != nil }

// NewProxyToken returns a token that only the proxy can interpret. The mirror responds to it with
// a 401, and never sends it to a registry.
func NewProxyToken() string { return tokenMark + rand.Text() }

// HasOwnToken reports whether a request has a token that meshd has made.
func HasOwnToken(h http.Header) bool {
	_, own := ownToken(h.Get("Authorization"))
	return own
}

// builderAgent matches BuildKit's User-Agent. In Docker 20.10 it is that of containerd's library.
var builderAgent = regexp.MustCompile(`(?i)buildkit|^containerd/1\.[0-6]\..*\+unknown$`)

// IsBuilder reports whether a request may come from BuildKit, whose requests for tokens bypass the
// proxy.
func IsBuilder(r *http.Request) bool { return builderAgent.MatchString(r.UserAgent()) }
