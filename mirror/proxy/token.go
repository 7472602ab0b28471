package proxy

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	maxTokenBody = 256 << 10 // bytes of a request for a token, or of the response
	maxLogin     = 12 << 10  // bytes
	maxScopes    = 8
	minTokenLife = time.Minute // the protocol's default
	// maxTokenLife is also how long the proxy's own tokens are valid. containerd 1.6 keeps its
	// first token for the whole pull.
	maxTokenLife = 24 * time.Hour
)

// tokenRequest is a client's request for a token.
type tokenRequest struct {
	login string // user and password as an Authorization header; "" if there are none
	// opaque means that the client has credentials that the mirror cannot use: an identity token.
	opaque bool
	// pulls are the repositories to pull from. It is empty if the client wants anything else too.
	pulls []string
	push  bool // a scope allows pushes
}

// parseTokenRequest reads a GET of the token protocol or a POST of OAuth. r keeps its body.
func parseTokenRequest(r *http.Request) tokenRequest {
	var q tokenRequest
	values := r.URL.Query()
	user, password, basic := r.BasicAuth()
	q.opaque = !basic && r.Header.Get("Authorization") != ""
	if r.Method == http.MethodPost && r.Body != nil {
		values, _ = url.ParseQuery(string(peek(&r.Body)))
		user, password = values.Get("username"), values.Get("password")
		q.opaque = values.Get("grant_type") != "password"
	}
	q.opaque = q.opaque || len(user)+len(password) > maxLogin
	if !q.opaque && user+password != "" {
		q.login = "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	scopes := strings.Fields(strings.Join(values["scope"], " "))
	q.pulls = pulledOnly(scopes)
	q.push = slices.ContainsFunc(scopes, allowsPush)
	return q
}

func allowsPush(scope string) bool {
	_, actions, _ := strings.CutLast(scope, ":")
	return slices.Contains(strings.Split(actions, ","), "push")
}

// pulledOnly returns the repositories in scopes, or nil unless all scopes are for pulls.
func pulledOnly(scopes []string) (repositories []string) {
	if len(scopes) > maxScopes {
		return nil
	}
	for _, scope := range scopes {
		name, isRepository := strings.CutPrefix(scope, "repository:")
		name, isPull := strings.CutSuffix(name, ":pull")
		if !isRepository || !isPull || !oci.ValidRepository(name) {
			return nil
		}
		repositories = append(repositories, name)
	}
	return repositories
}

// peek returns the first maxTokenBody bytes of a body, and leaves them to be read again.
func peek(body *io.ReadCloser) []byte {
	data, _ := io.ReadAll(io.LimitReader(*body, maxTokenBody))
	*body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(data), *body), *body}
	return data
}

// token returns the token server's response. In an outage, a pull gets a token of the proxy.
func (x relay) token(r *http.Request, s *tokenServer) (resp *http.Response, err error) {
	q, send := parseTokenRequest(r), x.sender(s)
	r.Header.Del("Accept-Encoding") // the proxy reads the response
	switch {
	case len(q.pulls) == 0:
		resp, err = send(r)
	case q.opaque, s.isJustNamed():
		resp, err = try(send, r, longTimeout)
	default:
		resp, err = try(send, r, shortTimeout)
	}
	switch {
	case err != nil:
		return nil, err
	case resp == nil:
		return x.ownToken(q), nil
	case resp.StatusCode == http.StatusOK:
		x.noteToken(q, peek(&resp.Body))
	case q.opaque, isBan(r, resp):
	case r.Method == http.MethodGet: // some servers refuse each POST, and clients then send a GET
		// noteNoToken may test the password. The context marks that test as the client's, so that it
		// is sent even while the node pauses the same password.
		x.noteNoToken(origin.WithUserAgent(r.Context(), r.UserAgent()), q, resp)
	}
	return resp, nil
}

// tokenWithoutServer responds at ownTokenPath. A pull gets a token of the proxy. For a login or a
// push, the proxy pings the registry again and returns that failure, or a 503 if the registry is
// back.
func (x relay) tokenWithoutServer(r *http.Request) (*http.Response, error) {
	if q := parseTokenRequest(r); len(q.pulls) > 0 {
		return x.ownToken(q), nil
	}
	ping, err := http.NewRequestWithContext(r.Context(), http.MethodGet, x.base.String()+pingPath, nil)
	if err != nil {
		return nil, err
	}
	resp, err := x.transport.RoundTrip(ping)
	if err != nil || isOutage(resp.StatusCode) {
		return resp, err
	}
	_ = resp.Body.Close()
	return nil, refusef(http.StatusServiceUnavailable, "%s was unavailable: try again", x.registry)
}

