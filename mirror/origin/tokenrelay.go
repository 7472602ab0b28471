package origin

import (
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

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

// AdoptToken makes pulls with a login use the token that a client has just got for it. Older tokens
// are not used again, so the registry decides by the account's current rights. If value is "", the
// next pull fetches one.
//
// A client must not choose the token that decides what is public. So the node's anonymous token is
// dropped instead of replaced, and the node fetches a new one itself.
func (c *Client) AdoptToken(ref oci.Ref, login, value string, life time.Duration) {
	registry, err := canonicalRegistry(ref.Registry)
	if err != nil {
		return
	}
	pull := access{registry: registry, repository: ref.Repository}
	var adopted token
	if isToken(value) {
		adopted = token{header: "Bearer " + value, requested: time.Now(), expires: time.Now().Add(life - life/10)}
		c.tokens.drop(pull)
	}
	if cred := newCredential(login); cred.basic {
		pull.cred = cred.id
		c.tokens.drop(pull)
		c.tokens.expects.Add(pull, expectation{adopted: &adopted})
	}
}

// TokenRealm returns the URL of the token server in a registry's challenge, "" if it names none.
func TokenRealm(h http.Header) string {
	params, _ := bearerChallenge(h.Values("Www-Authenticate"))
	return params["realm"]
}
