package mirror

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/internal/overdue"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/names"
)

// A download may hang for meshd alone, for example in a firewall. The mirror cannot tell that from
// a registry that is slow for everybody. So if a blob does not begin, the mirror causes a
// failover: it fails the request, and containerd asks its next mirror or the registry.
//
// A client that returns for the same blob has found no better source, and may wait twice as long.
// containerd returns at once if meshd is the last host in its list.

const (
	// failoverTimeout is how long a client waits for a blob's first byte before a failover. With
	// the early header, the client thus waits about twice as long as containerd would by itself.
	failoverTimeout = 2 * headerTimeout
	// minFailoverTimeout applies instead just after a failover in the same repository. Clients fetch
	// a few layers at a time, and would otherwise lose failoverTimeout for each batch.
	minFailoverTimeout = 2 * time.Second
	// lastFailoverTimeout applies if the client may have no other source, so that a failover would fail
	// its pull. By then little is lost: containerd cancels a pull after 5 minutes without progress.
	lastFailoverTimeout = 5*time.Minute - headerTimeout
)

// errFailover is no outage, so that containerd is not asked to try again with its credentials.
var errFailover = fmt.Errorf("%w: %w", content.ErrStall, oci.NoOutage("the client should try its next source"))

// asksMirror reports whether containerd has sent a request because meshd is in its list of mirrors.
// The proxy adds ns to r.URL only.
func asksMirror(r *http.Request) bool { return strings.Contains(r.RequestURI, "ns=") }

// withOwnWay tells the resolver whether the client asks the registry itself if the request fails.
func withOwnWay(r *http.Request, rq request) *http.Request {
	switch {
	case asksMirror(r):
		return r.WithContext(names.WithOwnWay(r.Context()))
	case rq.endpoint != endpointManifest: // other clients choose their source at the manifest
	case rq.query.Has("ns"): // such as the clients of the proxy, which have no other way
	case rq.client == hostmirrors.Docker, podmanAgent.MatchString(r.UserAgent()):
		return r.WithContext(names.WithLikelyOwnWay(r.Context()))
	}
	return r
}

// podmanAgent matches the User-Agent of podman, Buildah and CRI-O.
var podmanAgent = regexp.MustCompile(`^(?i:containers|libpod|podman|buildah|cri-o)/`)

// failovers remembers recent failovers. It is safe for concurrent use.
type failovers struct {
	requests     *lru.Cache[salted.Hash, failover] // by delivery.key
	repositories *lru.Cache[oci.Ref, time.Time]    // the time of the last failover
}

type failover struct {
	at     time.Time
	waited time.Duration
}

func newFailovers() failovers {
	return failovers{lrucache.New[salted.Hash, failover](maxLateRequests), lrucache.New[oci.Ref, time.Time](maxLateRequests)}
}

// begin returns how long a new request may wait. If its client has returned after a failover, other
// requests for the repository get their full time again.
func (h failovers) begin(key salted.Hash, ref oci.Ref) time.Duration {
	if last, _ := h.requests.Get(key); time.Since(last.at) < content.OriginTimeout {
		h.repositories.Remove(ref)
		return 2 * max(last.waited, failoverTimeout)
	}
	if at, _ := h.repositories.Get(ref); time.Since(at) < failoverTimeout {
		return minFailoverTimeout
	}
	return failoverTimeout
}

// add records the failover of a request that has waited for the given time.
func (h failovers) add(key salted.Hash, ref oci.Ref, waited time.Duration) {
	h.requests.Add(key, failover{time.Now(), waited})
	h.repositories.Add(ref, time.Now())
}

// scheduleFailover calls cancel with errFailover when the client should try its next source. Stop
// the timer at the first byte and at the end of the request.
func (d *delivery) scheduleFailover(began time.Time, cancel context.CancelCauseFunc) *overdue.Timer {
	if !asksMirror(d.r) {
		return nil
	}
	key, ref := d.key(), d.rq.Ref
	timeout := d.m.failovers.begin(key, ref)
	if wanted := d.r.Header.Get("Range"); wanted != "" && wanted != "bytes=0-" {
		// For a later chunk of a layer, containerd asks another host only after a body has been cut.
		timeout = max(timeout, failoverTimeout)
	}
	if d.m.origin.HasOwnRoute(ref.Registry) || d.m.names.Away(ref) {
		timeout = max(timeout, lastFailoverTimeout)
	}
	return overdue.After(max(timeout-time.Since(began), minFailoverTimeout), d.isFailoverUseless, func() {
		d.m.failovers.add(key, ref, timeout)
		cancel(errFailover)
	})
}

// isFailoverUseless reports whether the client would do no better by itself, because this host has
// no egress or the client would have to queue too.
func (d *delivery) isFailoverUseless() bool {
	return d.m.origin.Tunnelled(d.rq.Ref.Registry) || d.m.content.IsQueued(d.r.Context(), d.rq.Ref)
}
