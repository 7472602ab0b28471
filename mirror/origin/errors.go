package origin

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/retryafter"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// Kinds of failure, for errors.Is. An *Error matches those that apply to it, and those of package oci.
var (
	ErrRange       = errors.New("range not satisfiable") // 416
	ErrUnreachable = errors.New("origin unreachable")    // no connection, 5xx, cut off
	ErrNoRange     = errors.New("origin ignores ranges") // it sent the whole blob, which was not read
	ErrInvalid     = errors.New("invalid answer from the origin")
	ErrRefused     = errors.New("destination not allowed") // a redirect, token realm or address that meshd does not follow
	ErrReference   = errors.New("malformed reference")     // by the caller; nothing was sent
	ErrClosed      = errors.New("origin client closed")

	// ErrPasswordUnchecked is a 401 of a registry whose token server also issues tokens for wrong
	// passwords. Only Client.TestLogin tells a wrong password from a missing right there.
	ErrPasswordUnchecked = errors.New("the password may be wrong")
	// ErrLoopback means that the registry is on this host's loopback address, and not configured.
	// It wraps ErrRefused, and has the same text.
	ErrLoopback = fmt.Errorf("%w", ErrRefused)
	// ErrMayBeHidden is a 404 to a request with a token. The registry may send it for content that
	// only other credentials may read.
	ErrMayBeHidden = errors.New("not found with this token")
	// ErrTimeout means that the origin did not answer in time. It wraps ErrUnreachable.
	ErrTimeout = fmt.Errorf("%w: time-out", ErrUnreachable)
)

// Limits for the part of the answer that an Error keeps.
const (
	maxErrorBody    = 64 << 10
	maxErrorCodes   = 16
	maxErrorMessage = 200
	errorBodyWait   = 2 * time.Second // for the whole body
)

// Error is a failed request: what the registry answered, or why there is no answer.
type Error struct {
	Registry string // its name
	Op       string // method and path; never a query

	Status      int           // 0: no usable answer, see Err
	Codes       []Code        // from the answer's JSON, if it has any
	Body        []byte        // the answer's body, at most 64 KiB; nil if the registry redirected to another host
	ContentType string        // of Body
	Challenge   []string      // WWW-Authenticate as the registry sent it
	RetryAfter  time.Duration // 0: not given; at most an hour
	Temporary   bool          // a later try may work

	Err error // the cause; may be nil with a Status

	// redirected means that the answer came from another host, which the registry redirected to. A
	// 401 or 403 from there is about an expired signature in the URL, not about the client's
	// rights.
	redirected bool
	host       string // that sent the answer, if redirected
	// retry means that the request may succeed if it is repeated at once.
	retry bool
	// badCredentials means that the token server has responded with a 401.
	badCredentials bool
	fromHarbor     bool // see oci.Response
	hadToken       bool // the request had a token, so the registry challenges its clients
}

// Code is one error of an OCI error body.
type Code struct {
	Code    string          `json:"code"`
	Message string          `json:"message"`
	Detail  json.RawMessage `json:"detail,omitempty"`
}

// Error names the registry, the operation and what failed. It contains no secret.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "origin %s: %s", e.Registry, e.Op)
	if e.Status != 0 {
		fmt.Fprintf(&b, ": %d %s", e.Status, http.StatusText(e.Status))
	}
	if e.redirected {
		fmt.Fprintf(&b, " from %s, where the registry keeps its blobs", clip(e.host))
		if e.Status == http.StatusForbidden || e.Status == http.StatusUnauthorized {
			b.WriteString(" (option proxy of the setting registry helps if it admits only some addresses)")
		}
	}
	for i, c := range e.Codes {
		if i == 3 {
			break
		}
		fmt.Fprintf(&b, ": %s", clip(c.Code))
		if c.Message != "" {
			fmt.Fprintf(&b, " (%s)", clip(c.Message))
		}
	}
	if e.Err != nil {
		fmt.Fprintf(&b, ": %v", e.Err)
	}
	return b.String()
}

