package node

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/meshd-project/meshd/internal/mirroraddr"
)

func TestPasswordsAtThePlainPortAreNoted(t *testing.T) {
	const login, here = "Basic YW5uOnNlY3JldA==", "127.0.0.1:4000"
	for name, row := range map[string]struct {
		method, path, authorization, from, to string
		want                                  bool
	}{
		"a login":                {"GET", "/v2/token", login, here, mirroraddr.Plain, true},
		"a pull secret":          {"POST", "/v2/token", "", here, mirroraddr.Plain, true},
		"the token of a hub":     {"GET", "/a/b/resolve/main/x", "Bearer hf_x", here, mirroraddr.Plain, true},
		"an anonymous pull":      {"GET", "/v2/a/manifests/v1", "Bearer x", here, mirroraddr.Plain, false},
		"podman's empty login":   {"GET", "/v2/token", "Basic Og==", here, mirroraddr.Plain, false},
		"the privileged port":    {"GET", "/v2/token", login, here, mirroraddr.Privileged, false},
		"a client in a network":  {"GET", "/v2/token", login, "172.17.0.2:4000", "172.17.0.1:65001", false},
		"the operator's address": {"GET", "/v2/token", login, here, "127.0.0.1:7000", false},
	} {
		local := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(row.to))
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, local), row.method, row.path, nil)
		r.RemoteAddr = row.from
		r.Header.Set("Authorization", row.authorization)
		w := &passwordWatch{exposed: []string{mirroraddr.Plain}}
		w.note(r)
		if got := w.last.Load() != nil; got != row.want {
			t.Errorf("%s: noted is %v", name, got)
		}
	}
}
