package origin

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestOnlyAHostWithoutConnectionsCountsAsUnreached(t *testing.T) {
	const slow = 5 * time.Second
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		f.lookup = slow
		f.serve("https://hub.test", "10.0.0.1", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") })
		c := f.client(Config{})
		for _, step := range []struct {
			name        string
			pause, took time.Duration
			unreached   bool
		}{
			{"the first request", 0, connectPatience, true},
			{"the next one of the same pull", 0, leastPatience, true},
			{"after their dials have succeeded", time.Hour, slow, false},
		} {
			time.Sleep(step.pause)
			began := time.Now()
			ctx, leave := context.WithCancel(t.Context())
			resp, err := c.Do(WhenUnreached(ctx, leave), Request{Ref: oci.Ref{Registry: "hub.test", Repository: "x"}, Path: "manifests/v1"})
			if err == nil {
				resp.Body.Close()
			}
			if (err != nil) != step.unreached || time.Since(began) != step.took {
				t.Errorf("%s: after %v: %v", step.name, time.Since(began), err)
			}
			leave()
		}
		time.Sleep(time.Minute) // both ends may write their TLS goodbye into the pipe, until that times out
	})
}
