package origin

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// A registry that is slow for each request is not asked from the start again when the GET is sent.
func TestSlowHeadTakesNoLongerThanTheRegistry(t *testing.T) {
	for _, delay := range []time.Duration{5 * time.Second, 10 * time.Second, 25 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newMemNetwork(t)
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/v2/" {
					return
				}
				select {
				case <-time.After(delay):
				case <-r.Context().Done():
				}
				w.Header().Set("Docker-Content-Digest", ourBlob.String())
				_, _ = w.Write(content)
			})
			c := f.client(plain())
			begun := time.Now()
			resp, err := c.Do(t.Context(), Request{Ref: testRef, Method: http.MethodHead, Path: "manifests/v1"})
			if err != nil {
				t.Fatalf("with a delay of %v: %v", delay, err)
			}
			_ = resp.Body.Close()
			if took := time.Since(begun); took > delay+time.Second {
				t.Errorf("the registry took %v, and the HEAD %v", delay, took)
			}
		})
	}
}
