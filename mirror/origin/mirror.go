package origin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// maxOverdue is the number of tags and lists for which a timeout of one mirror is remembered.
const maxOverdue = 256

// mirror is what we know about a mirror of the host, or one of Registry.Mirrors. It is safe for
// concurrent use.
type mirror struct {
	url   string
	pulse *hostmirrors.Pulse
	// overdue says when a tag or list last used up tagTimeout, by its path. A pull requests its tag
	// several times, and should lose that time only once.
	overdue *lru.Cache[string, time.Time]

	mu        sync.Mutex // guards what follows
	problem   error      // why the last request skipped the mirror; nil after a proper response
	delivered bool       // it has delivered without a login, so a 401 concerns only one repository
	// These say when the mirror was last too slow or broke off. Blobs are tracked separately,
	// because a mirror whose storage hangs still serves manifests.
	blobsFailed, othersFailed time.Time
}

// newMirror returns the state of the mirror at ep.
func newMirror(url string, ep *endpoint) *mirror {
	return &mirror{url: url, pulse: hostmirrors.NewPulse(url, direct{ep}), overdue: lrucache.New[string, time.Time](maxOverdue)}
}

// sendToMirror sends q, which has no credentials, and checks the response. It waits as long as for
// a registry, because a cache may have to fetch the content first.
func (c *Client) sendToMirror(ctx context.Context, q *query, m *mirror) (*answer, error) {
	sending, leave := context.WithCancelCause(ctx) // the body needs it, so it ends with ctx
	waiting, done := context.WithCancel(ctx)
	defer done()
	go func() {
		if err := m.pulse.Watch(waiting); errors.Is(err, hostmirrors.ErrSelf) {
			leave(err)
		}
	}()
	a, err := c.sendWithRetries(sending, q)
	if err == nil {
		a.mirror, err = m, checkMirrored(q, a)
	}
	if why := context.Cause(sending); err != nil && errors.Is(why, hostmirrors.ErrSelf) {
		err = q.fail(fmt.Errorf("%w: %w", ErrUnreachable, why))
	}
	if ctx.Err() == nil {
		m.note(err)
	}
	if err != nil {
		return nil, err
	}
	return a, nil
}

// isSelf reports whether the mirror leads back to this node.
func (m *mirror) isSelf() bool { return errors.Is(m.pulse.Err(), hostmirrors.ErrSelf) }

// keepWaiting decides whether q, which has no digest, goes on waiting for this mirror alone.
func (m *mirror) keepWaiting(q *query, waited time.Duration) bool {
	if waited >= tagTimeout {
		m.overdue.Add(q.url.Path, time.Now())
	}
	timedOut, _ := m.overdue.Get(q.url.Path)
	return time.Since(timedOut) >= downTime && !m.pulse.IsDown()
}

// isFailing reports whether requests like q should not wait for the mirror. A request for a tag or
// a list skips the mirror only if a current probe finds it down.
func (m *mirror) isFailing(q *query) bool {
	if !q.hasDigest() {
		return m.pulse.Err() != nil && m.pulse.IsDown() // IsDown alone would probe healthy mirrors
	}
	return time.Since(m.failedAt(q)) < downTime || m.pulse.Err() != nil
}

// failure returns the field with the time of the last failure for requests like q.
func (m *mirror) failure(q *query) *time.Time {
	if q.blob {
		return &m.blobsFailed
	}
	return &m.othersFailed
}

func (m *mirror) failedAt(q *query) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return *m.failure(q)
}

// fail records that the mirror was too slow for q, or broke off. An error status does not count: it
// costs no time, and caches respond with 5xx for single images that they cannot get.
func (m *mirror) fail(q *query, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*m.failure(q) = time.Now()
	m.setProblem(err)
}

// forgive undoes fail.
func (m *mirror) forgive(q *query) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*m.failure(q) = time.Time{}
}

// note records the result of a request, for the log and for Client.HostMirrors.
func (m *mirror) note(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delivered = m.delivered || err == nil
	wantsLogin := !m.delivered && errors.Is(err, oci.ErrUnauthorized)
	switch {
	case addressFailed(err) || wantsLogin || errors.Is(err, ErrRefused):
		m.setProblem(err)
	case time.Since(m.blobsFailed) >= downTime: // otherwise blobs still skip the mirror
		m.setProblem(nil)
	}
}

// setProblem logs the first of several errors in a row. m.mu is held.
func (m *mirror) setProblem(err error) {
	if err != nil && m.problem == nil {
		log.Warnw("cannot read through a mirror of this host", "addr", m.url, "err", err)
	}
	m.problem = err
}

func (m *mirror) lastProblem() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.problem
}