// clip makes a string that the origin sent safe for a log line: it escapes and shortens it.
func clip(s string) string {
	if len(s) > maxErrorMessage {
		s = s[:maxErrorMessage] + "…"
	}
	return strings.Trim(strconv.Quote(s), `"`)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is the error for e.Status, like oci.ErrNotFound for a 404. All other
// errors that e wraps are found by Unwrap.
func (e *Error) Is(target error) bool {
	switch target {
	case oci.ErrUnauthorized:
		return e.Status == http.StatusUnauthorized && !e.redirected
	case oci.ErrBadCredentials:
		return e.badCredentials
	case ErrPasswordUnchecked:
		return e.fromHarbor && e.Status == http.StatusUnauthorized
	case oci.ErrDenied:
		return e.Status == http.StatusForbidden && !e.redirected
	case oci.ErrNotFound:
		return e.Status == http.StatusNotFound
	case ErrMayBeHidden:
		return e.Status == http.StatusNotFound && e.hadToken
	case oci.ErrThrottled:
		return e.Status == http.StatusTooManyRequests
	case ErrRange:
		return e.Status == http.StatusRequestedRangeNotSatisfiable
	case ErrTimeout:
		return e.Status == http.StatusGatewayTimeout || e.Status == http.StatusRequestTimeout
	case ErrUnreachable:
		return e.Status >= 500 || e.Status == http.StatusRequestTimeout ||
			e.redirected && (e.Status == http.StatusUnauthorized || e.Status == http.StatusForbidden)
	}
	return false
}

// HTTP returns the error as an answer to a client. The registry's own refusals and its 503 stay
// as they were, with their challenge and Retry-After. Everything else is a 502 or 504 without a
// body, which the caller may fill. Only ErrRefused has a body: it says how to allow the destination.
func (e *Error) HTTP() (status int, header http.Header, body []byte) {
	header = make(http.Header)
	switch {
	case errors.Is(e, ErrReference):
		return http.StatusBadRequest, header, nil
	case errors.Is(e, ErrRefused):
		return http.StatusBadGateway, header, e.refusalBody()
	case errors.Is(e, ErrTimeout):
		return http.StatusGatewayTimeout, header, nil
	case e.Err == nil && e.Status == http.StatusNotImplemented:
		return e.Status, header, nil // the client may try another method
	case e.Err == nil && e.Status == http.StatusServiceUnavailable: // the client may try again later
	case e.Err != nil || e.Status < 400 || errors.Is(e, ErrUnreachable):
		return http.StatusBadGateway, header, nil
	}
	for _, c := range e.Challenge {
		header.Add("WWW-Authenticate", c)
	}
	if e.RetryAfter > 0 {
		header.Set("Retry-After", strconv.FormatInt(int64((e.RetryAfter+time.Second-1)/time.Second), 10))
	}
	if e.ContentType != "" {
		header.Set("Content-Type", e.ContentType)
	}
	return e.Status, header, e.Body
}

// refusalBody returns an OCI error body with the reason of an ErrRefused.
func (e *Error) refusalBody() []byte {
	body, _ := json.Marshal(map[string][]Code{"errors": {{Code: "UNAVAILABLE", Message: e.Registry + ": " + e.Err.Error()}}}) // strings always marshal
	return append(body, '\n')
}

// answerError returns the error of an answer that is neither 2xx nor 304. It drains and closes the
// body.
func answerError(q *query, a *answer) *Error {
	if a.hidesOutage() {
		return hiddenOutage(q, a)
	}
	e := &Error{
		Registry:   q.ep.name,
		Op:         q.op(),
		Status:     a.StatusCode,
		RetryAfter: retryafter.Of(a.Header),
		redirected: a.redirected,
		fromHarbor: a.fromHarbor && a.verdict() != oci.Invalid,
		hadToken:   a.hadToken,
	}
	body := a.drain()
	if a.redirected {
		e.host = a.Request.URL.Host
	} else {
		e.Challenge = a.Header.Values("WWW-Authenticate")
		e.Body, e.ContentType = body, a.Header.Get("Content-Type")
		e.Codes = parseCodes(body)
	}
	switch e.Status {
	case http.StatusTooManyRequests,
		http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		e.Temporary, e.retry = true, true
	case http.StatusRequestTimeout:
		e.Temporary = true
	case http.StatusUnauthorized, http.StatusForbidden:
		e.Temporary = a.redirected // a later try gets a new redirect, with a new signature
	}
	return e
}

// hiddenOutage returns the error for a response that means an outage, although its status is that of
// a refusal. The error has no status, so that no caller takes it for one. It drains the body.
func hiddenOutage(q *query, a *answer) *Error {
	cause := "its database or storage has failed"
	if a.fromGitLab {
		cause = "GitLab has banned this IP address, usually after too many failed logins"
	}
	response := strconv.Itoa(a.StatusCode)
	if codes := parseCodes(a.drain()); len(codes) > 0 && !a.inOutage { // that message blames the client
		response += ": " + clip(codes[0].Message)
	}
	e := q.fail(fmt.Errorf("%w: %s (%s)", ErrUnreachable, cause, response))
	e.Temporary = true
	return e
}

// parseCodes reads an OCI error body. It returns nil for anything else.
func parseCodes(body []byte) []Code {
	var doc struct {
		Errors []Code `json:"errors"`
	}
	if json.Unmarshal(body, &doc) != nil {
		return nil
	}
	if len(doc.Errors) > maxErrorCodes {
		doc.Errors = doc.Errors[:maxErrorCodes]
	}
	return doc.Errors
}

// clipped escapes and shortens the text of an error that may quote what a server sent.
type clipped struct{ error }

func (c clipped) Error() string { return clip(c.error.Error()) }
func (c clipped) Unwrap() error { return c.error }

// networkError returns the error for a query whose answer is missing or incomplete. ctxErr is the
// Err of the caller's context. cause says why the context of the request itself was cancelled.
// Both are nil if the contexts have not ended.
func networkError(ctxErr error, q *query, cause, err error) *Error {
	e := &Error{Registry: q.ep.name, Op: q.op()}
	var already *Error
	var timeout net.Error
	var dns *net.DNSError
	var verify *tls.CertificateVerificationError
	var proxy *route.RefusedError
	switch {
	case errors.Is(ctxErr, context.DeadlineExceeded):
		e.Err, e.Temporary = fmt.Errorf("%w: %w", ErrTimeout, ctxErr), true
	case ctxErr != nil:
		e.Err = ctxErr
	case cause != nil:
		e.Err, e.Temporary = cause, errors.Is(cause, ErrUnreachable)
	case errors.As(err, &already):
		return already
	case errors.Is(err, ErrRefused), errors.Is(err, ErrInvalid), errors.Is(err, ErrClosed):
		e.Err = clipped{err}
	case openfiles.Exhausted(err):
		e.Err, e.Temporary, e.retry = clipped{err}, true, true
	case errors.As(err, &timeout) && timeout.Timeout():
		e.Err, e.Temporary = fmt.Errorf("%w: %w", ErrTimeout, clipped{err}), true
	case errors.As(err, &dns) && dns.IsNotFound, errors.As(err, &verify), errors.As(err, &proxy) && proxy.Status < 500:
		e.Err = fmt.Errorf("%w: %w", ErrUnreachable, clipped{err})
	default:
		e.Err, e.Temporary, e.retry = fmt.Errorf("%w: %w", ErrUnreachable, clipped{err}), true, true
	}
	return e
}
