package access

import (
	"context"
	"errors"
	"net/http"
	"strings"
)

// ErrPage: something between this node and the registry answered in its place.
var ErrPage = errors.New("a web page instead of the registry's answer")

// ErrAway: the registry has just failed to answer about the same repository, or is slow.
var ErrAway = errors.New("the registry does not answer")

// ErrTryLogin: the request is to be repeated with the client's login.
var ErrTryLogin = errors.New("a login may help")

// NoOutage is an error that is no sign of an outage, although it has no status. For example, the
// registry has answered with wrong bytes.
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
// or broken. Such an error says nothing about what the client may read.
func IsOutage(err error) bool {
	var oe OriginError
	if errors.As(err, &oe) {
		status, _, _ := oe.HTTP()
		return status < 400 || status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
	}
	var other NoOutage
	return !errors.Is(err, context.Canceled) && !errors.As(err, &other)
}

// isPage reports whether err is a web page with a status of 4xx and without a challenge. Registries
// answer with JSON: such a page may come from a firewall, a proxy or an ingress before the registry.
func isPage(err error) bool {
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

// IsRefusal reports whether err is a refusal by the registry: 401, 403, 404 or 410.
func IsRefusal(err error) bool {
	switch Status(err) {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone:
		return true
	}
	return false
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
