package preheat

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

func TestPublicImageNeedsNoValidPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("open", "1", "one")
		r.own = "Bearer expired"
		r.Intercept(origintest.Manifests, func(w http.ResponseWriter, q *http.Request, next http.Handler) {
			if q.Header.Get("Authorization") != "" {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			next.ServeHTTP(w, q)
		})
		n := startNodes(t, r, twoZones...)[0]
		if j := n.await(t, n.create(t, Request{Image: image(t, "open:1")}).ID); j.State != Succeeded {
			t.Errorf("%+v", j)
		}
		if _, err := n.Digest(t.Context(), image(t, "open:1"), true); err != nil {
			t.Error(err)
		}
	})
}
