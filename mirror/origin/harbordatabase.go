package origin

import (
	"context"
	"net/http"
	"net/url"

	"github.com/meshd-project/meshd/internal/oci"
)

// Harbor cannot look up accounts without its database, so it treats each client as anonymous. With
// cache.enabled it still knows its projects, and refuses a private one with an ordinary 401. Only
// a request for a project that is not in its cache shows the outage.

// uncachedManifest is in a project that does not exist, so Harbor has to ask its database.
const uncachedManifest = "meshd-no-such-project/meshd/manifests/latest"

// mayHideOutage reports whether the response is a 401 that Harbor may send to valid credentials.
func (a *answer) mayHideOutage() bool {
	return a.fromHarbor && a.StatusCode == http.StatusUnauthorized && a.verdict() == oci.Refused
}

// lacksDatabase reports whether a Harbor has lost its database. The request has a token that allows
// nothing, so it is no failed login of any account.
func (c *Client) lacksDatabase(ctx context.Context, ep *endpoint) bool {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	u := &url.URL{Scheme: ep.base.Scheme, Host: ep.base.Host, Path: ep.realPath(apiRoot+"/") + uncachedManifest}
	q := &query{ep: ep, method: http.MethodGet, url: u}
	a, err := c.sendOnce(ctx, q, hop{url: u, allowed: ep.ownKinds()}, "Bearer none")
	if err != nil {
		return false
	}
	defer a.drain()
	return a.StatusCode == http.StatusUnauthorized && a.verdict() == oci.Down
}
