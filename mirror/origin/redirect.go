package origin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// maxRedirects is how many redirects of one request are followed. Other clients have the same
// limit.
const maxRedirects = 10

// hop is one place that a query is sent to: the registry, or where it redirects to.
type hop struct {
	url        *url.URL
	cred       credential
	redirected bool         // not the host that the query was first sent to
	allowed    addressKinds // the kinds of addresses that the host may have
	ownKind    addressKinds // kind of the first hop's address; 0 on the first hop itself
}

// followRedirects sends q to its registry and from there to wherever it is redirected. The answer
// is 2xx or 304. A range goes straight to the target of an earlier redirect, as long as that works.
func (c *Client) followRedirects(ctx context.Context, q *query) (*answer, error) {
	if a := c.sendToLink(ctx, q); a != nil {
		return a, nil
	}
	h := hop{url: q.url, cred: q.cred, allowed: q.ep.ownKinds(), ownKind: q.ownKind}
	if !sameOrigin(q.url, q.ep.base) {
		h.allowed = q.ep.otherKinds(q.ownKind)
	}
	var tokenDate time.Time // the date of the first cached token that a hop has used
	for n := 0; ; n++ {
		a, err := c.sendToHop(ctx, q, h)
		if err != nil {
			return nil, err
		}
		tokenDate = cmp.Or(tokenDate, a.tokenDate)
		a.tokenDate = tokenDate
		switch {
		case a.StatusCode >= 200 && a.StatusCode < 300, a.StatusCode == http.StatusNotModified:
			if n > 0 && a.StatusCode == http.StatusPartialContent {
				c.links.add(q, h)
			}
			return a, nil
		case !isRedirect(a.StatusCode) || !q.replayable():
			return nil, answerError(q, a)
		}
		location := a.Header.Get("Location")
		kind := a.kind
		a.drain()
		if n == maxRedirects {
			return nil, fmt.Errorf("%w: more than %d redirects", ErrInvalid, maxRedirects)
		}
		if h, err = q.nextHop(h, kind, location); err != nil {
			log.Warnw("redirect refused", "origin", q.ep.name, "err", err)
			return nil, err
		}
	}
}

func isRedirect(status int) bool {
	switch status {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther,
		http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return true
	}
	return false
}

// nextHop returns the target of a redirect. h has sent the redirect, location is its Location
// header, and kind is the kind of h's IP address.
func (q *query) nextHop(h hop, kind addressKinds, location string) (hop, error) {
	ref, err := url.Parse(location)
	if err != nil || location == "" {
		return hop{}, fmt.Errorf("%w: redirect without a valid Location", ErrInvalid) // err would quote it
	}
	u := q.ep.withTLS(h.url.ResolveReference(ref))
	u.Fragment = ""
	if err := q.ep.checkURL(u, q.harmlessInClearText()); err != nil {
		return hop{}, fmt.Errorf("redirect: %w", err)
	}
	if h.ownKind == 0 {
		h.ownKind = kind
	}
	next := hop{url: u, ownKind: h.ownKind, redirected: !sameOrigin(u, q.url), allowed: q.ep.ownKinds()}
	if !sameOrigin(u, q.ep.base) {
		next.allowed = q.ep.otherKinds(h.ownKind)
	}
	if sameOrigin(u, h.url) {
		next.cred = h.cred // no credentials for another host, or for any host after it
	}
	return next, nil
}

// harmlessInClearText reports whether q may be sent to an http URL although the registry uses https:
// callers verify the digest of a blob, and an anonymous token is no secret.
func (q *query) harmlessInClearText() bool {
	return q.blob || q.tokenRequest && q.cred.header == ""
}

// withTLS returns u, or the same with https if a registry that uses https refers to its own host by
// http. Registries behind a proxy that ends TLS often do so by mistake.
func (ep *endpoint) withTLS(u *url.URL) *url.URL {
	if u.Scheme != "http" || ep.allowHTTP || !strings.EqualFold(u.Hostname(), ep.base.Hostname()) || u.Port() != "" && u.Port() != "80" {
		return u
	}
	secure := *u
	secure.Scheme, secure.Host = ep.base.Scheme, ep.base.Host
	return &secure
}

// checkURL checks a URL that the registry refers to, as a redirect or a token realm. allowHTTP
// allows http although the registry itself uses https.
func (ep *endpoint) checkURL(u *url.URL, allowHTTP bool) error {
	switch {
	case u.Scheme != "https" && u.Scheme != "http":
		return fmt.Errorf("%w: scheme %s", ErrRefused, clip(u.Scheme))
	case u.Scheme == "http" && !ep.allowHTTP && !allowHTTP:
		return fmt.Errorf("%w: http://%s, because the registry itself uses https (option insecure of the setting registry allows that)", ErrRefused, clip(u.Host))
	case u.User != nil:
		return fmt.Errorf("%w: URL of %s contains credentials", ErrRefused, clip(u.Host))
	}
	if err := CheckHost(u.Host); err != nil {
		return fmt.Errorf("%w: host %s", ErrRefused, clip(u.Host))
	}
	return nil
}

// sameOrigin reports whether scheme, host and port are equal.
func sameOrigin(a, b *url.URL) bool {
	return a.Scheme == b.Scheme && strings.EqualFold(a.Hostname(), b.Hostname()) && portOf(a) == portOf(b)
}

func portOf(u *url.URL) string {
	switch {
	case u.Port() != "":
		return u.Port()
	case u.Scheme == "http":
		return "80"
	}
	return "443"
}
