package get

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// Exit codes of `meshd get`, besides 1 for other errors and 2 for a wrong command line.
const (
	ExitNotFound    = 3   // the file does not exist at its server
	ExitDenied      = 4   // the server refuses access, or no source may read this host
	ExitDigest      = 5   // the digest is not the one in --digest, or in the server's headers
	ExitChanged     = 6   // the file changes faster than it can be read
	ExitTimeout     = 7   // --timeout was exceeded
	ExitDisk        = 8   // the target cannot be written
	ExitInterrupted = 130 // by a signal
)

// Error is an error with an exit code.
type Error struct {
	Code int // 1 for errors without a code of their own
	Err  error

	retryAfter time.Duration // delay before another attempt; 0 for an error that would repeat
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// ExitCode returns the exit code of the program.
func (e *Error) ExitCode() int { return e.Code }

// minRetryDelay is the shortest delay before a request is repeated.
const minRetryDelay = 300 * time.Millisecond

// nodeError converts an error that a node sent, with its code, to an *Error with the right exit
// code.
func nodeError(code gateway.Code, retryAfter time.Duration, err error) *Error {
	e := &Error{Code: 1, Err: err}
	switch code {
	case gateway.NotFound:
		e.Code = ExitNotFound
	case gateway.Unauthorized, gateway.Refused:
		e.Code = ExitDenied
	case gateway.Corrupt:
		e.Code = ExitDigest
	case gateway.Changed:
		e.Code, e.retryAfter = ExitChanged, minRetryDelay
	case gateway.Throttled, gateway.Unreachable, gateway.Timeout, gateway.Draining:
		e.retryAfter = max(minRetryDelay, retryAfter)
	}
	return e
}

// fileError converts an error of package file.
func fileError(err error) *Error {
	e := &Error{Code: 1, Err: err}
	var failed *file.Error
	if errors.As(err, &failed) {
		e.retryAfter = failed.RetryAfter
	}
	switch {
	case errors.Is(err, file.ErrNotFound):
		e.Code = ExitNotFound
	case errors.Is(err, file.ErrUnauthorized), errors.Is(err, file.ErrRefused):
		e.Code = ExitDenied
	case errors.Is(err, file.ErrChanged):
		e.Code, e.retryAfter = ExitChanged, minRetryDelay
	case errors.Is(err, file.ErrThrottled), errors.Is(err, file.ErrUnreachable), errors.Is(err, file.ErrTimeout):
		e.retryAfter = max(minRetryDelay, e.retryAfter)
	}
	return e
}

// withExitCode converts any error to an *Error. If ctx has ended, err is a consequence of that,
// and the result names the timeout or the interruption instead.
func withExitCode(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	var known *Error
	isKnown := errors.As(err, &known)
	var path *fs.PathError
	var link *os.LinkError
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return &Error{Code: ExitTimeout, Err: errors.New("timeout exceeded (--timeout); the next run resumes the download")}
	case ctx.Err() != nil:
		return &Error{Code: ExitInterrupted, Err: errors.New("interrupted; the next run resumes the download")}
	case isKnown:
		return err
	case errors.Is(err, syscall.ENOSPC), errors.As(err, &path), errors.As(err, &link):
		return &Error{Code: ExitDisk, Err: err}
	}
	return &Error{Code: 1, Err: err}
}

func digestMismatch(want, got string) *Error {
	return &Error{Code: ExitDigest, Err: fmt.Errorf("digest mismatch: want %s, got %s", want, got)}
}

func statusText(resp *http.Response) string {
	if resp.StatusCode == http.StatusUnauthorized && os.Geteuid() != 0 {
		return "it wants its admin token: run this command with sudo"
	}
	return fmt.Sprintf("response of the node: %s", resp.Status)
}
