package histories

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// A public tag has moved, and the mesh has only the earlier image. A challenge would end a build
// that has no password: the proxy turns it into a Basic one.
func TestBuildGetsEarlierVersionWithoutChallenge(t *testing.T) {
	const host = 1
	for name, agent := range map[string]string{
		"BuildKit":     "buildkit/v0.26",
		"Docker 20.10": "containerd/1.4.0+unknown",
	} {
		t.Run(name, func(t *testing.T) {
			inExample(t, fromSeed, func(h *history, c *inMemory) {
				h.play(step{Action: "pull", Repository: "app", Node: host})
				earlier := h.repositories["app"].versions["main"]
				h.play(step{Action: "push", Repository: "app"})
				h.play(step{Action: "manifest", Repository: "app", Node: seed})
				h.play(step{Action: "health", Repository: "app", Choice: 3}) // broken

				q := httptest.NewRequest(http.MethodHead, "/v2/app/manifests/main?ns="+registryHost, nil)
				q.Header.Set("User-Agent", agent)
				resp, err := c.via(host).RoundTrip(q)
				c.must(err)
				defer resp.Body.Close()
				if got := resp.Header.Get("Docker-Content-Digest"); got != earlier {
					h.fail("got %d %.15s, want %.15s", resp.StatusCode, got, earlier)
				}
			})
		})
	}
}
