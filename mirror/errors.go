package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Errors of this node.
var (
	// ErrBusy: a local limit is reached. The client should try again.
	ErrBusy = errors.New("too many requests")
	// ErrDraining: the node is stopping.
	ErrDraining error = oci.NoOutage("draining")
)

// blobError wraps an error of the exchange in the error that decides the response to the client. It
// keeps the whole chain, which may contain the registry's own error.
func blobError(err error) error {
	var refused *exchange.RefusedError
	bySeed := errors.As(err, &refused)
	switch {
	case errors.Is(err, exchange.ErrCorruptOrigin):
		return fmt.Errorf("%w: %w", oci.ErrCorrupt, err)
	case errors.Is(err, exchange.ErrClosed):
		return fmt.Errorf("%w: %w", ErrDraining, err)
	case errors.Is(err, exchange.ErrInvalidDigest), bySeed && refused.Kind == swarm.OriginNotFound:
		return fmt.Errorf("%w: %w", oci.ErrNotFound, err)
	case errors.Is(err, exchange.ErrBusy), bySeed && refused.Kind == swarm.OriginThrottled:
		return fmt.Errorf("%w: %w", ErrBusy, err)
	}
	return err
}

// Errors in the request itself.
var (
	errRoute  = errors.New("no such endpoint")
	errMethod = errors.New("method not supported")
	errUpload = errors.New("no such upload")
	errLarge  = errors.New("manifest too large")
	errName   = errors.New("invalid repository name")
	errQuery  = errors.New("invalid query")
	errRange  = byterange.ErrPastEnd
	errBody   = errors.New("request body on a pull")
	errScope  = errors.New("scopes of more than one registry")
	errLogin  = errors.New("not a user and password")
	errToken  = errors.New("not a token of this node")
	// errNeedsLogin: an anonymous client wants a token for an image that it was just refused.
	errNeedsLogin = errors.New("no credentials")
	// errLeftToClient: a client that was sent to the registry wants a token, see
	// leaveErrorToRegistry.
	errLeftToClient = errors.New("only the client reaches the registry")
	// errNoToken: /v2/ was asked without credentials.
	errNoToken = errors.New("no token")
)

// Error codes of the specification, and the common UNAVAILABLE.
const (
	codeBlobUnknown     = "BLOB_UNKNOWN"
	codeDigestInvalid   = "DIGEST_INVALID"
	codeManifestInvalid = "MANIFEST_INVALID"
	codeManifestUnknown = "MANIFEST_UNKNOWN"
	codeNameInvalid     = "NAME_INVALID"
	codeNameUnknown     = "NAME_UNKNOWN"
	codeUnauthorized    = "UNAUTHORIZED"
	codeDenied          = "DENIED"
	codeUploadUnknown   = "BLOB_UPLOAD_UNKNOWN"
	codeUnsupported     = "UNSUPPORTED"
	codeTooMany         = "TOOMANYREQUESTS"
	codeRangeInvalid    = "RANGE_INVALID"
	codeUnavailable     = "UNAVAILABLE"
)

// codeUnknown in a row stands for the code that means "not found". Which one that is depends on
// the endpoint: notFoundCode returns it.
const codeUnknown = ""

// row says what a client gets if its request failed with an error that wraps cause. If several
// rows fit an error, the first one counts.
type row struct {
	cause   error
	status  int
	code    string
	message string
}

