package origin

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// query is one request to a registry, before redirects and authentication.
type query struct {
	ep         *endpoint
	repository string
	method     string
	url        *url.URL
	header     http.Header      // without Authorization
	body       io.Reader        // nil if there is none; sent once
	newBody    func() io.Reader // returns body from its beginning; nil if that is impossible
	cred       credential
	tokenSince time.Time // see Decision

	blob             bool         // asks for a blob, whose digest is checked later
	push             bool         // part of a push, which needs other rights than a pull
	tokenRequest     bool         // goes to a token server: cred is sent as it is, and a 401 is final
	moreAddresses    bool         // another address can be tried: one attempt
	final404         bool         // no GET follows if the answer to a HEAD is 404
	final429         bool         // no other attempt follows a 429
	background       bool         // see Request.Background
	getFollows       bool         // a GET follows if this HEAD fails
	registryFirst    bool         // mirrors are asked after the registry
	replacesRegistry bool         // goes to a mirror whose response is final; see hostmirrors.Mirror.Server
	ownKind          addressKinds // kind of the registry's own address; 0 if not known yet

	runtime   hostmirrors.Runtime // the runtime whose mirrors may resolve a tag
	checkBlob func(*answer) error // refuses a mirror's response that does not fit; may be nil

	// patience is how long each attempt waits for the first byte; 0: as long as the registry answers at /v2/.
	patience time.Duration
	unread   bool // nobody wants the body, so a slow request ends with its caller
}

// query checks a reference and returns the query for a path at its registry.
func (c *Client) query(method string, ref oci.Ref, path, authorization string) (*query, error) {
	ep, err := c.endpoint(ref.Registry)
	if err != nil {
		return nil, badReference(method, ref, err)
	}
	if !oci.ValidRepository(ref.Repository) {
		return nil, badReference(method, ref, fmt.Errorf("%w: repository %.300q", ErrReference, ref.Repository))
	}
	if strings.ContainsFunc(authorization, unicode.IsControl) {
		return nil, badReference(method, ref, fmt.Errorf("%w: Authorization", ErrReference))
	}
	u := *ep.base
	u.Path = strings.Join([]string{ep.base.Path, ref.Repository, path}, "/")
	return &query{
		ep:         c.withHostAccess(ep),
		repository: ref.Repository,
		method:     method,
		url:        &u,
		header:     http.Header{"Accept": {"*/*"}},
		cred:       newCredential(authorization),
	}, nil
}

// op describes the query in errors and logs.
func (q *query) op() string { return q.method + " " + redact(q.url) }

// manifestReference returns the tag or digest that q asks for. ok is false unless q is about a manifest.
func (q *query) manifestReference() (reference string, ok bool) {
	return strings.CutPrefix(q.url.Path, q.ep.base.Path+"/"+q.repository+"/manifests/")
}

// hasDigest reports whether q asks for content by its digest, so that all sources send the same.
// They may differ about a tag or a list.
func (q *query) hasDigest() bool {
	if reference, manifest := q.manifestReference(); manifest {
		return strings.Contains(reference, ":")
	}
	return strings.HasPrefix(q.url.Path, q.ep.base.Path+"/"+q.repository+"/blobs/")
}

// asksForReferrers reports whether q goes to the referrers API.
func (q *query) asksForReferrers() bool {
	return strings.HasPrefix(q.url.Path, q.ep.base.Path+"/"+q.repository+"/referrers/")
}

// replayable reports whether the query may be repeated after any failure: only a GET or HEAD may.
func (q *query) replayable() bool {
	return q.body == nil && (q.method == http.MethodGet || q.method == http.MethodHead)
}

// repeatable reports whether the query can be sent again after a 401: it has no body, or one in
// memory.
func (q *query) repeatable() bool { return q.body == nil || q.newBody != nil }

// rewind prepares the query to be sent again after a 401. It returns false if the query is not
// repeatable. It makes a new body, because the transport may still be reading the old one.
func (q *query) rewind() bool {
	if q.newBody != nil {
		q.body = q.newBody()
	}
	return q.repeatable()
}

// fail returns an *Error that names the query as the request that failed because of err.
func (q *query) fail(err error) *Error {
	return &Error{Registry: q.ep.name, Op: q.op(), Err: err}
}

// badReference returns the error of a request with a malformed reference.
func badReference(method string, ref oci.Ref, err error) *Error {
	return &Error{Registry: clip(ref.Registry), Op: method + " " + clip(ref.Repository), Err: err}
}
