package hostmirrors

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

// fakeMirror responds to probes after some time, unless it is down.
type fakeMirror struct {
	after      time.Duration
	down, self atomic.Bool
}

func (m *fakeMirror) RoundTrip(r *http.Request) (*http.Response, error) {
	wait := m.after
	if m.down.Load() {
		wait = time.Hour
	}
	if !sleep.For(r.Context(), wait) {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	if m.self.Load() {
		MarkOwn(w, r)
	}
	w.WriteHeader(http.StatusNotFound)
	return w.Result(), nil
}

func TestPulseFindsMirrorsOfNoUseAndNoticesTheirReturn(t *testing.T) {
	for _, row := range []struct {
		name         string
		after        time.Duration
		down, self   bool
		early, final error
	}{
		{name: "well"},
		{name: "far away", after: 5 * time.Second, early: ErrSilent},
		{name: "down", down: true, early: ErrSilent, final: ErrSilent},
		{name: "this node", self: true, early: ErrSelf, final: ErrSelf},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &fakeMirror{after: row.after}
				m.down.Store(row.down)
				m.self.Store(row.self)
				p, watched := NewPulse("https://m.test/cache", m), make(chan error)
				go func() { watched <- p.Watch(t.Context()) }()
				time.Sleep(2 * time.Second)
				if early, final := p.Err(), <-watched; !errors.Is(early, row.early) || !errors.Is(final, row.final) {
					t.Errorf("got %v, then %v; want %v, then %v", early, final, row.early, row.final)
				}
				m.down.Store(false)
				m.self.Store(false)
				time.Sleep(probeInterval)
				_ = p.Err() // starts a probe
				synctest.Wait()
				if err := p.Err(); err != nil {
					t.Errorf("the mirror is back, but: %v", err)
				}
			})
		})
	}
}
