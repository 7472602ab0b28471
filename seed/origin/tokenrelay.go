package origin

import "net/http"

// RelayToTokenServer sends a request unchanged to the token server that a registry has named, with
// that registry's certificates and proxy. It is for clients on this host, which would otherwise
// send the request themselves. So the server may have a private address.
func (c *Client) RelayToTokenServer(registry string, r *http.Request) (*http.Response, error) {
	ep, err := c.endpoint(registry)
	if err != nil {
		return nil, err
	}
	ep = c.withHostAccess(ep)
	if sameOrigin(r.URL, ep.base) {
		return direct{ep}.RoundTrip(r)
	}
	if err := ep.checkURL(r.URL, false); err != nil {
		return nil, err
	}
	w, err := ep.wayTo(r.Context(), r.URL, public|private, false)
	if err != nil {
		return nil, err
	}
	return w.RoundTrip(r)
}

// TokenRealm returns the URL of the token server in a registry's challenge, "" if it names none.
func TokenRealm(h http.Header) string {
	params, _ := bearerChallenge(h.Values("Www-Authenticate"))
	return params["realm"]
}
