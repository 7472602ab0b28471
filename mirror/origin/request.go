package origin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// Request is a request about anything in a repository but the content of a blob: manifests, tags,
// referrers.
type Request struct {
	oci.Ref
	Method   string      // empty: GET
	Path     string      // after the repository: "manifests/latest", "tags/list", "referrers/sha256:…"
	RawQuery string      // sent as it is
	Header   http.Header // the client's; only forwardedHeaders are sent

	// Authorization is the client's own header; empty is anonymous.
	Authorization string
	// Final404 means that a 404 to a HEAD is final, as for a client that checks before a push.
	// Otherwise a GET follows, because some registries do not support HEAD. Even with Final404, a
	// GET follows if only the body can tell a deleted manifest from an outage
	// (oci.Response.NeedsBody).
	Final404 bool
	// Final429 means that the request is not retried after a 429, because the caller has an
	// alternative.
	Final429 bool
	// Background means that no client needs the response. No other request follows a 429, not even a
	// GET in place of a HEAD.
	Background bool
	// Runtime is the client, if it is a container runtime of this host. Tags and referrers are
	// looked up only at this runtime's mirrors and at those in Registry.Mirrors.
	Runtime hostmirrors.Runtime
	// Decision is set if the caller caches the response. Without it, a refusal goes to the watcher
	// (Client.WatchRefusals).
	Decision *Decision
	// Body is sent once: a request with a body is not repeated after a failure, a redirect or a
	// challenge.
	Body io.Reader
}

// forwardedHeaders are the headers of a client that are sent to the registry.
var forwardedHeaders = []string{"Accept", "If-Match", "If-None-Match", "If-Modified-Since", "If-Range", "Range", "Content-Type", "Content-Range"}

// Do sends a request. It returns answers of 2xx and 304 as they are, and all others as an *Error.
// If the registry does not support HEAD, the answer is that of a GET, with its body. The answer's
// Request has only the method that was answered.
//
// The caller closes the body, whose length is not limited; reading it times out after idleTimeout
// without a byte.
func (c *Client) Do(ctx context.Context, r Request) (*http.Response, error) {
	q, err := c.requestQuery(r)
	if err != nil {
		return nil, err
	}
	ctx = context.WithValue(ctx, forNameKey{}, true)
	var a *answer
	if q.method == http.MethodHead {
		a, err = c.headOrGet(ctx, q, func(*answer) error { return nil })
	} else {
		a, err = c.send(ctx, q)
	}
	c.conclude(ctx, q, r.Decision, a, err)
	if err != nil {
		return nil, err
	}
	resp := *a.Response
	resp.Body = c.newStream(ctx, q, a)
	// The original contains credentials, and signed URLs after a redirect.
	resp.Request = &http.Request{Method: q.method}
	return &resp, nil
}

// requestQuery returns the query for a request.
func (c *Client) requestQuery(r Request) (*query, error) {
	if r.Method == "" {
		r.Method = http.MethodGet
	}
	if err := checkPath(r.Path); err != nil {
		return nil, badReference(r.Method, r.Ref, err)
	}
	q, err := c.query(r.Method, r.Ref, r.Path, r.Authorization)
	if err != nil {
		return nil, err
	}
	if strings.ContainsFunc(r.RawQuery, func(c rune) bool { return c <= ' ' || c >= 0x7f || c == '#' }) {
		return nil, q.fail(fmt.Errorf("%w: query", ErrReference))
	}
	q.url.RawQuery = r.RawQuery
	for _, name := range forwardedHeaders {
		if v := r.Header.Values(name); len(v) > 0 {
			q.header[http.CanonicalHeaderKey(name)] = v
		}
	}
	q.body, q.final404, q.final429, q.runtime = r.Body, r.Final404, r.Final429 || r.Background, r.Runtime
	q.background = r.Background
	r.Decision.applyTo(q)
	return q, nil
}
