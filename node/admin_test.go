package node

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/api"
)

// During the start only probes are answered. Any other request waits, and only the API of the
// complete node answers it.
func TestAdminRequestsWaitForTheCompleteNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		probes, final, complete := new(api.API), new(api.API), newLate[*api.API]()
		names := map[*api.API]string{probes: "probes", final: "final"}
		routes := onceComplete(func(a *api.API) (routes []admin.Route) {
			for _, path := range []string{"/readyz", "/v1/status", "/v1/peers"} {
				answer := func(http.ResponseWriter, *http.Request) error { return errors.New(names[a] + " " + path) }
				routes = append(routes, admin.Route{Method: http.MethodGet, Path: path, Handle: answer})
			}
			return routes
		}, probes, complete)
		expect := func(r admin.Route, want string, after time.Duration) {
			t.Helper()
			start := time.Now()
			err := r.Handle(httptest.NewRecorder(), httptest.NewRequest(r.Method, r.Path, nil))
			if !strings.Contains(err.Error(), want) || time.Since(start) != after {
				t.Errorf("%s: %q after %v, want %q after %v", r.Path, err, time.Since(start), want, after)
			}
		}
		expect(routes[0], "probes /readyz", 0)
		expect(routes[1], "the node is starting", maxAdminWait)
		time.AfterFunc(time.Second, func() { complete.set(final) })
		expect(routes[1], "final /v1/status", time.Second)
		expect(routes[2], "final /v1/peers", 0)
	})
}
