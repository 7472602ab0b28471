package mirror

import (
	"context"
	"net/http"
	"time"
)

// If the registry limits anonymous requests, a client is challenged before it gets an earlier
// version of a tag, because its login would get the current one. But BuildKit lets the docker
// command fetch tokens, and in a CI job's container that command cannot reach the mirror. The build
// then goes on to the registry, and never comes back.
//
// A job without a login fails there, and a job with one gets the current version. Their requests to
// the mirror are the same. So the challenge is left out only if no login could get anything newer.

// limitCheckTimeout is how long a build waits for limitsBeforeLogin.
const limitCheckTimeout = 2 * time.Second

// buildGainsNothingByLogin reports whether BuildKit should get the cached manifest without a
// challenge, after the registry has limited the anonymous request for it.
func (m *Mirror) buildGainsNothingByLogin(r *http.Request, rq request) bool {
	switch {
	case !IsBuilder(r), rq.endpoint != endpointManifest:
		return false
	case rq.tag == "": // a digest means the same to everybody
		return true
	case m.logins.Any(): // the builder may have a login for the mirror's name
		return false
	}
	return m.limitsBeforeLogin(r, rq)
}

// limitsBeforeLogin reports whether the registry responds with a 429 to the first request of a
// direct pull. That request has no token, so the client never gets to use its login.
func (m *Mirror) limitsBeforeLogin(r *http.Request, rq request) bool {
	base, transport, err := m.origin.Direct(rq.Ref.Registry)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(r.Context(), limitCheckTimeout)
	defer cancel()
	target := base.JoinPath("v2", rq.Ref.Repository, "manifests", rq.tag)
	head, err := http.NewRequestWithContext(ctx, http.MethodHead, target.String(), nil)
	if err != nil {
		return false
	}
	head.Header.Set("Accept", acceptOf(r.Header))
	head.Header.Set("User-Agent", r.UserAgent())
	resp, err := transport.RoundTrip(head)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusTooManyRequests
}
