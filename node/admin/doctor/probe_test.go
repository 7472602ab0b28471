package doctor

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
)

func TestProbeNoticesAChangedPasswordAtOnce(t *testing.T) {
	var changed atomic.Bool
	var failed atomic.Int64
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/token" && !changed.Load():
			_, _ = io.WriteString(w, `{"token": "valid", "expires_in": 1800}`)
		case r.Header.Get("Authorization") == "Bearer valid":
			w.WriteHeader(http.StatusNotFound)
		default:
			if _, _, sent := r.BasicAuth(); sent {
				failed.Add(1)
			}
			w.Header().Set("Www-Authenticate", `Bearer realm="http://`+r.Host+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer registry.Close()
	client, err := origin.New(origin.Config{Registries: []origin.Registry{{Host: "harbor.test", URL: registry.URL}}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	n := Node{Origin: client, HasProxy: func() bool { return false }, Proxied: func(string) bool { return false }}
	for _, want := range []Obstacle{NoObstacle, WrongPassword, WrongPassword} {
		if got := n.Probe(t.Context(), Probe{Registry: "harbor.test", Authorization: "Basic YTpi"}); got.Obstacle != want {
			t.Errorf("got %+v, want the obstacle %q", got, want)
		}
		changed.Store(true)
	}
	if failed.Load() != 1 {
		t.Errorf("%d failed logins, want 1", failed.Load())
	}
}