// rows says how each error is answered. Only answers of the registry are not in it: passOn handles
// them.
var rows = []row{
	{errRoute, http.StatusNotFound, codeUnsupported, "no such endpoint"},
	{errMethod, http.StatusMethodNotAllowed, codeUnsupported, "this endpoint does not support the method"},
	{errUpload, http.StatusNotFound, codeUploadUnknown, "no such upload: start the push again"},
	{errLarge, http.StatusRequestEntityTooLarge, codeManifestInvalid, "the manifest is too large"},
	{errName, http.StatusBadRequest, codeNameInvalid, "invalid registry or repository name"},
	{errQuery, http.StatusBadRequest, codeNameInvalid, "invalid query"},
	{oci.ErrTag, http.StatusNotFound, codeManifestUnknown, "invalid tag"},
	{oci.ErrDigest, http.StatusBadRequest, codeDigestInvalid, "invalid or unsupported digest"},
	{errRange, http.StatusRequestedRangeNotSatisfiable, codeRangeInvalid, "the range lies past the end of the blob"},
	{errBody, http.StatusBadRequest, codeUnsupported, "unexpected request body, or it did not arrive in time"},
	{errScope, http.StatusBadRequest, codeNameInvalid, "a token is valid for one registry: ask for one token per registry"},
	{errLogin, http.StatusUnauthorized, codeUnauthorized, "tokens need Basic credentials of at most 12 KiB, or none"},
	{errToken, http.StatusUnauthorized, codeUnauthorized, "the token has expired or is another node's: ask for a new one"},
	{errNeedsLogin, http.StatusUnauthorized, codeUnauthorized, "unauthorized: the registry wants a valid login for this repository"},
	{errLeftToClient, http.StatusUnauthorized, codeUnauthorized, "unauthorized, or docker has no connection to the registry; meshd cannot tell without docker's proxy (meshd setup docker --copy-proxy)"},
	{errNoToken, http.StatusUnauthorized, codeUnauthorized, "ask for a token first; no password is needed for one"},
	{names.ErrTryLogin, http.StatusUnauthorized, codeUnauthorized, "the registry limits requests or does not answer: ask for a token, with your login if you have one"},
	{oci.ErrNotFound, http.StatusNotFound, codeUnknown, "neither the registry nor a peer has this"},
	{names.ErrNoReferrers, http.StatusNotFound, codeUnknown, "the registry does not list referrers: read the referrers tag"},
	{ErrBusy, http.StatusTooManyRequests, codeTooMany, "this node serves too many requests: try again"},
	{store.ErrNoSpace, http.StatusServiceUnavailable, codeUnavailable, "this node has no room for the blob: free disk space or raise the setting cache-size"},
	{origin.ErrClosed, http.StatusServiceUnavailable, codeUnavailable, "this node is stopping: try again"},
	{ErrDraining, http.StatusServiceUnavailable, codeUnavailable, "this node is stopping: try again"},
	{oci.ErrCorrupt, http.StatusBadGateway, codeManifestInvalid, "the registry sent data that does not match the digest, and no peer has the right data: push the image again"},
	{exchange.ErrRestarted, http.StatusBadGateway, codeManifestInvalid, "bytes that were already sent have failed their check: pull again"},
	{names.ErrNotShared, http.StatusBadGateway, codeUnavailable, "the registry does not answer, and no other node may serve this in its place: private images need the registry or the setting vouch; for tags, the operator has to trust a node that knows them (the setting tag-peers)"},
	{oci.ErrPage, http.StatusBadGateway, codeUnavailable, "a web page came instead of the registry's answer: look for a network that wants a sign-in, or a proxy or ingress in front of the registry"},
	{content.ErrStall, http.StatusGatewayTimeout, codeUnavailable, "neither peers nor the registry sent data in time: try again; the log of meshd has the reason"},
	{context.DeadlineExceeded, http.StatusGatewayTimeout, codeUnavailable, "the registry did not answer in time: run `meshd doctor` to test it"},
}

// unreachable is the answer to errors that no row fits. The reason follows its message.
var unreachable = row{nil, http.StatusBadGateway, codeUnavailable, "no usable answer from the registry (run `meshd doctor` to test it)"}

// retryAfter is the Retry-After header, in seconds, of each 429, and of each 503 for which the
// registry has named no time. For a 429 it is short even if the registry has asked for a longer
// wait. Otherwise podman would wait that long, up to a minute, five times before it tries the
// registry instead of the mirror. The short wait causes no extra requests to the registry, because
// this node sends no requests of that kind until the longer wait is over.
const retryAfter = "1"

// problem is an error as the client gets it.
type problem struct {
	status int
	header http.Header // Retry-After, WWW-Authenticate
	body   []byte      // OCI error JSON

	registryDown bool // the status is a 503 of the registry, not of this node
	outOfFiles   bool // the status is a 503 because this node lacks file descriptors
}

// problemOf returns the answer to a request that failed with err.
func problemOf(err error, rq request) problem {
	if openfiles.Exhausted(err) {
		p := newProblem(http.StatusServiceUnavailable)
		p.outOfFiles = true
		p.body = errorBody(codeUnavailable, rq.target()+openfiles.Problem+": try again, and "+openfiles.Remedy)
		return p
	}
	cause := err
	var oe oci.OriginError
	if errors.As(err, &oe) {
		cause = oe
		if status, _, body := oe.HTTP(); status >= 400 && status <= 599 && !errors.Is(err, names.ErrNotShared) {
			return passOn(oe, status, body, rq)
		}
	}
	r := rowOf(err)
	p := newProblem(r.status)
	if errors.Is(r.cause, names.ErrNotShared) && oci.Status(err) == http.StatusServiceUnavailable {
		p = registryProblem(oe)
	}
	code := r.code
	if code == codeUnknown {
		code = notFoundCode(rq.endpoint)
	}
	message := rq.target() + r.message
	if r.cause == nil || errors.Is(r.cause, names.ErrNotShared) { // the reason lies at the registry
		message += ": " + reason(cause)
	}
	p.body = errorBody(code, message)
	return p
}

func newProblem(status int) problem {
	p := problem{status: status, header: http.Header{}}
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		p.header.Set("Retry-After", retryAfter)
	}
	return p
}

