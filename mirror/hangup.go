package mirror

import (
	"crypto/tls"
	"errors"
	"net/http"
	"regexp"

	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// needsProxy is a query parameter with which the token endpoint refuses every client.
const needsProxy = "needs_proxy"

// shouldHangUp reports whether a request of Docker has failed only because the node lacks something
// that Docker may have: a proxy, or a CA. Docker would report our status in place of the registry's
// "not found" (challenge.go). It does not do that with a closed connection.
func (m *Mirror) shouldHangUp(r *http.Request, rq request, err error) bool {
	isDocker := isBuildKit(r) || isDockerd(r) && usesContainerdResolver(r)
	if !isDocker || !asksMirror(r) || !resolvesImage(r, rq) {
		return false
	}
	if openfiles.Exhausted(err) {
		return false
	}
	var untrusted *tls.CertificateVerificationError
	return errors.As(err, &untrusted) || errors.Is(err, names.ErrNeedsProxy) || m.origin.BlockedFor(rq.Ref.Registry) > 0
}

// leaveErrorToRegistry ends a request for which shouldHangUp is true, and reports whether it
// could. It usually closes the connection. But if the registry then refuses Docker, Docker reports
// the closed connection instead of the refusal. So a Docker that is known to have a proxy gets a
// challenge, which fails with a message that names both possible causes.
func leaveErrorToRegistry(w http.ResponseWriter, r *http.Request, rq request, err error) bool {
	if !isDockerd(r) || HasOwnToken(r.Header) || !errors.Is(err, names.ErrNeedsProxy) {
		return hangUp(w)
	}
	realm := here(r, tokenPath)
	realm.RawQuery = needsProxy
	w.Header().Set("Www-Authenticate", `Bearer realm="`+realm.String()+`",service="`+service+`"`)
	w.WriteHeader(http.StatusUnauthorized)
	return true
}

// isForLocalRegistry reports whether a runtime has asked its mirror for a registry such as
// localhost:5000. The node does not connect to that, and the runtime goes there by itself.
func isForLocalRegistry(r *http.Request, err error) bool {
	return asksMirror(r) && usesContainerdResolver(r) && errors.Is(err, origin.ErrLoopback)
}

// leaveToLocalRegistry makes a runtime go on to the registry. It chooses the response that is
// least likely to hide an error of the registry. This node is not responsible for the pull, so it
// does not count a failure.
func leaveToLocalRegistry(w http.ResponseWriter, r *http.Request, rq request, err error) {
	outcome.Of(r.Context()).Ignored = true
	log.Debugw("leaving a registry on loopback to the client", "ref", rq.Ref.String(), "err", err)
	// Newer resolvers would report a 404 also if the registry is down or refuses the client. Older
	// ones would report a closed connection in place of the registry's "not found".
	if resolvesImage(r, rq) && !oldContainerdAgent.MatchString(r.UserAgent()) && hangUp(w) {
		return
	}
	p := newProblem(http.StatusNotFound)
	p.body = errorBody(notFoundCode(rq.endpoint), rq.target()+"meshd does not mirror a registry on loopback")
	p.write(w, r.Method)
}

// oldContainerdAgent matches the User-Agent of containerd 1.x.
var oldContainerdAgent = regexp.MustCompile(`^containerd/v?1\.`)

// hangUp closes the connection without a response, and reports whether that was possible.
func hangUp(w http.ResponseWriter) bool {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
