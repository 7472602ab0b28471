package origin

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPatientRequestForARange(t *testing.T) {
	const never = time.Hour
	for name, row := range map[string]struct {
		ping, ranges, plain time.Duration // until the answer
		took                time.Duration
		ranged              bool
		worked, limited     bool // lately a range has worked, or a download was refused
		err                 error
	}{
		"the registry is slow":     {ranges: 3 * time.Minute, plain: 3 * time.Minute, took: 3 * time.Minute, ranged: true},
		"it never answers a range": {ranges: never, took: rangeWait + rangeGrace},
		"it answers other ranges":  {ranges: never, worked: true, took: longRangeWait + rangeGrace},
		"it limits downloads":      {ranges: time.Minute, limited: true, took: time.Minute, ranged: true},
		"it never sends the blob":  {ranges: never, plain: never, took: 10 * time.Minute, err: ErrTimeout},
		"it answers nothing":       {ping: never, ranges: never, plain: never, took: headerTimeout, err: ErrTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				var running atomic.Int32
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					running.Add(1)
					defer running.Add(-1)
					wait := row.plain
					if r.URL.Path == "/v2/" {
						wait = row.ping
					} else if r.Header.Get("Range") != "" {
						wait = row.ranges
					}
					select {
					case <-time.After(wait):
						serveBlob(w, r)
					case <-r.Context().Done():
					}
				})
				r, begun := wholeBlob(), time.Now()
				r.Length, r.Patience = 10, 10*time.Minute
				c := f.client(plain())
				if ep, _ := c.endpoint(r.Ref.Registry); row.worked {
					c.unsupported.works(&query{ep: ep}, rangeRequest)
				} else if row.limited {
					c.limits.refusedAt.Add(ep.name, time.Now())
				}
				b, err := c.Blob(t.Context(), r)
				if !errors.Is(err, row.err) || time.Since(begun) != row.took {
					t.Fatalf("%v after %v, want %v after %v", err, time.Since(begun), row.err, row.took)
				}
				if err != nil {
					return
				}
				b.Close()
				if synctest.Wait(); b.Ranged != row.ranged || b.Ranged && running.Load() > 0 {
					t.Errorf("ranged: %v; %d requests go on", b.Ranged, running.Load())
				}
			})
		})
	}
}
