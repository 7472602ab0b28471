package origin

import (
	"net/http"
	"net/netip"
	"net/url"

	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

// endpoint is a registry and how to reach it.
type endpoint struct {
	name       string
	base       *url.URL // of the API; ends with /v2 or /v2/PREFIX
	configured bool
	allowHTTP  bool // may refer to http URLs
	httpBlobs  bool // may refer to http URLs for blobs also through a proxy

	proxies    *route.Proxies
	tunnels    *tunnels          // nil without Config.Tunnel
	unverified bool              // certificates are not checked
	instead    http.RoundTripper // Config.Transport

	connections func() connections // uses the present certificates
	addresses   []*address         // of a configured registry, base among them
	settings    Registry           // of a configured registry
	insecure    *insecureRegistry  // nil unless the host's runtimes count the registry as insecure
}

// newEndpoint returns the endpoint of a registry with the settings r.
func newEndpoint(cfg Config, dial dialer, name string, r Registry) (*endpoint, error) {
	base, err := r.base(name)
	if err != nil {
		return nil, err
	}
	addresses, err := r.addresses(name)
	if err != nil {
		return nil, err
	}
	made, err := renewed.New(r.connector(dial, hostmirrors.Access{}), r.files()...)
	if err != nil {
		return nil, err
	}
	ep := &endpoint{
		name: name, base: base, configured: true, allowHTTP: r.Insecure || base.Scheme == "http", httpBlobs: r.HTTPStorage,
		proxies: cfg.Proxies, unverified: r.Insecure, instead: cfg.Transport,
		connections: made.Get, addresses: addresses, settings: r,
	}
	if r.Proxy != "" {
		if ep.proxies, err = cfg.Proxies.Through(r.Proxy); err != nil {
			return nil, err
		}
	}
	return ep, nil
}

// endpoint returns how to reach a registry. One that is not configured is at its default address.
// Callers that send requests add the host's settings with withHostAccess.
func (c *Client) endpoint(registry string) (*endpoint, error) {
	name, err := canonicalRegistry(registry)
	if err != nil {
		return nil, err
	}
	if ep := c.configured[name]; ep != nil {
		return ep, nil
	}
	return &endpoint{
		name: name, base: defaultBase(name), proxies: c.cfg.Proxies, tunnels: c.tunnels, instead: c.cfg.Transport,
		connections: func() connections { return connections{all: c.defaultTransports} },
	}, nil
}

func (ep *endpoint) closeIdle() {
	ep.connections().closeIdle()
	if ep.insecure != nil {
		ep.insecure.unchecked.closeIdle()
	}
}

// ownKinds returns which kinds of addresses the registry itself may have.
func (ep *endpoint) ownKinds() addressKinds {
	if !ep.configured {
		return public | private
	}
	kinds := public | private | loopback
	if ip, err := netip.ParseAddr(ep.base.Hostname()); err == nil {
		kinds |= kindOf(ip)
	}
	return kinds
}

// otherKinds returns which kinds of addresses are allowed for the other hosts that the registry
// refers to, by a redirect or as its token server. ownKind is the kind of the registry's own
// address.
func (ep *endpoint) otherKinds(ownKind addressKinds) addressKinds {
	switch {
	case ep.configured:
		return public | private | ownKind
	case ownKind == private:
		return public | private
	}
	return public
}
