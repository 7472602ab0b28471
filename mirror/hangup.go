package mirror

import (
	"crypto/tls"
	"errors"
	"net/http"

	"github.com/meshd-project/meshd/mirror/names"
)

// shouldHangUp reports whether a request of Docker has failed only because the node lacks something
// that Docker may have: a proxy, or a CA. Docker would report our status in place of the registry's
// "not found" (challenge.go). It does not do that with a closed connection.
func (m *Mirror) shouldHangUp(r *http.Request, rq request, err error) bool {
	isDocker := isBuildKit(r) || isDockerd(r) && usesContainerdResolver(r)
	if !isDocker || !asksMirror(r) || !resolvesImage(r, rq) {
		return false
	}
	var untrusted *tls.CertificateVerificationError
	return errors.As(err, &untrusted) || errors.Is(err, names.ErrNeedsProxy) || m.origin.BlockedFor(rq.Ref.Registry) > 0
}

// hangUp closes the connection without a response, and reports whether that was possible.
func hangUp(w http.ResponseWriter) bool {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
