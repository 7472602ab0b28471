package origin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	maxTokenBody = 256 << 10
	minTokenTTL  = time.Minute // the protocol's default if the server names none
	maxTokenTTL  = 24 * time.Hour
)

// fetchToken gets a token from a token server by the Docker registry token protocol.
//
// A registry that uses https may name its token server by an http URL, mostly by mistake. Then
// fetchToken tries https first. If that fails, it sends an anonymous request as the registry wants,
// but never a login.
func (c *Client) fetchToken(ctx context.Context, ep *endpoint, ownKind addressKinds, key tokenKey, cred credential) (string, time.Duration, error) {
	u, err := tokenURL(key)
	if err != nil {
		return "", 0, err
	}
	q := &query{
		ep:           ep,
		method:       http.MethodGet,
		url:          u,
		header:       http.Header{"Accept": {"application/json"}},
		cred:         cred,
		tokenRequest: true,
		final429:     true, // the request that needs the token decides about another try
		patience:     tokenTimeout,
		ownKind:      ownKind,
	}
	if u.Scheme == "https" || ep.allowHTTP {
		return c.askTokenServer(ctx, q)
	}
	secure := *q
	secure.url, secure.moreAddresses, secure.patience = ep.withTLS(u), true, headerTimeout/failoverShare
	if secure.url == u {
		at := *u
		at.Scheme, at.Host = "https", strings.TrimSuffix(u.Host, ":80")
		secure.url = &at
	}
	token, ttl, err := c.askTokenServer(ctx, &secure)
	switch {
	case err == nil, ctx.Err() != nil:
		return token, ttl, err
	case cred.header == "":
		return c.askTokenServer(ctx, q)
	case errors.Is(err, oci.ErrUnauthorized), errors.Is(err, oci.ErrDenied):
		return "", 0, err
	}
	log.Warnw("token server does not support https, and a login is never sent in clear text", "origin", ep.name, "addr", u.Host, "err", err)
	return "", 0, fmt.Errorf("%w: the registry wants the login in clear text at http://%s (set its external URL to https, or option insecure of the setting registry)", ErrRefused, clip(u.Host))
}

// tokenURL returns the URL of a request for a token.
func tokenURL(key tokenKey) (*url.URL, error) {
	u, err := url.Parse(key.realm)
	if err != nil {
		return nil, fmt.Errorf("token realm: %w: not a URL", ErrRefused)
	}
	u.Fragment = ""
	v := u.Query()
	if key.service != "" {
		v.Set("service", key.service)
	}
	if key.scope != "" {
		v.Set("scope", key.scope)
	}
	u.RawQuery = v.Encode()
	return u, nil
}

// askTokenServer sends a request for a token and returns the token, and for how long it is valid.
func (c *Client) askTokenServer(ctx context.Context, q *query) (string, time.Duration, error) {
	a, err := c.sendWithRetries(ctx, q)
	if err != nil {
		return "", 0, err
	}
	body := c.newStream(ctx, q, a)
	defer body.Close()
	return readToken(body)
}

// readToken reads a token server's answer. Its error never quotes the answer, which may hold a
// token.
func readToken(r io.Reader) (string, time.Duration, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxTokenBody+1))
	if err != nil {
		return "", 0, err
	}
	var doc struct {
		Token       string  `json:"token"`
		AccessToken string  `json:"access_token"`
		ExpiresIn   float64 `json:"expires_in"` // seconds
	}
	if len(data) > maxTokenBody || json.Unmarshal(data, &doc) != nil {
		return "", 0, fmt.Errorf("%w: unreadable token", ErrInvalid)
	}
	token := doc.Token
	if token == "" {
		token = doc.AccessToken
	}
	if !isToken(token) {
		return "", 0, fmt.Errorf("%w: no usable token", ErrInvalid)
	}
	ttl := minTokenTTL
	if doc.ExpiresIn > minTokenTTL.Seconds() {
		ttl = time.Duration(min(doc.ExpiresIn, maxTokenTTL.Seconds()) * float64(time.Second))
	}
	return token, ttl, nil
}

// isToken reports whether s can be sent in a header: visible ASCII, and not empty.
func isToken(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] >= 0x7f {
			return false
		}
	}
	return s != ""
}

// tokenError returns the error of a request that could not get a token. If the token server
// refused to issue one, it returns refusal: the registry's 401 with its challenge. Otherwise it
// returns err, the failure of the token server.
func tokenError(refusal *Error, err error) error {
	var held *Error
	if errors.Is(err, ErrLoginPaused) && errors.As(err, &held) { // the token server was not asked
		refusal.Err = held.Err
		return refusal
	}
	if isRefusal(err) {
		refusal.badCredentials = errors.Is(err, oci.ErrUnauthorized)
		return refusal
	}
	if errors.Is(err, ErrRefused) {
		refusal.Err = err
		return refusal
	}
	return err
}

// isRefusal reports whether err means that a token server refused to issue a token.
func isRefusal(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status >= 400 && e.Status < 500 && e.Status != http.StatusTooManyRequests && e.Status != http.StatusRequestTimeout
}
