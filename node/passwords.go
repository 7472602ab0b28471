package node

import (
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/config"
)

// passwordWatch remembers when a client on this host last sent a password to a port that any user
// can take while the node is stopped. It is safe for concurrent use.
type passwordWatch struct {
	exposed []string // the addresses with such a port
	last    atomic.Pointer[doctor.ExposedPassword]
}

// newPasswordWatch watches the default addresses. Any other address is the operator's choice.
func newPasswordWatch() *passwordWatch {
	w := &passwordWatch{exposed: []string{mirroraddr.Plain}}
	if mirroraddr.AnyUserMayListen(mirroraddr.PrivilegedPort) {
		w.exposed = append(w.exposed, mirroraddr.Privileged)
	}
	return w
}

// note looks at a request. A nil watch ignores it.
func (w *passwordWatch) note(r *http.Request) {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if w == nil || !ok || !hasPassword(r) || !config.IsLoopback(r.RemoteAddr) {
		return
	}
	for _, addr := range w.exposed {
		if addr == local.String() {
			w.last.Store(&doctor.ExposedPassword{Addr: addr, Time: time.Now()})
		}
	}
}

// hasPassword reports whether a request has a client's own credentials. A bearer token below /v2/
// is none, because the mirror gives those out, also to anonymous clients.
func hasPassword(r *http.Request) bool {
	if user, password, isBasic := r.BasicAuth(); isBasic {
		return user+password != ""
	}
	if strings.HasPrefix(r.URL.Path, "/v2/") {
		return r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/token") // the form has them
	}
	return r.Header.Get("Authorization") != ""
}
