package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/mirror/send"
)

// Request names a file as a client does.
type Request struct {
	URL    string
	Header http.Header // for the origin
	// Preferences are headers that go to the origin only if its Vary names them.
	Preferences http.Header
	Filter      []string // query parameters that do not change which file the URL means
	Digest      string   // of the file, ALGORITHM:HEX; "" if the client knows none
	Listed      bool     // allow only hosts that the node's configuration lists for the gateway
	Extent      Extent   // set by Handler.Serve
	// Conditions has the client's Range and If-* headers. Handler.Serve sets it, and applies them.
	Conditions http.Header
}

// Extent says how much of a file a client asks for.
type Extent int

// Extents of requests.
const (
	Whole      Extent = iota
	FirstPart         // a range from the first byte on
	Part              // any other range
	HeaderOnly        // a HEAD
)

// Files gives access to files at their origins. Implementations are safe for concurrent use. An
// error that a client can do something about is an *Error.
type Files interface {
	// Stat asks the origin, with the client's headers, for the file's current version. Without the
	// origin's answer no file is served. The caller ends ctx when it no longer needs the file.
	Stat(ctx context.Context, q Request) (File, error)
}

// File is one version of a file.
type File interface {
	Info() Info
	// Open begins to fetch n bytes, starting at off. A negative n means to the end. It returns
	// when bytes can be expected. For a file of unknown length that may take long; Open gives up
	// by itself when no node seems to be reading the file.
	Open(ctx context.Context, off, n int64) (send.Content, error)
	// Waiting returns the progress while the caller waits for Open or the first byte. It does not
	// block.
	Waiting() Waiting
}

// Info describes a version.
type Info struct {
	Tag    string      // strong ETag without quotes; "" if the origin does not distinguish versions
	Size   int64       // bytes; -1 if unknown
	Digest string      // sha256:HEX if the origin names it, so that a client can check a resumed download
	Header http.Header // describes the content: its type, its encoding and so on
}

// Described is a send.Content that may have more accurate headers than Info had before File.Open.
type Described interface {
	// Header returns the headers that replace Info.Header, or nil if those are right.
	Header() http.Header
}

// Code tells programs what went wrong.
type Code string

// Codes, with the status that goes with each in Error.Status.
const (
	BadRequest   Code = "request"      // 400: invalid URL, header or digest
	Refused      Code = "refused"      // 403: this node may not read from that host
	NotFound     Code = "not-found"    // 404
	Unauthorized Code = "unauthorized" // 401, 403: refused by the origin
	Changed      Code = "changed"      // 409: the file changed meanwhile
	Corrupt      Code = "digest"       // 502: digest mismatch
	Throttled    Code = "throttled"    // 429
	Unreachable  Code = "unreachable"  // 502
	Nonsense     Code = "nonsense"     // 502: invalid answer from the origin
	Timeout      Code = "timeout"      // 504
	Draining     Code = "draining"     // 503
)

// Error is a failure with the answer for the client.
type Error struct {
	Code       Code
	Status     int
	RetryAfter time.Duration
	Err        error   // the client gets its text, which must contain no secrets
	Origin     *Answer // of the file's own server, if that is the reason
}

// ErrBusy refuses a request because too many are being answered.
var ErrBusy = &Error{Code: Throttled, Status: http.StatusServiceUnavailable, RetryAfter: time.Second, Err: errors.New("too many files at once")}

// ErrOutOfFiles is the response if this node lacks file descriptors.
var ErrOutOfFiles = &Error{
	Code: Throttled, Status: http.StatusServiceUnavailable, RetryAfter: time.Second,
	Err: errors.New(openfiles.Problem + ": try again, and " + openfiles.Remedy),
}

// Answer has the status and the headers of a response that did not bring the file.
type Answer struct {
	Status int
	Header http.Header
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Code, e.Err) }

func (e *Error) Unwrap() error { return e.Err }
