package clients

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// A node is killed and starts again between two layers of a private image. containerd goes on with
// the token that it has.
func TestPrivatePullSurvivesRestart(t *testing.T) {
	t.Parallel()
	harness.EachGeneration(t, testPrivatePullSurvivesRestart)
}

func testPrivatePullSurvivesRestart(t *testing.T, g harness.Generation) {
	m, _ := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.SeedIn("east"))
	node := m.Nodes[0]
	img := m.Registry.PushImage(t, "team/app", 1, 100_000, 100_000, 100_000)
	mirror := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.Mirror()})
	var mu sync.Mutex // held during each request, so that none is cut
	restarted := false
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if !restarted && strings.HasSuffix(r.URL.Path, img.Blobs()[2].Digest.String()) {
			restarted = true
			node.Kill()
			node.Start(t)
		}
		mirror.ServeHTTP(w, r)
	}))
	defer front.Close()
	err := g.StartContainerd(t).Pull(t, harness.WithGuardedHost(img), front.Listener.Addr().String(), "",
		"--user", harness.User+":"+harness.Password)
	if err != nil || !restarted {
		t.Errorf("%v, restarted: %v", err, restarted)
	}
}
