package mirror

import (
	"context"
	"regexp"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/names"
)

// A stopping mirror finishes the pulls and pushes that it has begun. Many clients would not go
// elsewhere for the next layer.

const (
	// requestGap is how long a client may need between two requests of one pull or push.
	requestGap = 2 * time.Second
	// pullTTL is how long after a client got a manifest its requests for layers belong to that pull.
	pullTTL = 15 * time.Minute
	// maxExpected is how many parts of images are remembered.
	maxExpected = 1 << 14
)

// cannotResume matches the User-Agent of podman up to 4.3, which gives up if a layer is cut off.
var cannotResume = regexp.MustCompile(`^containers/5\.(1?\d|2[0-3])\b`)

// drain knows whether pulls or pushes are under way. It is safe for concurrent use.
type drain struct {
	stopping context.Context // ends at Drain or DrainForRestart
	stop     context.CancelFunc

	mu         sync.Mutex // guards the fields below
	started    bool       // by Drain
	restarting bool       // by DrainForRestart
	// expected has the parts that clients have not requested yet, of the manifests that they have
	// got. A client never requests the parts that it has already.
	expected map[digest.Digest]struct{}
	pulled   time.Time // when a manifest or blob was served last
	pushed   time.Time // when a request of a push was served last
}

// served records that a request has been answered.
func (d *drain) served(rq request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case rq.push:
		d.pushed = time.Now()
	case rq.endpoint == endpointManifest, rq.endpoint == endpointBlob:
		d.pulled = time.Now()
		delete(d.expected, rq.digest)
	}
}

// expect records that a client gets a manifest, and will request its parts.
func (d *drain) expect(doc names.Document) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.expected == nil || time.Since(d.pulled) > requestGap || len(d.expected) > maxExpected {
		d.expected = make(map[digest.Digest]struct{})
	}
	for _, p := range doc.Summary.Parts {
		d.expected[p.Digest] = struct{}{}
	}
}

// underWay reports whether a client is likely to send another request of a pull or push soon.
func (d *drain) underWay() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.expected) > 0 && time.Since(d.pulled) < requestGap || time.Since(d.pushed) < requestGap
}

// refusesNew reports whether the mirror is stopping and rq does not belong to a pull or push that it
// has begun.
func (m *Mirror) refusesNew(rq request, agent string) bool {
	m.drain.mu.Lock()
	started := m.drain.started || m.drain.restarting && cannotResume.MatchString(agent)
	pushed := m.drain.pushed
	m.drain.mu.Unlock()
	switch {
	case !started, rq.endpoint == endpointToken:
		return false
	case rq.push:
		return time.Since(pushed) > requestGap
	case rq.digest == "":
		return true
	}
	n := rq.asked()
	if subject, ok := n.Subject(); ok {
		n = subject
	}
	return !m.names.GrantedWithin(rq.Auth, n, pullTTL)
}

// Drain makes the mirror refuse new pulls and pushes with a 503. Those that have begun go on.
func (m *Mirror) Drain() {
	m.drain.mu.Lock()
	defer m.drain.mu.Unlock()
	m.drain.started = true
	m.drain.stop()
}

// DrainForRestart is like Drain, but refuses only clients that could not resume at the next process.
func (m *Mirror) DrainForRestart() {
	m.drain.mu.Lock()
	defer m.drain.mu.Unlock()
	m.drain.restarting = true
	m.drain.stop()
}

// Finish waits until clients have finished the pulls and pushes that have begun, or until ctx ends.
// Call Drain or DrainForRestart before.
func (m *Mirror) Finish(ctx context.Context) {
	poll := time.NewTicker(requestGap / 20)
	defer poll.Stop()
	for m.Stats().Active > 0 || m.drain.underWay() {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
	}
}
