package origin

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

const (
	// dialTimeout is how long connecting may take, name resolution included. That alone takes 5 s for
	// each DNS server that does not answer. The TLS handshake may take as long again.
	dialTimeout = 15 * time.Second
	// headerTimeout is how long one attempt waits for the first byte. That includes redirects,
	// tokens and the wait for a free connection. The timeout is shorter if another address or
	// another request can follow. It is longer if the caller allows that (BlobRequest.Patience)
	// and the registry responds at /v2/.
	headerTimeout = 15 * time.Second
	// resendTime is how long a request may take before it is sent again, in case it was lost.
	resendTime = 20 * time.Second
	// idleTimeout is how long a Read of a body waits for the next byte.
	idleTimeout = 15 * time.Second

	// maxAttempts is how often a request is sent. A body that breaks off is not requested again.
	maxAttempts = 3
	// backoff is the mean wait before the second attempt. The wait triples before each further one,
	// and differs at random by up to half.
	backoff = 200 * time.Millisecond
	// maxRetryAfter is the longest Retry-After to wait for; a longer one is returned to the caller.
	maxRetryAfter = 10 * time.Second

	// maxConns is the most connections to one host for blobs. All other requests may have as many
	// again. Package mirror admits no more requests than that for one registry, so requests that
	// hang cannot block others.
	maxConns = 1536

	userAgent = "meshd" // for requests without a client's User-Agent (agent.go)
)

// Config says how to reach registries.
type Config struct {
	// Registries are those that need settings. All others are at https://NAME, and docker.io is at its
	// API host.
	Registries []Registry
	// Tunnel carries connections through seeds, as an alternative to direct connections. Requests
	// through a proxy do not use it. Default nil: there is no tunnel.
	Tunnel Tunnel
	// LoginTurns is asked before the operator's credentials are sent. Default nil: the node does
	// not coordinate its logins with other nodes.
	LoginTurns LoginTurns
	// Proxies says which requests go through a proxy. Default nil: none.
	Proxies *route.Proxies
	// Names says how host names are resolved. Default: as usual.
	Names route.HostNames
	// HostMirrors returns the mirrors that a runtime of this host has for a registry. Default nil: none.
	HostMirrors func(registry string, runtime hostmirrors.Runtime) []hostmirrors.Mirror
	// HostAccess returns how the runtime with a User-Agent connects to a registry. For an unknown
	// agent, or "", it merges all runtimes of this host. Registries takes precedence. Default nil:
	// with TLS and the system's authorities.
	HostAccess func(registry, agent string) hostmirrors.Access
	// ClientHasProxy reports whether the runtime with a User-Agent has a proxy that it has not
	// given to this node. Default nil: none has.
	ClientHasProxy func(agent string) bool

	// Transport, for tests, answers all requests in place of the network.
	Transport http.RoundTripper
	// Network, if set, carries the connections in place of the kernel. It reaches no real host, so the
	// kinds of addresses are not checked on it.
	Network sockets.Network

	attempts int // instead of maxAttempts, for tests
}

// Validate reports all errors in c. It does not read the files that c names.
func (c Config) Validate() error {
	var errs []error
	hosts := make(map[string]string)
	for _, r := range c.Registries {
		if err := r.validate(); err != nil {
			errs = append(errs, err)
			continue
		}
		name, _ := canonicalRegistry(r.Host)
		if other, twice := hosts[name]; twice {
			errs = append(errs, fmt.Errorf("%s is given twice, also as %s", r.Host, other))
		}
		hosts[name] = r.Host
	}
	return errors.Join(errs...)
}

// base returns the URL of the registry's API, without a slash at its end.
func (r Registry) base(name string) (*url.URL, error) {
	if r.URL == "" {
		return defaultBase(name), nil
	}
	return ParseAddress(r.URL)
}
