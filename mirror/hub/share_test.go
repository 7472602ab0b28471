package hub

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/mirror"
)

// hangingHub never answers about repositories that have the word hangs. It implements
// http.RoundTripper.
type hangingHub struct {
	end     chan struct{}
	waiting atomic.Int32
}

func (h *hangingHub) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "hangs") {
		h.waiting.Add(1)
		<-h.end
		return nil, errors.New("late")
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

// Requests that hang use up the share of their repository, not all connections of the port.
func TestHangingRepositoryLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		far := &hangingHub{end: make(chan struct{})}
		defer close(far.end)
		h := New(Config{URL: &url.URL{Scheme: "https", Host: "hub.example"}, Transport: far}, newResolver(t, mirror.Config{}, nil), nil)
		get := func(repository string) int {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, Prefix+"/"+repository+"/resolve/main/file", nil))
			return w.Code
		}
		for range maxRequests {
			go get("org/hangs")
		}
		synctest.Wait()
		if code := get("org/other"); code != http.StatusOK || far.waiting.Load() != maxRepositoryRequests {
			t.Errorf("status %d while %d requests wait", code, far.waiting.Load())
		}
	})
}
