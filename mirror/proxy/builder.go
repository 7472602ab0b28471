package proxy

import (
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/origin"
)

// BuildKit lets its client fetch tokens, and that client does not use the daemon's proxy. So the
// proxy can neither see these tokens being issued nor issue its own. But after a Basic challenge,
// the daemon itself sends the user and password.
const basicChallenge = `Basic realm="meshd"`

// challengeBuilder is refusedPull for BuildKit. In an outage it asks for the password with a Basic
// challenge. A client that has only a token cannot respond to that. So at other times it asks for
// the password only if the token server takes nothing but passwords, and the operator has chosen
// the registry with setup.
func (x relay) challengeBuilder(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") != "" {
		return x.refuseBuilder(r)
	}
	repository, manifest := mirror.Pulled(r)
	if !isChallenge(x.mirrorStatus) || x.cfg.Access.LimitedWithoutLogin(x.ref(repository)) {
		return x.transport.RoundTrip(r) // a build without a password would report a 401 as its error
	}
	if x.cfg.Access.Away(x.ref(repository)) {
		return challengeResponse(basicChallenge), nil
	}
	resp, err := try(x.transport.RoundTrip, r, 2*longTimeout) // BuildKit waits for 30 s
	switch {
	case err != nil:
		return nil, err
	case resp == nil:
		return challengeResponse(basicChallenge), nil
	case !isChallenge(resp.StatusCode), !manifest: // a push begins with blobs
		return resp, nil
	}
	server := x.tokenServerIn(resp.Header)
	if server != nil && x.bySetup && x.kindOf(r, server) == passwordsOnly {
		resp.Header.Set(challengeHeader, basicChallenge)
	}
	return resp, nil
}

// refuseBuilder returns the registry's response to credentials that have failed at the mirror. A
// password is not sent again: the registry may not have asked for it.
func (x relay) refuseBuilder(r *http.Request) (*http.Response, error) {
	sent := r.Clone(r.Context())
	if _, _, basic := r.BasicAuth(); basic {
		sent.Header.Del("Authorization")
	}
	resp, err := x.transport.RoundTrip(sent)
	if err == nil {
		leaveBasic(r, resp)
	}
	return resp, err
}

// leaveBasic makes BuildKit go on with tokens if its password was of no use. BuildKit changes the
// scheme only if the challenge has an error.
func leaveBasic(r *http.Request, resp *http.Response) {
	_, _, basic := r.BasicAuth()
	if !basic || !mirror.IsBuilder(r) || origin.TokenRealm(resp.Header) == "" {
		return
	}
	for i, c := range resp.Header[challengeHeader] {
		if !strings.Contains(c, "error=") {
			resp.Header[challengeHeader][i] += `,error="invalid_token"`
		}
	}
}