// ownToken issues a token without checking the login. The mirror does that with each request.
func (x relay) ownToken(q tokenRequest) *http.Response {
	token := mirror.NewProxyToken()
	for _, repository := range q.pulls {
		ref := x.ref(repository)
		x.tokens.add(x.tokens.key(ref, "Bearer "+token), q.login, maxTokenLife)
		x.origin.AdoptToken(ref, q.login, "", 0) // the token server may only be slow
	}
	return ownResponse(http.StatusOK, `{"token":"`+token+`","access_token":"`+token+`","expires_in":60}`)
}

// noteToken remembers the token in a token server's response.
func (x relay) noteToken(q tokenRequest, body []byte) {
	var issued struct {
		Token       string  `json:"token"`
		AccessToken string  `json:"access_token"`
		ExpiresIn   float64 `json:"expires_in"` // seconds
	}
	if json.Unmarshal(body, &issued) != nil {
		return
	}
	life := minTokenLife
	if issued.ExpiresIn > 0 {
		life = time.Duration(min(issued.ExpiresIn, maxTokenLife.Seconds())) * time.Second
	}
	for _, token := range []string{issued.Token, issued.AccessToken} {
		if token == "" {
			continue
		}
		if q.push {
			x.tokens.pushes.Add(x.tokens.key(x.ref(""), "Bearer "+token), struct{}{})
		}
		if !q.opaque {
			x.remember(q, token, life)
		}
	}
}

// remember records a token in both directions: at the mirror the token stands for its login, and
// at the registry the node uses the token for that login.
func (x relay) remember(q tokenRequest, token string, life time.Duration) {
	x.tokens.accepted.Add(x.tokens.key(x.ref(""), q.login), struct{}{})
	for _, repository := range q.pulls {
		ref := x.ref(repository)
		x.tokens.add(x.tokens.key(ref, "Bearer "+token), q.login, life)
		x.origin.AdoptToken(ref, q.login, token, life)
		x.cfg.Access.NoteToken(names.Caller{Ref: ref, Auth: q.login})
	}
}

// isBan reports whether a token server's 403 is about this host's address, and not about any rights.
func isBan(r *http.Request, resp *http.Response) bool {
	if resp.StatusCode != http.StatusForbidden {
		return false
	}
	return oci.Response{Status: resp.StatusCode, GitLab: oci.IsGitLabTokenServer(r.URL), Body: peek(&resp.Body)}.Verdict().IsOutage()
}

// noteNoToken tells the mirror of a token server's refusal. The client gives up after that
// refusal, so the mirror would never see it.
func (x relay) noteNoToken(ctx context.Context, q tokenRequest, resp *http.Response) {
	switch {
	case isChallenge(resp.StatusCode) && x.refusesAllLogins(ctx):
	case isChallenge(resp.StatusCode) && q.login != "" && !x.isStillValid(ctx, q.login):
		x.noteRefusal("", q.login)
	case q.login == "" && oci.IsHTML(resp.Header): // it may come from a firewall
	case q.login == "" && len(q.pulls) > 1: // the other repositories may still be public
	case isChallenge(resp.StatusCode), resp.StatusCode == http.StatusForbidden:
		for _, repository := range q.pulls {
			x.noteRefusal(repository, q.login)
		}
	}
}

// refusesAllLogins reports whether a 401 is only a sign of an outage. It does not end with the
// client's request.
func (x relay) refusesAllLogins(ctx context.Context) bool {
	return x.origin.RefusesAllLogins(context.WithoutCancel(ctx), x.registry)
}

// isStillValid reports whether a refused login only lacks a right. It tests only a password that
// has worked, because some registries lock an account after a few wrong ones.
func (x relay) isStillValid(ctx context.Context, login string) bool {
	key := x.tokens.key(x.ref(""), login)
	valid := x.tokens.accepted.Contains(key) && x.origin.AcceptsLogin(context.WithoutCancel(ctx), x.registry, login)
	if !valid {
		x.tokens.accepted.Remove(key)
	}
	return valid
}