// registryProblem returns status and header for an answer of the registry. Any 5xx except 503 and
// 504 becomes 502. A 503 keeps its Retry-After, because this node passes each new try on to the
// registry.
func registryProblem(err oci.OriginError) problem {
	status, header, _ := err.HTTP()
	p := newProblem(status)
	switch {
	case status == http.StatusServiceUnavailable:
		p.registryDown = true
		p.header.Set("Retry-After", cmp.Or(header.Get("Retry-After"), retryAfter))
	case status >= 500 && status != http.StatusGatewayTimeout:
		p.status = http.StatusBadGateway
	}
	return p
}

// maxReason is the maximum length of a reason in bytes.
const maxReason = 300

// reason returns the cause of an error of the registry, for the message that the client gets.
func reason(err error) string {
	text := err.Error()
	if cause := errors.Unwrap(err); cause != nil {
		text = cause.Error()
	}
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "") + "…"
	}
	return text
}

func rowOf(err error) row {
	for _, r := range rows {
		if errors.Is(err, r.cause) {
			return r
		}
	}
	var large oci.TooLargeError
	if errors.As(err, &large) {
		return row{large, http.StatusBadGateway, codeManifestInvalid, large.Error()}
	}
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		return rowOf(context.DeadlineExceeded)
	}
	return unreachable
}

// passOn returns the registry's own refusal for the client: its status, and its body if that is an
// OCI error, but never its challenge.
func passOn(err oci.OriginError, status int, body []byte, rq request) problem {
	p := registryProblem(err)
	p.body = body
	code, message := explain(status, rq.endpoint)
	switch {
	case rq.withheld && oci.IsRefusal(err):
		message = "not visible without a login, and yours may be for another registry: name the registry in the image (MIRROR/REGISTRY/REPOSITORY) or in the request"
	case isErrorBody(body):
		return p
	case status >= 500:
		message += ": " + reason(err)
	}
	p.body = errorBody(code, rq.target()+message)
	return p
}

// explain returns the OCI code for a registry's status, and a message for people. 502 and 504 are also
// what Origin reports when there was no answer.
func explain(status int, e endpoint) (code, message string) {
	switch status {
	case http.StatusUnauthorized:
		return codeUnauthorized, "the registry wants a login for this repository, or does not accept this one: log in for the mirror's name as USER@REGISTRY, with the registry's password"
	case http.StatusForbidden:
		return codeDenied, "the registry denies access: ask whoever runs it for permission"
	case http.StatusNotFound:
		return notFoundCode(e), "not found in the registry, or not visible to this login"
	case http.StatusTooManyRequests:
		return codeTooMany, "the registry limits requests: log in, or try again later"
	case http.StatusBadGateway:
		return codeUnavailable, unreachable.message
	case http.StatusGatewayTimeout:
		return codeUnavailable, rowOf(context.DeadlineExceeded).message
	}
	message = "the registry answered " + strconv.Itoa(status)
	if status >= 500 {
		return codeUnavailable, message
	}
	return codeUnsupported, message
}

// target returns the start of a message: which registry was asked, and for what. It is "" if the
// registry is not known.
func (rq request) target() string {
	if rq.Ref.Registry == "" {
		return ""
	}
	what := rq.endpoint.String()
	if subject := rq.subject(); subject != "" {
		what += " " + subject
	}
	return rq.Ref.Registry + ", " + what + " of " + rq.Ref.Repository + ": "
}

// notFoundCode returns the OCI code for a missing manifest, blob or repository. For referrers it
// is MANIFEST_UNKNOWN: on NAME_UNKNOWN oras gives up instead of trying the referrers tag.
func notFoundCode(e endpoint) string {
	switch e {
	case endpointBlob:
		return codeBlobUnknown
	case endpointUpload:
		return codeUploadUnknown
	case endpointTags:
		return codeNameUnknown
	default:
		return codeManifestUnknown
	}
}

type errorList struct {
	Errors []errorEntry `json:"errors"`
}

type errorEntry struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func errorBody(code, message string) []byte {
	body, _ := json.Marshal(errorList{Errors: []errorEntry{{Code: code, Message: message}}}) // strings always marshal
	return append(body, '\n')
}

// text returns the message for the client, without what it asked for.
func (p problem) text(rq request) string {
	var list errorList
	if json.Unmarshal(p.body, &list) != nil || len(list.Errors) == 0 {
		return http.StatusText(p.status)
	}
	return cmp.Or(strings.TrimPrefix(list.Errors[0].Message, rq.target()), list.Errors[0].Code)
}

// isErrorBody reports whether body is an OCI error list with at least one code.
func isErrorBody(body []byte) bool {
	var list errorList
	return json.Unmarshal(body, &list) == nil && len(list.Errors) > 0 && list.Errors[0].Code != ""
}

// write sends the problem. HEAD gets the headers only.
func (p problem) write(w http.ResponseWriter, method string) {
	h := w.Header()
	for name, values := range p.header {
		h[name] = values
	}
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(p.body)))
	w.WriteHeader(p.status)
	if method != http.MethodHead {
		_, _ = w.Write(p.body) // fails only if the client has left
	}
}
