package mirror

import (
	"context"
	"net/http"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
)

// If the registry limits anonymous requests, a client is challenged before it gets an earlier
// version of a tag, because its login would get the current one. But BuildKit lets the docker
// command fetch tokens, and in a CI job's container that command cannot reach the mirror. The build
// then goes on to the registry, and never comes back.
//
// A job without a login fails there, and a job with one gets the current version. Their requests to
// the mirror are the same. So the challenge is left out only if no login could get anything newer.

const (
	limitCheckTimeout = 2 * time.Second  // how long a build waits for limitsBeforeLogin
	limitCheckTTL     = 10 * time.Second // how long its result counts for the repository
	maxLimitChecks    = 1024
)

// limitChecks lets the builds from one repository share a result of limitsBeforeLogin. It is
// bounded and safe for concurrent use.
type limitChecks struct {
	mu   sync.Mutex // held to replace an entry
	last *lru.Cache[oci.Ref, limitCheck]
}

type limitCheck struct {
	begun  time.Time
	result func() bool // waits if the check is still running
}

func newLimitChecks() *limitChecks {
	return &limitChecks{last: lrucache.New[oci.Ref, limitCheck](maxLimitChecks)}
}

// do returns the result of a recent check of the repository, or else that of check.
func (l *limitChecks) do(ref oci.Ref, check func() bool) bool {
	l.mu.Lock()
	c, _ := l.last.Get(ref)
	if time.Since(c.begun) >= limitCheckTTL {
		c = limitCheck{begun: time.Now(), result: sync.OnceValue(check)}
		l.last.Add(ref, c)
	}
	l.mu.Unlock()
	return c.result()
}

// buildGainsNothingByLogin reports whether BuildKit should get the cached manifest without a
// challenge, after the registry has limited the anonymous request for it.
func (m *Mirror) buildGainsNothingByLogin(r *http.Request, rq request) bool {
	switch {
	case !IsBuilder(r), rq.endpoint != endpointManifest:
		return false
	case rq.tag == "": // a digest means the same to everybody
		return true
	case m.logins.Any(): // the builder may have a login for the mirror's name
		return false
	}
	return m.limitChecks.do(rq.Ref, func() bool { return m.limitsBeforeLogin(r, rq) })
}

// limitsBeforeLogin reports whether the registry responds with a 429 to the first request of a
// direct pull. That request has no token, so the client never gets to use its login.
func (m *Mirror) limitsBeforeLogin(r *http.Request, rq request) bool {
	base, transport, err := m.origin.Direct(rq.Ref.Registry)
	if err != nil {
		return false
	}
	// Other builds may wait for the result, so the check goes on if this client leaves.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), limitCheckTimeout)
	defer cancel()
	target := base.JoinPath("v2", rq.Ref.Repository, "manifests", rq.tag)
	head, err := http.NewRequestWithContext(ctx, http.MethodHead, target.String(), nil)
	if err != nil {
		return false
	}
	head.Header.Set("Accept", acceptOf(r.Header))
	head.Header.Set("User-Agent", r.UserAgent())
	resp, err := transport.RoundTrip(head)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusTooManyRequests
}
