package mirror

import (
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/mirror/names"
)

// containerd 2.3 and the clients built on it wait only 30 s for the header of a response, but minutes
// for its body. A blob may take longer than 30 s to begin: it waits for its turn at the registry, or a
// cache has to fetch it first. So these clients get the header alone after headerTimeout.
//
// If the blob fails after that, the mirror can only cut the connection. The client repeats its request
// at once, and then gets the error, so that it turns to its next mirror or to the registry.

const (
	headerTimeout = 25 * time.Second
	// lateErrorTTL is how long an error waits for the repeated request.
	lateErrorTTL  = 5 * time.Second
	maxLateErrors = 1024
)

// lateErrors has the errors of blobs that failed between the header and the first byte.
type lateErrors struct {
	hasher salted.Hasher
	errs   *lru.Cache[salted.Hash, lateError]
}

type lateError struct {
	err error
	at  time.Time
}

func newLateErrors() lateErrors {
	return lateErrors{salted.New(), lrucache.New[salted.Hash, lateError](maxLateErrors)}
}

func (u lateErrors) key(rq request) salted.Hash {
	return u.hasher.Sum(rq.Auth, rq.Ref.String(), rq.digest.String())
}

// usesContainerd reports whether a request comes from containerd's library for registries.
func usesContainerd(r *http.Request) bool {
	agent := strings.ToLower(r.UserAgent())
	return strings.Contains(agent, "containerd") || strings.HasPrefix(agent, "buildkit/") || strings.Contains(r.RequestURI, "ns=")
}

// lateError returns the error of the request that the client is repeating, or nil.
func (d *delivery) lateError() error {
	last, _ := d.m.lateErrors.errs.Get(d.m.lateErrors.key(d.rq))
	if time.Since(last.at) >= lateErrorTTL || !usesContainerd(d.r) {
		return nil
	}
	return last.err
}

// scheduleHeader makes sure that the header is sent before the client gives up.
func (d *delivery) scheduleHeader(began time.Time, g names.Grant) {
	size := int64(-1) // the size in a manifest may be wrong, and only a range needs one
	if d.r.Header.Get("Range") != "" {
		size = g.Size()
	}
	if usesContainerd(d.r) {
		d.response.SendHeaderAfter(headerTimeout-time.Since(began), size)
	}
}

// keepLateError is called when the connection is cut because of err.
func (d *delivery) keepLateError(err error) {
	if d.sent == 0 {
		d.m.lateErrors.errs.Add(d.m.lateErrors.key(d.rq), lateError{err, time.Now()})
	}
}
