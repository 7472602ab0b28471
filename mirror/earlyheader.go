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
	// untoldTTL is how long an error waits for the repeated request.
	untoldTTL = 5 * time.Second
	maxUntold = 1024
)

// untoldErrors has the errors of blobs that failed between the header and the first byte.
type untoldErrors struct {
	hasher salted.Hasher
	errs   *lru.Cache[salted.Hash, untoldError]
}

type untoldError struct {
	err error
	at  time.Time
}

func newUntoldErrors() untoldErrors {
	return untoldErrors{salted.New(), lrucache.New[salted.Hash, untoldError](maxUntold)}
}

func (u untoldErrors) key(rq request) salted.Hash {
	return u.hasher.Sum(rq.Auth, rq.Ref.String(), rq.digest.String())
}

// usesContainerd reports whether a request comes from containerd's library for registries.
func usesContainerd(r *http.Request) bool {
	agent := strings.ToLower(r.UserAgent())
	return strings.Contains(agent, "containerd") || strings.HasPrefix(agent, "buildkit/") || strings.Contains(r.RequestURI, "ns=")
}

// sendHeaderInTime has the header sent before the client gives up. If the client is repeating a
// request that has just failed, it returns that error instead.
func (d *delivery) sendHeaderInTime(began time.Time, g names.Grant) error {
	if !usesContainerd(d.r) {
		return nil
	}
	if last, ok := d.m.untold.errs.Get(d.m.untold.key(d.rq)); ok && time.Since(last.at) < untoldTTL {
		return last.err
	}
	size := int64(-1) // the size in a manifest may be wrong, and only a range needs one
	if d.r.Header.Get("Range") != "" {
		size = g.Size()
	}
	d.response.SendHeaderAfter(headerTimeout-time.Since(began), size)
	return nil
}

// keepUntoldError is called when the connection is cut because of err.
func (d *delivery) keepUntoldError(err error) {
	if d.sent == 0 {
		d.m.untold.errs.Add(d.m.untold.key(d.rq), untoldError{err, time.Now()})
	}
}
