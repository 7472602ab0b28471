package origin

import (
	"context"
	"net/http"
	"testing"
)

// TestUserAgent: a registry sees the User-Agent of the client, then that of the client that it has
// admitted, until it refuses that.
func TestUserAgent(t *testing.T) {
	f := newMemNetwork(t)
	var got string
	status := http.StatusOK
	f.serve("http://reg.test:5000", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		got = r.UserAgent()
		w.WriteHeader(status)
	})
	c := f.client(Config{Registries: []Registry{{Host: "reg.test", URL: "http://reg.test:5000"}}})
	docker, curl := WithUserAgent(t.Context(), "docker/20"), WithUserAgent(t.Context(), "curl/8")
	for i, step := range []struct {
		ctx    context.Context
		status int
		want   string
	}{
		{t.Context(), 200, "meshd"},
		{curl, 403, "curl/8"},
		{t.Context(), 200, "meshd"},
		{docker, 200, "docker/20"},
		{t.Context(), 200, "docker/20"},
		{curl, 403, "docker/20"},
		{curl, 200, "curl/8"},
		{t.Context(), 200, "curl/8"},
	} {
		status = step.status
		resp, err := c.Do(step.ctx, Request{Ref: testRef, Path: "manifests/v1"})
		if err == nil {
			resp.Body.Close()
		}
		if got != step.want {
			t.Errorf("step %d: %q, want %q", i, got, step.want)
		}
	}
}
