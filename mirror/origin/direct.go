package origin

import (
	"net/http"
	"net/url"
)

// Direct returns the URL of a registry's host, and a transport for requests that have to reach the
// registry unchanged. The transport follows no redirect, answers no challenge, does not retry, and
// bounds only the time to connect. It refuses requests to any other host. Callers find the API at
// /v2/, wherever the registry has it (apipath.go).
func (c *Client) Direct(registry string) (*url.URL, http.RoundTripper, error) {
	ep, err := c.endpoint(registry)
	if err != nil {
		return nil, nil, err
	}
	return &url.URL{Scheme: ep.base.Scheme, Host: ep.base.Host}, recognizingTransport{direct{c.withHostAccess(ep)}, c.pulls}, nil
}

// direct is the transport that Client.Direct returns.
type direct struct{ ep *endpoint }

// RoundTrip implements http.RoundTripper.
func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	if !sameOrigin(r.URL, d.ep.base) {
		return nil, ErrRefused
	}
	w, err := d.ep.wayTo(r.Context(), r.URL, d.ep.ownKinds(), false)
	if err != nil {
		return nil, err
	}
	at := *r.URL
	at.Path, at.RawPath = d.ep.realPath(at.Path), d.ep.realPath(at.RawPath)
	r = r.Clone(r.Context())
	r.URL = &at
	resp, err := w.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	d.ep.relocate(resp)
	return resp, nil
}
