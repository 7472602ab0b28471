package hostmirrors

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

const never = time.Hour

// fakeMirror answers probes after one time, and requests for content after another.
type fakeMirror struct {
	probe, content time.Duration
	self           bool
}

func (m fakeMirror) RoundTrip(r *http.Request) (*http.Response, error) {
	if !sleep.For(r.Context(), m.probe) {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	if m.self {
		MarkOwn(w, r)
	}
	w.WriteHeader(http.StatusNotFound)
	return w.Result(), nil
}

// want asks the mirror once, and checks how long that takes and how it ends.
func (m fakeMirror) want(t *testing.T, p *Pulse, took time.Duration, result error) {
	t.Helper()
	began := time.Now()
	err := p.Ask(t.Context(), "https://m.test/cache", m, func(ctx context.Context) bool {
		return sleep.For(ctx, m.content) && m.content == never
	})
	if got := time.Since(began); got != took || !errors.Is(err, result) {
		t.Errorf("got %v after %v, want %v after %v", err, got, result, took)
	}
}

func TestPullsWaitOnlyOnceForAMirrorOfNoUse(t *testing.T) {
	for _, row := range []struct {
		name   string
		mirror fakeMirror
		first  time.Duration
		why    error
	}{
		{"dead", fakeMirror{probe: never, content: never}, doubtTime + probePatience, errSilent},
		{"this node", fakeMirror{content: never, self: true}, doubtTime, errSelf},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := new(Pulse)
				row.mirror.want(t, p, row.first, row.why)
				for range 3 {
					row.mirror.want(t, p, 0, row.why)
					time.Sleep(probeInterval)
				}
				fakeMirror{}.want(t, p, 0, row.why) // it is back, which only the probe finds out
				synctest.Wait()
				fakeMirror{}.want(t, p, 0, nil)
			})
		})
	}
}

func TestPullsWaitForASlowMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(Pulse)
		fakeMirror{content: time.Minute}.want(t, p, time.Minute, nil) // it fetches the content first
		time.Sleep(probeInterval)
		fakeMirror{probe: never, content: time.Minute}.want(t, p, time.Minute, nil) // its line is full

		dead := fakeMirror{probe: never, content: never}
		dead.want(t, p, never, nil)
		dead.want(t, p, doubtTime+probePatience, errSilent)
		time.Sleep(probeTimeout)
	})
}
