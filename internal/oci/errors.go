package oci

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/internal/openfiles"
)

// What a registry has responded, for errors.Is.
var (
	ErrUnauthorized = errors.New("unauthorized by the origin") // 401
	ErrDenied       = errors.New("denied by the origin")       // 403
	ErrNotFound     = errors.New("not found at the origin")    // 404
	ErrThrottled    = errors.New("throttled by the origin")    // 429
	// ErrBadCredentials is a 401 of the token server. Some send it for a missing right too.
	ErrBadCredentials = errors.New("credentials refused by the token server")
	// ErrPage means that something between this node and the registry has responded in its place.
	ErrPage = errors.New("a web page instead of the registry's answer")
	// ErrCorrupt means that the registry's bytes do not match the digest.
	ErrCorrupt error = NoOutage("digest mismatch in data from the registry")
)

// Errors in a reference.
var (
	ErrTag    = errors.New("invalid tag")
	ErrDigest = errors.New("invalid digest")
)

// NoOutage is an error that does not indicate an outage, although it has no status. For example,
// the registry has responded with wrong bytes.
type NoOutage string

func (e NoOutage) Error() string { return string(e) }

// OriginError is an answer of the registry that the client should get as it is.
type OriginError interface {
	error
	// HTTP returns the registry's answer. Retry-After is read from header; body may be empty or
	// cut. Status 0 means that there was no answer.
	HTTP() (status int, header http.Header, body []byte)
}

// IsOutage reports whether err is an outage of the registry: it was not reached, is overloaded
// or broken. Such an error says nothing about what the client may read. This node's own lack of
// file descriptors is no outage.
func IsOutage(err error) bool {
	if openfiles.Exhausted(err) {
		return false
	}
	var oe OriginError
	if errors.As(err, &oe) {
		status, _, _ := oe.HTTP()
		return status < http.StatusBadRequest || VerdictOf(status).IsOutage()
	}
	var other NoOutage
	return !errors.Is(err, context.Canceled) && !errors.As(err, &other)
}

// IsPage reports whether err is a web page with a status of 4xx and without a challenge. Registries
// answer with JSON: such a page may come from a firewall, a proxy or an ingress before the registry.
func IsPage(err error) bool {
	var oe OriginError
	if !errors.As(err, &oe) {
		return false
	}
	status, header, _ := oe.HTTP()
	return status >= 400 && status < 500 && IsHTML(header) && header.Get("Www-Authenticate") == ""
}

// IsHTML reports whether the headers are those of a web page.
func IsHTML(h http.Header) bool {
	return strings.HasPrefix(strings.ToLower(h.Get("Content-Type")), "text/html")
}

// IsRefusal reports whether err is a refusal by the registry: 401, 403, 404, 410 or 412.
func IsRefusal(err error) bool {
	return VerdictOf(Status(err)) == Refused || IsGone(err)
}

// IsForbidden reports whether err is a 403 or 412 of the registry. Vulnerability scanners block
// single images with these: Harbor with a 412, most others with a 403.
func IsForbidden(err error) bool {
	return Status(err) == http.StatusForbidden || Status(err) == http.StatusPreconditionFailed
}

// Status returns the registry's status in err's chain, 0 if there is none.
func Status(err error) int {
	var oe OriginError
	if !errors.As(err, &oe) {
		return 0
	}
	status, _, _ := oe.HTTP()
	return status
}

// IsGone reports whether err is a 404 or 410 of the registry.
func IsGone(err error) bool { return VerdictOf(Status(err)) == Absent }

// IsLimit reports whether err is a 429 of the registry.
func IsLimit(err error) bool { return VerdictOf(Status(err)) == RateLimited }

// TooLargeError is an answer of the registry with more than Limit bytes.
type TooLargeError struct {
	Limit   int64
	Entries bool // Limit counts the entries of a manifest, and not bytes
}

func (e TooLargeError) Error() string {
	if e.Entries {
		return fmt.Sprintf("the manifest has too many entries: the limit is %d", e.Limit)
	}
	if e.Limit%(1<<20) == 0 {
		return fmt.Sprintf("the registry's answer is too large: the limit is %d MiB", e.Limit>>20)
	}
	return fmt.Sprintf("the registry's answer is too large: the limit is %d bytes", e.Limit)
}

func (e TooLargeError) Unwrap() error { return NoOutage(e.Error()) }
