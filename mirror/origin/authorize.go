package origin

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// sendToHop sends q to one host. If a spare token does not work there, the token server has the
// last word.
func (c *Client) sendToHop(ctx context.Context, q *query, h hop) (*answer, error) {
	a, err := c.sendAuthorized(ctx, q, h)
	if errors.Is(err, errSpareRefused) {
		return c.sendAuthorized(ctx, q, h)
	}
	return a, err
}

// sendAuthorized sends q to one host. If the host asks for credentials, it repeats q with a token
// or with the client's login. The registry itself gets the login only if no token is available,
// because ghcr.io refuses requests that have a login.
//
// A 401 to a cached token invalidates only that token, whatever the challenge says. The registry
// may have a new signing key, or the account may have got new rights.
func (c *Client) sendAuthorized(ctx context.Context, q *query, h hop) (*answer, error) {
	if q.tokenRequest || !h.cred.exchangeable() {
		return c.sendToken(ctx, q, h, token{header: h.cred.header})
	}
	var first token
	if !h.redirected {
		first = c.tokens.expected(ctx, q, h.cred)
	}
	if first.header == "" && (h.redirected || !q.repeatable()) {
		first.header = h.cred.header
	}
	a, err := c.sendToken(ctx, q, h, first)
	if err == nil && a.isAboutCredentials() && first.isBearer() {
		again := !first.isNew || c.mayBeBadLuck(ctx, q, h, first, a)
		c.tokenRefused(q, h, first, !again, a)
		if again && TokenRealm(a.Header) == "" && q.rewind() { // only a request without a token gets the challenge
			a.drain()
			first = token{}
			a, err = c.sendToken(ctx, q, h, first)
		}
	}
	if err != nil || a.StatusCode < http.StatusBadRequest || !q.rewind() {
		return a, err
	}
	if ch, ok := bearerChallenge(a.Header.Values("WWW-Authenticate")); ok && a.StatusCode == http.StatusUnauthorized {
		return c.answerChallenge(ctx, q, h, a, ch)
	}
	if first.header == "" && h.cred.basic && refusesAnonymous(a.StatusCode) && a.verdict() != oci.Invalid {
		return c.sendLoginAfter(ctx, q, h, answerError(q, a))
	}
	return a, nil
}

// sendToken sends q once, and notes in the response how old the token is, and whether a 401 is only
// a sign of an outage.
func (c *Client) sendToken(ctx context.Context, q *query, h hop, t token) (*answer, error) {
	a, err := c.roundTrip(ctx, q, h, t.header)
	if err != nil {
		return a, err
	}
	if t.expired && a.mayBeAboutExpiry() {
		a.drain()
		c.tokens.reject(accessOf(q, h.cred), t, 0)
		return nil, q.fail(errSpareRefused)
	}
	a.hadToken = t.isBearer()
	if !t.isNew {
		a.tokenDate = t.requested
	}
	if h.cred.header != "" && !t.rejected && t.header != "" && a.mayHideOutage() {
		a.inOutage = c.lacksDatabase(ctx, q.ep)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return a, nil
}

// refusesAnonymous reports whether a registry may have sent this status only because the request
// was anonymous. Then the same request with a login may succeed.
func refusesAnonymous(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusTooManyRequests:
		return true
	}
	return false
}

// sendLoginAfter sends q with the client's login, after the registry has refused q without it. The
// caller never sees that refusal, so sendLoginAfter reports it to the watcher.
func (c *Client) sendLoginAfter(ctx context.Context, q *query, h hop, refusal *Error) (*answer, error) {
	a, err := c.sendLogin(ctx, q, h)
	plainGet := q.method == http.MethodGet && q.header.Get("Range") == ""
	loginHelps := err == nil && a.StatusCode != refusal.Status
	// Report only a refusal that is about access. In the other cases, the registry may just not
	// support this kind of request (plainget.go).
	if plainGet || loginHelps || refusal.Status == http.StatusUnauthorized {
		c.reportRefusal(ctx, q, credential{}, refusal)
	}
	return a, err
}

