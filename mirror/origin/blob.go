package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
)

// BlobRequest names a blob, or a part of it.
type BlobRequest struct {
	oci.Ref
	Digest digest.Digest
	Offset int64 // first byte
	Length int64 // bytes; negative: to the end. 0 is not allowed

	// Authorization is the client's own header; empty is anonymous.
	Authorization string
	// Patience is how long to wait for the first byte while the registry responds at /v2/. 0 means
	// no limit. After this timeout the request goes on for a while, and the next equal request
	// gets its response.
	Patience time.Duration
	// Final404 and Final429 are as in Request.
	Final404, Final429 bool
	// RegistryFirst changes the order of the sources: mirrors are asked only if the registry cannot be
	// reached or does not send the blob, and then the last one first. It is for a blob that a mirror
	// may have sent damaged.
	RegistryFirst bool
	// OrWhole makes Blob return the whole blob, not ErrNoRange, if the registry ignores a range
	// that begins after byte 0.
	OrWhole bool
	// Sparse means that the caller has no use for the rest of the blob. If a mirror ignores the
	// range, the registry is asked for it. The mirror's response counts only if that fails.
	Sparse bool
	// Probe means that the caller only wants to know whether it may read the blob. No plain GET
	// follows if the registry refuses the range with an OCI error.
	Probe bool
	// Decision is as in Request. Only HeadBlob uses it.
	Decision *Decision
}

// Blob opens a blob or a part of it. A Length that reaches past the end is cut. If the origin
// ignores or refuses ranges and sends only the whole blob, Blob returns that for Offset 0 (see
// Body.Ranged), and ErrNoRange otherwise.
func (c *Client) Blob(ctx context.Context, r BlobRequest) (*Body, error) {
	q, err := c.blobQuery(http.MethodGet, r)
	if err != nil {
		return nil, err
	}
	b, err := c.openPart(ctx, q, r)
	c.reportRefusal(ctx, q, q.cred, err)
	return b, err
}

// openPart does the work of Blob.
func (c *Client) openPart(ctx context.Context, q *query, r BlobRequest) (*Body, error) {
	if r.Offset < 0 || r.Length == 0 {
		return nil, q.fail(fmt.Errorf("%w: %d bytes at offset %d of a blob", ErrReference, r.Length, r.Offset))
	}
	if r.Length > 0 && r.Offset+r.Length < r.Offset { // overflow
		r.Length = -1
	}
	switch {
	case r.Offset == 0 && r.Length < 0:
		return c.openBlob(ctx, q, r)
	case !c.unsupported.has(q, rangeRequest):
		return c.openRange(ctx, q, r)
	case r.Offset > 0:
		return nil, q.fail(ErrNoRange)
	}
	r.Length = -1
	return c.openBlob(ctx, q, r)
}

// openRange requests a part of a blob. If the registry refuses the range, it requests the whole
// blob.
func (c *Client) openRange(ctx context.Context, q *query, r BlobRequest) (*Body, error) {
	q.header.Set("Range", byterange.Request(r.Offset, r.Length))
	begun := time.Now()
	b, err := c.awaitRange(ctx, q, r)
	if q.isPatient() && isSilence(err) {
		return nil, err // a plain GET would wait too
	}
	if r.Probe && isRegistryRefusal(err) {
		return nil, err
	}
	// A 416 is correct for a range that begins after the end of the blob. Some registries also
	// send it for a range that only ends after the end, which they should cut instead (RFC 9110,
	// 14.1.2).
	pastEnd := unsatisfiable(err)
	if err == nil || errors.Is(err, ErrNoRange) || errors.Is(err, errNotTheBlob) || errors.Is(err, oci.ErrThrottled) || pastEnd && (r.Offset > 0 || r.Length == 1) || !plainGetMayHelp(ctx, err) {
		return b, err
	}
	q.header.Del("Range")
	whole := r
	whole.Offset, whole.Length = 0, -1
	b, plainErr := c.openBlob(ctx, q, whole)
	switch {
	case plainErr != nil:
		return nil, plainErr
	case b.Ranged: // the registry sends ranges, but wrong ones
		b.abandon()
		return nil, err
	case !pastEnd:
		c.unsupported.add(q, rangeRequest, begun, err)
	}
	if r.Offset > 0 {
		b.abandon()
		return nil, q.fail(ErrNoRange)
	}
	return b, nil
}

// openBlob sends q, the query for r, and returns the body of the answer.
func (c *Client) openBlob(ctx context.Context, q *query, r BlobRequest) (*Body, error) {
	q.checkBlob = r.checkMirrored
	a, err := c.sendForBlob(ctx, q, r)
	if err != nil {
		return nil, err
	}
	b, err := r.describe(a)
	if err != nil {
		a.abandon()
		return nil, q.fail(err)
	}
	b.stream = c.newStream(ctx, q, a)
	c.sent.note(q, r.Digest, a)
	return b, nil
}

// checkMirrored returns an error if a mirror's response does not fit the request. A
// mirror need not support ranges.
func (r BlobRequest) checkMirrored(a *answer) error {
	if r.isWebPage(a) {
		return errNotTheBlob
	}
	switch b, err := r.describe(a); {
	case errors.Is(err, ErrNoRange):
	case err != nil:
		return err
	case b.Size == 0 && !r.empty():
		return fmt.Errorf("%w: an empty blob", ErrInvalid)
	}
	return nil
}

