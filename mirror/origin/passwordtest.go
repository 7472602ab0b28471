package origin

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
)

// loginTimeout bounds TestLogin, for which a refused client waits.
const loginTimeout = 5 * time.Second

// AcceptsLogin reports whether a registry asks for a login and takes this one, as in "docker
// login". That tells a wrong password from a missing right. It uses no cached token.
func (c *Client) AcceptsLogin(ctx context.Context, registry, login string) bool {
	return c.logIn(ctx, registry, login) == LoginAccepted
}

// TestLogin does the same as AcceptsLogin, for a caller that has just been refused. The result is
// LoginAccepted, LoginWrong, or LoginUnknown if the registry is down or needs no login at /v2/.
//
// Failed logins with the operator's credentials are limited. So TestLogin sends those credentials
// only if a client has sent them. Otherwise it returns the result of the lockout's own test
// (ownlogin.go).
func (c *Client) TestLogin(ctx context.Context, registry, login string) LoginResult {
	l := c.lockoutOf(oci.Canonical(registry), login)
	switch {
	case l == nil:
	case l.current().wrong:
		return LoginWrong
	case isForClient(ctx):
	case l.current().refusals == 0 && l.acceptedWithin(provenFor):
		return LoginAccepted
	default:
		return LoginUnknown
	}
	begun := time.Now()
	switch result := c.logIn(ctx, registry, login); {
	case result != LoginWrong:
		return result
	case c.RefusesAllLogins(ctx, registry):
		return LoginUnknown
	case c.awaitUnlock(ctx, registry, login, begun):
		return c.logIn(ctx, registry, login)
	}
	return LoginWrong
}

// logIn tries a login. If it is wrong, its spare tokens end.
func (c *Client) logIn(ctx context.Context, registry, login string) LoginResult {
	result := c.tryLogin(ctx, registry, login)
	if result == LoginWrong {
		c.tokens.endSpares(oci.Canonical(registry), newCredential(login))
	}
	return result
}

// tryLogin takes the steps of "docker login".
func (c *Client) tryLogin(ctx context.Context, registry, login string) LoginResult {
	ep, err := c.endpoint(registry)
	if err != nil {
		return LoginUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	ep = c.withHostAccess(ep)
	ping := loginAt(&query{ep: ep}, hop{cred: newCredential(login), allowed: ep.ownKinds()})
	a, err := c.sendOnce(ctx, ping.q, ping.h, "")
	if err != nil {
		return LoginUnknown
	}
	a.drain()
	if a.StatusCode != http.StatusUnauthorized {
		return LoginUnknown
	}
	authorization := login
	if ch, ok := bearerChallenge(a.Header.Values("Www-Authenticate")); ok {
		key, err := newTokenKey(ping.q, ping.h, ch)
		if err != nil {
			return LoginUnknown
		}
		value, _, err := c.fetchToken(ctx, ep, a.kind, key, ping.h.cred)
		if err != nil {
			return loginResultOf(oci.Status(err))
		}
		authorization = "Bearer " + value
	}
	return loginResultOf(c.statusOf(ctx, ping, authorization))
}

func loginResultOf(status int) LoginResult {
	switch status {
	case http.StatusOK:
		return LoginAccepted
	case http.StatusUnauthorized:
		return LoginWrong
	}
	return LoginUnknown
}

// harborLock is how long Harbor locks a user after somebody has sent a wrong password. During the
// lock, Harbor refuses even the right password, and does so at once. The response to a wrong
// password comes only at the end of the lock that it has caused.
const harborLock = 1500 * time.Millisecond

// awaitUnlock reports whether a login may have failed only because its user was locked. Then it waits
// for the end of the lock. Harbor does not lock robots.
func (c *Client) awaitUnlock(ctx context.Context, registry, login string, begun time.Time) bool {
	if !c.pulls.isKnownHarbor(oci.Canonical(registry)) || strings.HasPrefix(userOf(login), "robot") {
		return false
	}
	left := harborLock - time.Since(begun)
	return left > 0 && sleep.For(ctx, left)
}

// RefusesAllLogins reports whether a registry is down in a way that makes each login fail with a
// 401. That happens when Harbor has lost its database.
func (c *Client) RefusesAllLogins(ctx context.Context, registry string) bool {
	ep, err := c.endpoint(registry)
	return err == nil && c.pulls.isKnownHarbor(ep.name) && c.lacksDatabase(ctx, c.withHostAccess(ep))
}

// passwordTest is a request that succeeds if the operator's password is valid. A 401 to another
// request does not prove a wrong password, because some registries also send it if the account
// only lacks the right to a repository.
type passwordTest struct {
	q *query
	h hop
	// checked means that the server is known to check the password for this request. Otherwise the
	// test counts only if the server refuses the request without credentials.
	checked bool
}

// loginAt returns the request that "docker login" sends to the server that q goes to.
func loginAt(q *query, h hop) *passwordTest {
	u := url.URL{Scheme: q.ep.base.Scheme, Host: q.ep.base.Host, Path: q.ep.realPath(apiRoot + "/")}
	if q.tokenRequest {
		u = *h.url
		values := u.Query()
		values.Del("scope")
		u.RawQuery = values.Encode()
	}
	h.url = &u
	return &passwordTest{q: &query{ep: q.ep, method: http.MethodGet, url: &u, tokenRequest: q.tokenRequest}, h: h}
}

// repetitionOf returns a test that repeats q, which has succeeded. It returns nil unless q only reads.
func repetitionOf(q *query, h hop) *passwordTest {
	if !q.replayable() || q.push {
		return nil
	}
	again := *q
	again.header = http.Header{"Accept": q.header.Values("Accept")}
	if !q.tokenRequest {
		again.method = http.MethodHead // it does not count as a pull
	}
	return &passwordTest{q: &again, h: h, checked: q.tokenRequest}
}

// testPassword sends the credentials with login, the request of "docker login". If the server may
// not have checked them there, testPassword also sends worked, a request that has succeeded
// before. worked may be nil. The result is the status, or 0 if the test shows nothing.
func (c *Client) testPassword(ctx context.Context, login, worked *passwordTest, authorization string) int {
	for _, test := range []*passwordTest{login, worked} {
		if test == nil {
			continue
		}
		checks := test.checked || c.needsPassword(ctx, test)
		// Token servers and many registries refuse a wrong password even if they need none.
		if !checks && !test.q.tokenRequest && worked != nil {
			continue
		}
		status := c.statusOf(ctx, test, authorization)
		if status == http.StatusUnauthorized && c.RefusesAllLogins(ctx, test.q.ep.name) {
			return 0
		}
		if checks || status == http.StatusUnauthorized {
			return status
		}
	}
	return 0
}

// statusOf sends a test, and returns the status of the response, or 0 if there is none or the
// status hides an outage.
func (c *Client) statusOf(ctx context.Context, test *passwordTest, authorization string) int {
	a, err := c.sendOnce(ctx, test.q, test.h, authorization)
	if err != nil {
		return 0
	}
	defer a.drain()
	if a.hidesOutage() {
		return 0
	}
	return a.StatusCode
}

// needsPassword reports whether the server asks for a password if it gets the test without one.
func (c *Client) needsPassword(ctx context.Context, test *passwordTest) bool {
	a, err := c.sendOnce(ctx, test.q, test.h, "")
	if err != nil {
		return false
	}
	a.drain()
	return a.StatusCode == http.StatusUnauthorized && tokenServerOf(a.Header) == ""
}
