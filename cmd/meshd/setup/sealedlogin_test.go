package setup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

func TestOnlySealedLoginGoesToAnotherAddressThanLoopback(t *testing.T) {
	for token, isNewNode := range map[string]bool{clientsetup.SealedLogin + "x": true, "meshd.for-a-day": false} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"token": %q}`, token) }))
		defer node.Close()
		h := host{root: t.TempDir(), addr: hostLoopback + ":65001", local: node.Listener.Addr().String()}
		h.named = namedRegistries{"harbor.test": "Basic " + encodedRobot}
		if err := h.sealLogins(t.Context()); (err == nil) != isNewNode {
			t.Errorf("with the token %s: %v", token, err)
		}
		if _, err := h.hostsOf(h.root, "harbor.test").add(h, nil, position{}); (err == nil) != isNewNode {
			t.Errorf("hosts.toml with %q: %v", h.named["harbor.test"], err)
		}
	}
}
