package mirror

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
)

func TestOnlyHarborSeesOnePullEachDay(t *testing.T) {
	for service, daily := range map[string]int64{"harbor-registry": 1, "other": 0} {
		t.Run(service, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				img := w.addImage(w.origin.repo("h.example", "app"), "v1", 10)
				var gets atomic.Int64
				w.restartWith(t, Config{}, origin.Config{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
					resp, err := w.origin.RoundTrip(r)
					if err != nil {
						return nil, err
					}
					resp.Header.Set("WWW-Authenticate", `Bearer realm="https://h.example/token",service="`+service+`"`)
					if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") && resp.StatusCode == http.StatusOK {
						gets.Add(1)
					}
					return resp, nil
				})})
				for day, pull := range []struct {
					method, reference string
					gets              int64
				}{
					{http.MethodGet, "v1", 1},
					{http.MethodGet, "v1", daily},
					{http.MethodGet, img.manifest.String(), daily},
					{http.MethodHead, "v1", 0},
				} {
					for range 3 {
						wantStatus(t, w.do(pull.method, "/v2/h.example/app/manifests/"+pull.reference), http.StatusOK)
						time.Sleep(8 * time.Hour) // of the fake clock, which starts at midnight
					}
					if got := gets.Swap(0); got != pull.gets {
						t.Errorf("day %d: %d GETs, want %d", day, got, pull.gets)
					}
				}
			})
		})
	}
}

func TestRefusedReportCountsInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const target = "/v2/h.example/app/manifests/v1"
		w := newWorld(t, Config{})
		w.addImage(w.origin.repo("h.example", "app"), "v1", 10)
		var blocked, down atomic.Bool
		w.restartWith(t, Config{}, origin.Config{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
			resp, err := w.origin.RoundTrip(r)
			if err != nil || down.Load() {
				return nil, errNoRoute
			}
			resp.Header.Set("WWW-Authenticate", `Bearer realm="https://h.example/token",service="harbor-registry"`)
			if blocked.Load() && r.Method == http.MethodGet {
				resp.StatusCode = http.StatusPreconditionFailed
			}
			return resp, nil
		})})
		wantStatus(t, w.do(http.MethodGet, target), http.StatusOK)
		time.Sleep(24 * time.Hour) // of the fake clock
		blocked.Store(true)
		wantStatus(t, w.do(http.MethodGet, target), http.StatusOK)
		synctest.Wait()
		down.Store(true)
		wantStatus(t, w.do(http.MethodGet, target), http.StatusBadGateway)
	})
}