// sendLogin sends q with the client's login.
func (c *Client) sendLogin(ctx context.Context, q *query, h hop) (*answer, error) {
	a, err := c.sendToken(ctx, q, h, token{header: h.cred.header})
	if err == nil && a.StatusCode < http.StatusBadRequest {
		c.tokens.expectLogin(q, h.cred)
	}
	return a, err
}

// answerChallenge gets the token that a host asks for in its 401, and repeats the request with it.
// If there is no usable token and the host also accepts logins, it gets the client's login instead.
func (c *Client) answerChallenge(ctx context.Context, q *query, h hop, a *answer, ch map[string]string) (*answer, error) {
	ownKind := h.ownKind
	if ownKind == 0 {
		ownKind = a.kind
	}
	refusal := answerError(q, a)
	tokenCtx, mayLogIn := ctx, h.cred.basic && asksForLogin(refusal.Challenge)
	if mayLogIn { // leave time to send the login
		var cancel context.CancelFunc
		tokenCtx, cancel = context.WithTimeout(ctx, headerTimeout/failoverShare)
		defer cancel()
	}
	for mayRepeat := true; ; mayRepeat = false {
		t, err := c.tokenFor(tokenCtx, q, h, ch, ownKind)
		switch {
		case err != nil && mayLogIn && ctx.Err() == nil:
			log.Debugw("no token, sending the login to the registry itself", "origin", q.ep.name, "err", err)
			return c.sendLogin(ctx, q, h)
		case err != nil:
			return nil, tokenError(refusal, err)
		}
		a, err := c.sendToken(ctx, q, h, t)
		if err != nil {
			return nil, err
		}
		if !a.isAboutCredentials() {
			if !h.redirected {
				c.tokens.expect(q, h.cred, t.key, ownKind)
			}
			return a, nil
		}
		counts := t.isNew || time.Since(t.received) < rejectionTTL
		c.tokenRefused(q, h, t, counts, a)
		switch {
		case !counts && mayRepeat && q.rewind():
			a.drain()
		case mayLogIn && q.rewind():
			a.drain()
			return c.sendLogin(ctx, q, h)
		default:
			return a, nil
		}
	}
}

// mayBeBadLuck reports whether to try one more token after the registry has refused a renewed one.
// The token server may have lost its database for a moment, or may have locked the user. In the
// second case, mayBeBadLuck waits for the end of the lock. It returns false if the token came
// slowly, because that is how Harbor responds to a wrong password.
func (c *Client) mayBeBadLuck(ctx context.Context, q *query, h hop, renewed token, a *answer) bool {
	if a.verdict() != oci.Refused || renewed.received.Sub(renewed.requested) >= harborLock {
		return false
	}
	if h.cred.basic {
		c.awaitUnlock(ctx, q.ep.name, h.cred.header, renewed.requested)
	}
	return true
}

// tokenRefused handles a 401 to a token. If the 401 counts as a refusal, the token stays for a few
// seconds, because a new one would be refused too. Otherwise it is dropped: it is outdated, or it was
// issued without rights during an outage.
func (c *Client) tokenRefused(q *query, h hop, t token, counts bool, a *answer) {
	var keep time.Duration
	if counts && a.verdict() == oci.Refused {
		keep = rejectionTTL
	}
	c.tokens.reject(accessOf(q, h.cred), t, keep)
}

// tokenFor returns the token that a challenge asks for.
func (c *Client) tokenFor(ctx context.Context, q *query, h hop, ch map[string]string, ownKind addressKinds) (token, error) {
	key, err := newTokenKey(q, h, ch)
	if err != nil {
		return token{}, err
	}
	return c.tokens.get(ctx, q, ownKind, key, h.cred)
}
