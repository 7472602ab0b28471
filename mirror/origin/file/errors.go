package file

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/retryafter"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Kinds of errors, for errors.Is. The methods of a Client return them in an *Error.
var (
	ErrURL          = errors.New("invalid file URL")
	ErrHeader       = errors.New("invalid header")
	ErrRefused      = errors.New("host not allowed")
	ErrNotFound     = errors.New("file not found at the origin")
	ErrUnauthorized = errors.New("access denied by the origin")
	ErrThrottled    = errors.New("throttled by the origin")
	ErrUnreachable  = errors.New("origin unreachable")
	ErrTimeout      = errors.New("origin timed out")
	ErrInvalid      = errors.New("invalid answer from the origin")
	ErrChanged      = errors.New("file changed at the origin")
	ErrNoRange      = errors.New("origin ignores ranges")
)

// Error says which request of a Client failed, and why.
type Error struct {
	At         string // URL without query
	Status     int    // 0: no answer
	RetryAfter time.Duration
	Header     http.Header // of the answer; nil if there was none
	Err        error
}

func (e *Error) Error() string {
	if e.Status != 0 {
		return fmt.Sprintf("%s: %v (%d %s)", e.At, e.Err, e.Status, http.StatusText(e.Status))
	}
	return fmt.Sprintf("%s: %v", e.At, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// statusError returns the error for the status of an unexpected answer.
func statusError(u *url.URL, resp *http.Response) *Error {
	e := &Error{At: show(u), Status: resp.StatusCode, Header: resp.Header, Err: ErrInvalid}
	switch code := resp.StatusCode; {
	case code == http.StatusNotFound, code == http.StatusGone:
		e.Err = ErrNotFound
	case code == http.StatusUnauthorized, code == http.StatusForbidden, code == http.StatusProxyAuthRequired:
		e.Err = ErrUnauthorized
	case code == http.StatusPreconditionFailed, code == http.StatusRequestedRangeNotSatisfiable:
		e.Err = ErrChanged
	case code == http.StatusTooManyRequests, code == http.StatusServiceUnavailable:
		e.Err, e.RetryAfter = ErrThrottled, min(retryafter.Of(resp.Header), maxRetryAfter)
	case code >= 500:
		e.Err = ErrUnreachable
	}
	return e
}

// maxRetryAfter is the longest accepted Retry-After.
const maxRetryAfter = 5 * time.Minute

// networkError returns the error of a request whose answer is missing or incomplete. It drops a
// *url.Error, whose text contains the whole URL.
func networkError(ctx context.Context, u *url.URL, err error) *Error {
	var own *Error
	if errors.As(err, &own) {
		return own
	}
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		err = wrapped.Err
	}
	e := &Error{At: show(u)}
	var timeout net.Error
	switch {
	case ctx.Err() != nil:
		e.Err = context.Cause(ctx)
	case errors.Is(err, origin.ErrRefused), errors.Is(err, ErrRefused):
		e.Err = fmt.Errorf("%w: %w", ErrRefused, err)
	case openfiles.Exhausted(err):
		e.Err = err
	case errors.As(err, &timeout) && timeout.Timeout():
		e.Err = fmt.Errorf("%w: %w", ErrTimeout, err)
	default:
		e.Err = fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return e
}
