package proxy

import (
	"net/http"
	"slices"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	challengeHeader = "Www-Authenticate"
	// ownTokenPath is where clients get tokens if the registry's token server is not known. The
	// paths below it stand for token servers on other hosts. No repository has such a name.
	ownTokenPath = "/v2/_meshd/token"
)

// challengeKey identifies the anonymous request that a remembered challenge has answered.
type challengeKey struct {
	client     string // relay.client
	local      bool
	repository string // "" for a ping
}

// ping responds to GET /v2/, by which clients learn how to log in, or check a login.
func (x relay) ping(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") == "" {
		return x.challenge(r, "")
	}
	resp, err := x.transport.RoundTrip(r)
	refused := err == nil && isChallenge(resp.StatusCode) && origin.TokenRealm(resp.Header) == ""
	if refused && !x.refusesAllLogins(r.Context()) {
		x.noteRefusal("", r.Header.Get("Authorization"))
	}
	return resp, err
}

// refusedPull responds to a pull for which the mirror wants other credentials.
func (x relay) refusedPull(r *http.Request) (*http.Response, error) {
	if mirror.IsBuilder(r) && x.local {
		return x.challengeBuilder(r)
	}
	if r.Header.Get("Authorization") == "" {
		repository, _ := mirror.Pulled(r)
		return x.challenge(r, repository)
	}
	resp, err := x.transport.RoundTrip(r)
	if err == nil && isChallenge(resp.StatusCode) {
		x.watchTokenServer(r, resp.Header)
	}
	return resp, err
}

// challenge returns the registry's response to a request without credentials. In an outage it
// returns the registry's last challenge. If it knows none, it returns a challenge that leads to
// ownTokenPath.
func (x relay) challenge(r *http.Request, repository string) (*http.Response, error) {
	key := challengeKey{x.client.String(), x.local, repository}
	last, known := x.challenges.Get(key)
	timeout := shortTimeout
	if !known {
		last = []string{x.ownChallenge(repository)}
		timeout = longTimeout
	}
	if x.cfg.Access.Away(x.ref(repository)) {
		return challengeResponse(last...), nil
	}
	resp, err := try(x.transport.RoundTrip, r, timeout)
	switch {
	case err != nil:
		return nil, err
	case resp == nil:
		return challengeResponse(last...), nil
	case resp.StatusCode == http.StatusOK && repository == "":
		x.challenges.Add(key, nil)
	case isChallenge(resp.StatusCode) && resp.Header.Get(challengeHeader) != "":
		watched := x.watchTokenServer(r, resp.Header)
		if watched {
			x.challenges.Add(key, slices.Clone(resp.Header[challengeHeader]))
		}
	}
	return resp, nil
}

func (x relay) ownChallenge(repository string) string {
	c := `Bearer realm="` + x.client.String() + ownTokenPath + `",service="meshd"`
	if repository != "" {
		c += `,scope="repository:` + repository + `:pull"`
	}
	return c
}

// challengeResponse returns a 401. Without challenges it returns the 200 of an open registry.
func challengeResponse(challenges ...string) *http.Response {
	if len(challenges) == 0 {
		return ownResponse(http.StatusOK, "{}")
	}
	resp := ownResponse(http.StatusUnauthorized, `{"errors":[{"code":"UNAUTHORIZED","message":"authentication required"}]}`)
	resp.Header[challengeHeader] = challenges
	return resp
}
