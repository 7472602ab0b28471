package mirror

import (
	"errors"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/names"
)

// containerd 2.3 and the clients built on it wait only 30 s for the header of a response, but
// minutes for its body. A blob may take longer than 30 s to begin: it waits for its turn at the
// registry, or a cache has to fetch it first. So these clients get the header alone after
// headerTimeout.
//
// If the blob fails after that, the mirror can only cut the connection. The client repeats its
// request, and then gets the error, so that it turns to its next mirror or to the registry.
// failover.go does the same with a blob that neither fails nor begins.

const (
	headerTimeout = 25 * time.Second
	// lateErrorTTL is how long an error waits for the repeated request.
	lateErrorTTL    = 5 * time.Second
	maxLateRequests = 1024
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
	return lateErrors{salted.New(), lrucache.New[salted.Hash, lateError](maxLateRequests)}
}

// key identifies a request and its repetitions.
func (d *delivery) key() salted.Hash {
	return d.m.lateErrors.hasher.Sum(d.rq.Auth, d.rq.Ref.String(), d.rq.digest.String(), d.r.UserAgent(), d.r.Header.Get("Range"))
}

// usesContainerd reports whether a request comes from containerd's library for registries.
func usesContainerd(r *http.Request) bool {
	agent := strings.ToLower(r.UserAgent())
	return strings.Contains(agent, "containerd") || strings.HasPrefix(agent, "buildkit/") || asksMirror(r)
}

// lateError returns the error of the request that the client is repeating, or nil.
func (d *delivery) lateError() error {
	if !usesContainerd(d.r) {
		return nil
	}
	key, ttl := d.key(), lateErrorTTL
	last, _ := d.m.lateErrors.errs.Get(key)
	if errors.Is(last.err, errFailover) {
		// The repeated request may queue behind containerd's other downloads. It gets the error only
		// once, because a client that asks yet again has no other source.
		ttl = content.OriginTimeout
		d.m.lateErrors.errs.Remove(key)
	}
	if time.Since(last.at) >= ttl {
		return nil
	}
	return last.err
}

// scheduleHeader makes sure that the header is sent before the client gives up.
func (d *delivery) scheduleHeader(began time.Time, access names.BlobAccess) {
	size := int64(-1) // the size in a manifest may be wrong, and only a range needs one
	if d.r.Header.Get("Range") != "" {
		size = access.Size()
	}
	if usesContainerd(d.r) {
		d.response.SendHeaderAfter(headerTimeout-time.Since(began), size)
	}
}

// keepLateError is called when the connection is cut because of err.
func (d *delivery) keepLateError(err error) {
	if d.sent == 0 {
		d.m.lateErrors.errs.Add(d.key(), lateError{err, time.Now()})
	}
}