// describe checks that the answer's header fits the request, and returns a Body without a stream.
func (r BlobRequest) describe(a *answer) (*Body, error) {
	b := &Body{Size: a.ContentLength, FromMirror: a.mirror != nil, left: a.ContentLength}
	switch a.StatusCode {
	case http.StatusOK:
		switch {
		case r.cannotBeWhole(a):
			return nil, errNotTheBlob
		case r.Offset > 0 && !r.OrWhole:
			return nil, ErrNoRange
		}
		if b.left < 0 {
			b.sum = r.Digest.Verifier()
		}
		return b, nil
	case http.StatusPartialContent:
	default:
		return nil, fmt.Errorf("%w: status %d for a blob", ErrInvalid, a.StatusCode)
	}
	got, err := byterange.ParseContent(a.Header)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if got.First != r.Offset || r.Length > 0 && got.Len() > r.Length {
		return nil, fmt.Errorf("%w: bytes %d-%d for a request of %d bytes at %d", ErrInvalid, got.First, got.Last, r.Length, r.Offset)
	}
	if a.ContentLength >= 0 && a.ContentLength != got.Len() {
		return nil, fmt.Errorf("%w: Content-Length %d for bytes %d-%d", ErrInvalid, a.ContentLength, got.First, got.Last)
	}
	b.Size, b.Offset, b.Ranged, b.left = got.Size, got.First, true, got.Len()
	// Expect all bytes of the requested range. If the server sends a shorter one, reading it ends
	// in an error.
	if want := r.expected(got.Size); want > got.Len() {
		b.left = want
	}
	return b, nil
}

// errNotTheBlob is a response with status 200 that cannot be the whole blob, such as an error page. It
// says nothing about ranges.
var errNotTheBlob = fmt.Errorf("%w: the response is not the blob", ErrInvalid)

// cannotBeWhole reports whether a response with status 200 to a request for a range is something else
// than the whole blob: it is too short for that, or a web page.
func (r BlobRequest) cannotBeWhole(a *answer) bool {
	tooShort := r.Offset > 0 && a.ContentLength >= 0 && a.ContentLength <= r.Offset
	return tooShort || (r.Offset > 0 || r.Length > 0) && r.isWebPage(a)
}

// maxWebPage is the size of the largest response that can be a page in place of a blob.
const maxWebPage = 1 << 20

// isWebPage reports whether the response to a GET is a web page in place of the blob. The type alone
// does not tell: some servers call all files HTML, and a blob may be a web page.
func (r BlobRequest) isWebPage(a *answer) bool {
	if !a.isHTML() || a.StatusCode != http.StatusOK || a.ContentLength > maxWebPage {
		return false
	}
	data, err := a.peek(maxWebPage + 1)
	return err != nil || len(data) <= maxWebPage && r.Digest.Algorithm().FromBytes(data) != r.Digest
}

func (a *answer) isHTML() bool {
	return strings.HasPrefix(a.Header.Get("Content-Type"), "text/html")
}

// expected returns how many bytes the range has in a blob of that size, 0 if the size is unknown.
func (r BlobRequest) expected(size int64) int64 {
	switch {
	case size < 0:
		return 0
	case r.Length < 0:
		return size - r.Offset
	}
	return min(r.Length, size-r.Offset)
}

// hasRange reports whether the server has sent a part of the blob, with a valid Content-Range.
func (a *answer) hasRange() bool {
	_, err := byterange.ParseContent(a.Header)
	return err == nil && a.StatusCode == http.StatusPartialContent
}

// HeadBlob reports whether a blob exists and its size, -1 if the origin does not tell. An origin
// that does not support HEAD gets a GET, whose body is not read.
func (c *Client) HeadBlob(ctx context.Context, r BlobRequest) (size int64, err error) {
	q, err := c.blobQuery(http.MethodHead, r)
	if err != nil {
		return 0, err
	}
	r.Decision.applyTo(q)
	a, err := c.headOrGet(ctx, q, func(a *answer) error {
		a.drain()
		// Proxies that do not understand HEAD answer it with a length of 0.
		if a.StatusCode != http.StatusOK || a.ContentLength < 0 || a.ContentLength == 0 && !r.empty() {
			return q.fail(fmt.Errorf("%w: status %d with Content-Length %d", ErrInvalid, a.StatusCode, a.ContentLength))
		}
		return nil
	})
	c.conclude(ctx, q, r.Decision, a, err)
	if err != nil {
		return 0, err
	}
	a.abandon()
	return a.ContentLength, nil
}

// isRegistryRefusal reports whether err is a refusal with an OCI error. A proxy or storage that
// refuses only ranges sends no such error.
func isRegistryRefusal(err error) bool {
	var e *Error
	return oci.IsRefusal(err) && errors.As(err, &e) && len(e.Codes) > 0
}

// unsatisfiable reports whether an origin answered 416.
func unsatisfiable(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusRequestedRangeNotSatisfiable
}

// empty reports whether the digest is that of an empty blob.
func (r BlobRequest) empty() bool { return r.Digest == r.Digest.Algorithm().FromString("") }

func (c *Client) blobQuery(method string, r BlobRequest) (*query, error) {
	if err := r.Digest.Validate(); err != nil {
		return nil, badReference(method, r.Ref, fmt.Errorf("%w: digest %s: %w", ErrReference, clip(string(r.Digest)), err))
	}
	q, err := c.query(method, r.Ref, "blobs/"+r.Digest.String(), r.Authorization)
	if err != nil {
		return nil, err
	}
	q.final429 = r.Final429
	q.blob, q.patience, q.final404, q.registryFirst = true, r.Patience, r.Final404, r.RegistryFirst
	return q, nil
}
