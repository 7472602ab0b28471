package history

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// resolve asks for a tag, and gets a response with this status.
func (p *Pulls) resolve(image string, status int, why outcome.Bypass) {
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
		o.Resolves = true
		o.Name(image, ":v1", "v1")
		o.Status, o.Problem, o.Bypass = status, http.StatusText(status), why
	})
}

// fetchRefused asks for a layer, as a client does that has found the image at the registry.
func (p *Pulls) fetchRefused(image string) {
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
		layer(o, image)
		o.NoTypo = true
		o.Status, o.Problem, o.Bypass = 401, "log in", outcome.NoCredentials
	})
}

func TestMisspeltRepositoryIsNoBypass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, why := range []outcome.Bypass{outcome.NoCredentials, outcome.HeaderRefused} {
			p := newPulls()
			p.resolve("r/ngnix", 401, why)
			for _, wait := range []time.Duration{returnTimeout, idle} {
				time.Sleep(wait)
				got, now := p.Since(time.Time{}), time.Now()
				if len(got) != 1 || got[0].Result != Refused || got[0].Status != 401 {
					t.Fatalf("%s: pulls %+v", why, got)
				}
				if len(p.Bypasses(now)) > 0 || p.Trouble(now) != "" || p.SinceStart().Bypassed > 0 {
					t.Errorf("%s: %+v, total %+v", why, p.Bypasses(now), p.SinceStart())
				}
			}
		}
	})
}

func TestIgnoredRequestsMakeNoPull(t *testing.T) {
	p := newPulls()
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { layer(o, "localhost:5000/app"); o.Ignored = true })
	if got := p.Since(time.Time{}); len(got) > 0 {
		t.Errorf("pulls %+v", got)
	}
}

func TestMissingImageIsRefusedAfterAChallenge(t *testing.T) {
	p := newPulls()
	p.resolve("r/app", 401, "")
	p.resolve("r/app", 404, "")
	if got := p.Since(time.Time{}); len(got) != 1 || got[0].Result != Refused || got[0].Status != 404 {
		t.Errorf("pulls %+v", got)
	}
}

func TestBypassIsReportedUntilAPrivatePull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPulls()
		p.resolve("r/app", 401, outcome.HeaderRefused)
		p.resolve("r/app", 401, outcome.NoCredentials)
		for _, wait := range []time.Duration{returnTimeout, idle, idle} {
			time.Sleep(wait)
			p.fetchRefused("r/app") // the client tries each layer here first
			if got := p.SinceStart(); got != (Total{Bypassed: 1}) || got != p.Last(time.Hour, time.Now()) || p.IsUsed() {
				t.Fatalf("total %+v, used %t", got, p.IsUsed())
			}
		}
		restarted := newPulls()
		restarted.Restore(p.Text())
		p = restarted
		p.resolve("other/app", 0, "")
		p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { layer(o, "r/public"); o.Public = true })
		if got := p.Bypasses(time.Now()); len(got) != 1 || got[0].Registry != "r" || got[0].Last.Bypass != outcome.HeaderRefused {
			t.Fatalf("bypasses: %+v", got)
		}
		p.resolve("r/app", 0, "")
		if got := p.BypassTrouble(time.Now()); got != "" {
			t.Errorf("after a private pull: %s", got)
		}
	})
}

func TestClientThatReturnsHasNotBypassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, status := range []int{0, 403, 404, 502} {
			p := newPulls()
			p.resolve("r/app", 401, outcome.NoCredentials)
			time.Sleep(returnTimeout / 2)
			early := p.Since(time.Time{})
			p.resolve("r/app", status, "")
			time.Sleep(idle)
			if len(early) > 0 || p.SinceStart().Bypassed > 0 || p.BypassTrouble(time.Now()) != "" {
				t.Errorf("status %d: %+v, then %+v", status, early, p.Since(time.Time{}))
			}
		}
	})
}

func TestOnlyTheSameRuntimeEndsABypass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for agent, want := range map[string]int{"containerd/2.1": 1, "buildkit/v0.20": 0} {
			p := newPulls()
			p.resolve("r/app", 401, outcome.NoCredentials)
			p.fetchRefused("r/app")
			time.Sleep(idle)
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("User-Agent", agent)
			ctx, end := p.Begin(r)
			outcome.Of(ctx).Resolves = true
			layer(outcome.Of(ctx), "r/app")
			end(true)
			time.Sleep(idle)
			if got := p.Bypasses(time.Now()); len(got) != want {
				t.Errorf("after a pull by %s: %+v", agent, got)
			}
		}
	})
}
