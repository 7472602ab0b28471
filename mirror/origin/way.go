package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

// way is how a request reaches a host: directly, through a seed, or through a proxy.
type way struct {
	transport *http.Transport
	instead   http.RoundTripper // replaces transport for an insecure registry, and in tests
	proxy     *url.URL          // nil without a proxy
	kind      addressKinds      // of the host behind the proxy; 0 without a proxy
	registry  string            // Target.Registry, if a seed may carry the connection
}

// wayTo returns the way for a request to u, a host that may have the kinds of addresses in allowed.
// It returns an ErrRefused if the request would go through a proxy to another kind of address. blob
// means that the request is for a blob.
func (ep *endpoint) wayTo(ctx context.Context, u *url.URL, allowed addressKinds, blob bool) (way, error) {
	if ep.instead != nil {
		return way{instead: ep.instead}, nil
	}
	if ep.insecure != nil {
		return ep.insecure.wayTo(ctx, u, allowed, blob)
	}
	own := sameOrigin(u, ep.base)
	ts := ep.connections().to(own)
	proxy := ep.proxies.For(u)
	if proxy == nil {
		return ep.wayWithoutProxy(ts, u, transportKey{allowed: allowed, blobs: blob}), nil
	}
	trusted := own || blob && ep.httpBlobs
	addrs, err := ep.proxies.Check(ctx, route.Target{URL: u, Control: allowed.control, Referred: !trusted, Unverified: ep.unverified})
	switch {
	case errors.Is(err, route.ErrUnverified) && blob:
		return way{}, fmt.Errorf("%w: %s://%s through a proxy (option http-storage of the setting registry allows that)", ErrRefused, u.Scheme, clip(u.Host))
	case errors.Is(err, route.ErrUnverified):
		return way{}, fmt.Errorf("%w: %w", ErrRefused, err)
	case err != nil:
		return way{}, err
	}
	// The operator has named the proxy, so it may have any address.
	w := way{transport: ts.Get(transportKey{allowed: public | private | loopback | linkLocal, proxy: *proxy, blobs: blob}), proxy: proxy}
	for _, a := range addrs {
		w.kind |= kindOf(a)
	}
	if len(addrs) == 0 {
		w.kind = public
	}
	return w, nil
}

// HasOwnRoute reports whether this node reaches a registry with a proxy or with settings, which the
// host's other programs may lack.
func (c *Client) HasOwnRoute(registry string) bool {
	ep, err := c.endpoint(registry)
	return err == nil && (ep.configured || ep.proxies.For(ep.base) != nil)
}

// wayWithoutProxy returns the way for a request that uses no proxy. It may lead through a seed
// only if TLS verifies the server. Without that check, any member that calls itself a seed could
// read logins and forge tags.
func (ep *endpoint) wayWithoutProxy(ts *transports, u *url.URL, key transportKey) way {
	if ep.tunnels == nil || u.Scheme != "https" || ep.unverified {
		return way{transport: ts.Get(key)}
	}
	key.tunnels, key.reopened = ep.tunnels, ep.tunnels.egressTo(hostPort(u)) == reopened
	return way{transport: ts.Get(key), registry: hostPort(ep.base)}
}

// RoundTrip implements http.RoundTripper.
func (w way) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.instead != nil {
		return w.instead.RoundTrip(r)
	}
	if w.registry != "" {
		r = r.WithContext(context.WithValue(r.Context(), registryKey{}, w.registry))
	}
	return route.Send(w.transport, r, w.proxy)
}
