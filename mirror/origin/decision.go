package origin

import (
	"context"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// Decision is attached to a request by a caller that caches what the registry allows and refuses.
//
// Many registries decide about a client's rights when they issue a token, and accept that token for
// up to half an hour. So a permission is no newer than the token that got it.
type Decision struct {
	// TokenSince prevents the request from using a token that was requested before this time.
	// That also holds while the token server is down.
	TokenSince time.Time
	// TokenDate is set if the request succeeds with a cached token. It says when that token was
	// requested. Otherwise it is zero: the registry has decided just now.
	TokenDate time.Time
}

// applyTo makes q follow the decision, which may be nil.
func (d *Decision) applyTo(q *query) {
	if d != nil {
		q.tokenSince = d.TokenSince
	}
}

// Refusal is a 401, 403 or 412 for a manifest or blob, or a failed test of a password.
type Refusal struct {
	oci.Ref
	Subject       RefusalSubject
	Reference     string // a tag or a digest
	Authorization string // that was refused; empty is anonymous
	Err           error
}

// RefusalSubject says what a registry has refused.
type RefusalSubject uint8

// The subjects of refusals.
const (
	OfManifest RefusalSubject = iota
	OfBlob
	OfPassword // only the registry and the Authorization are set
)

// WatchRefusals registers watch, which is called for each refusal that no caller with a Decision
// sees. The refused request returns after watch does. A later call replaces the watcher.
func (c *Client) WatchRefusals(watch func(context.Context, Refusal)) { c.watcher.Store(&watch) }

// conclude reports the result of q to the caller's Decision, or to the watcher if d is nil.
func (c *Client) conclude(ctx context.Context, q *query, d *Decision, a *answer, err error) {
	switch {
	case d == nil:
		c.reportRefusal(ctx, q, q.cred, err)
	case err == nil:
		d.TokenDate = a.tokenDate
	}
}

// reportRefusal calls the watcher if err is the registry's refusal of a pull.
func (c *Client) reportRefusal(ctx context.Context, q *query, cred credential, err error) {
	watch := c.watcher.Load()
	if watch == nil || q.push || oci.VerdictOf(oci.Status(err)) != oci.Refused {
		return
	}
	subject := OfManifest
	reference, ok := q.manifestReference()
	if q.blob {
		subject = OfBlob
		_, reference, ok = strings.Cut(strings.TrimPrefix(q.url.Path, q.ep.base.Path+"/"+q.repository), "/blobs/")
	}
	if ok {
		(*watch)(ctx, Refusal{oci.Ref{Registry: q.ep.name, Repository: q.repository}, subject, reference, cred.header, err})
	}
}

// reportWrongPassword ends the spare tokens of credentials that have failed a test, and calls the
// watcher.
func (c *Client) reportWrongPassword(ctx context.Context, registry, authorization string) {
	c.tokens.endSpares(registry, newCredential(authorization))
	if watch := c.watcher.Load(); watch != nil {
		(*watch)(ctx, Refusal{Ref: oci.Ref{Registry: registry}, Subject: OfPassword, Authorization: authorization})
	}
}
