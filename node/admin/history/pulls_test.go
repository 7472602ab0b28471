package history

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/outcome"
)

func newPulls() *Pulls {
	return NewPulls(new(Totals), func(id peer.ID) string { return "host-" + string(id) })
}

// get sends a request whose handler does what do says.
func (p *Pulls) get(do func(o *outcome.Outcome, d *exchange.Delivery)) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("User-Agent", "docker/27.1 go/go1.24")
	ctx, end := p.Begin(r)
	complete := false
	defer func() {
		_ = recover() // as net/http does
		end(complete)
	}()
	do(outcome.Of(ctx), exchange.DeliveryOf(ctx))
	complete = true
}

func layer(o *outcome.Outcome, image string) {
	o.Content = true
	o.Name(image, "", "layer")
}

func TestRequestsBecomePulls(t *testing.T) {
	p := newPulls()
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { o.Name("r/app", ":v1", "v1"); o.Public = true })
	if got := p.Since(time.Time{}); len(got) != 0 {
		t.Errorf("a manifest alone is a pull: %+v", got)
	}
	p.get(func(o *outcome.Outcome, d *exchange.Delivery) {
		layer(o, "r/app")
		d.Add(exchange.Supplier{Source: "zone", Peer: "7"}, 5, 0)
		d.Add(exchange.Supplier{Source: "origin"}, 6, 0)
	})
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { // no signature: that is no failure
		o.Name("r/app", ":sha256-a.sig", "sha256-a.sig")
		o.Status, o.Problem = http.StatusNotFound, "not found"
	})
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { // a second try succeeds
		layer(o, "r/retried")
		o.Status, o.Problem = http.StatusBadGateway, "no answer"
	})
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { layer(o, "r/retried") })
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
		o.Name("r/unknown", ":v1", "v1")
		o.Status, o.Problem = http.StatusNotFound, "not found"
	})
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
		layer(o, "r/cut")
		panic(http.ErrAbortHandler)
	})
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
		o.Name("r/login", ":v1", "v1")
		o.Status, o.Problem = http.StatusUnauthorized, "log in"
	})
	var got []string
	for _, s := range p.Since(time.Time{}) {
		got = append(got, fmt.Sprintf("%s %s %d %s %s %t", s.Image, s.Client, s.Bytes(), s.Result, s.Cause, s.Public))
	}
	want := []string{
		"r/cut docker/27.1 0 failed cut off false",
		"r/unknown:v1 docker/27.1 0 refused not found false",
		"r/retried docker/27.1 0 ok  false",
		"r/app:v1 docker/27.1 11 ok  true",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if n := p.Last(time.Hour, time.Now()); n != (Total{Pulls: 4, Failed: 1}) {
		t.Errorf("counts: %+v", n)
	}
	if text := p.Trouble(time.Now()); !strings.Contains(text, "cut off") || strings.Contains(text, "r/") {
		t.Errorf("trouble: %s", text)
	}
}

// A pull shows the bytes of a layer while that is on its way, and counts them once.
func TestRunningPullShowsItsBytes(t *testing.T) {
	p := newPulls()
	want := func(result Result, bytes int64) {
		t.Helper()
		if got := p.Since(time.Time{}); len(got) != 1 || got[0].Result != result || got[0].BytesIn.Zone != bytes {
			t.Errorf("want %s with %d bytes: %+v", result, bytes, got)
		}
	}
	peer := exchange.Supplier{Source: "zone", Peer: "7"}
	p.get(func(o *outcome.Outcome, d *exchange.Delivery) {
		layer(o, "r/app")
		d.Add(peer, 1000, 0)
		want(Running, 1000)
		p.get(func(o *outcome.Outcome, d *exchange.Delivery) {
			layer(o, "r/app")
			d.Add(peer, 5, 0)
		})
		want(Running, 1005)
	})
	want(Done, 1005)
}

// The summary says for whom the client waited, in the time of the pull: two requests side by side
// that wait 20 s each are a wait of 20 s.
func TestSlowPullNamesItsSupplier(t *testing.T) {
	start := time.Now()
	c := current{Pull: Pull{Started: start}, active: 2, problems: map[string]problem{}, waits: map[exchange.Supplier]time.Duration{}}
	for range 2 {
		_, d := exchange.WithDelivery(t.Context())
		d.Add(exchange.Supplier{Source: "zone", Peer: "7"}, 1<<20, 20*time.Second)
		d.Open(start)
		c.end(&outcome.Outcome{Content: true}, d, start, start.Add(21*time.Second))
	}
	s := c.summary(start.Add(time.Hour), func(id peer.ID) string { return "host-" + string(id) })
	if want := (Wait{"zone", "host-7", 20}); !s.Slow || s.Seconds != 21 || len(s.Waited) != 1 || s.Waited[0] != want {
		t.Errorf("%+v", s)
	}
}

// A client that leaves after a long wait has lost its patience: that is a failure.
func TestClientThatGivesUpIsFailure(t *testing.T) {
	start := time.Now()
	for waited, want := range map[time.Duration]Result{time.Second: Left, time.Minute: Failed} {
		c := current{Pull: Pull{Started: start}, active: 1, problems: map[string]problem{}, waits: map[exchange.Supplier]time.Duration{}}
		_, d := exchange.WithDelivery(t.Context())
		c.end(&outcome.Outcome{Left: true}, d, start, start.Add(waited))
		if s := c.summary(start, nil); s.Result != want {
			t.Errorf("after %v: %+v", waited, s)
		}
	}
}

func TestPullsSurviveCrashAndDamage(t *testing.T) {
	p := newPulls()
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { layer(o, "r/first") })
	var text []byte
	p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
		layer(o, "r/running")
		text = p.Text() // the process ends after this
	})
	next := newPulls()
	next.Restore(append(text, "\x00\x00\n{}\n[1]\n{\"id\":7,\"image\":\"r/cut o"...))
	next.get(func(o *outcome.Outcome, _ *exchange.Delivery) { layer(o, "r/next") })
	last := newPulls()
	last.Restore(next.Text())
	last.Restore(next.Text()) // a node that restarts in the same process reads the file again
	var got []string
	for _, s := range last.Since(time.Time{}) {
		got = append(got, fmt.Sprintf("%s %s", s.Image, s.Result))
	}
	if want := "r/next ok, r/running failed, r/first ok"; strings.Join(got, ", ") != want {
		t.Errorf("got %s, want %s", strings.Join(got, ", "), want)
	}
}

// However many pulls there are, the last ones are kept, for a month.
func TestPullsAreBounded(t *testing.T) {
	p := newPulls()
	now := time.Now()
	for i := range 2 * maxPulls {
		p.past = append(p.past, Pull{ID: int64(1 + i), Image: "r/app", Started: now, Result: Done})
	}
	if lines := strings.Count(string(p.Text()), "\n"); lines != maxPulls {
		t.Errorf("%d lines", lines)
	}
	p.past[0].Started = now.Add(-Keep - time.Hour)
	if p.Text(); len(p.past) != maxPulls-1 || p.past[0].ID != maxPulls+2 {
		t.Errorf("%d pulls from number %d on", len(p.past), p.past[0].ID)
	}
}

// After thousands of pulls, one more adds a line or two to the file. With those, the file reads as
// the whole history does.
func TestChangesAreOnlyTheNewLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPulls()
		for i := range maxPulls {
			p.past = append(p.past, Pull{ID: int64(1 + i), Image: "r/app", Started: time.Now(), Result: Done})
		}
		file := p.Text()
		save := func(when string, lines int) {
			t.Helper()
			changes := p.Changes()
			if got := strings.Count(string(changes), "\n"); got != lines {
				t.Errorf("%s: %d lines, want %d", when, got, lines)
			}
			file = append(file, changes...)
		}
		save("idle", 0)
		p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
			layer(o, "r/new")
			save("running", 1)
			save("still running", 0)
		})
		save("done", 1)
		for _, problem := range []string{"registry down", ""} {
			p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
				layer(o, "r/retried")
				for _, c := range p.allCurrent() {
					c.content = c.content && c.Image != "r/retried" // only a manifest
				}
				o.Problem = problem
			})
			save("a manifest: "+problem, 1)
		}
		time.Sleep(idle)
		save("ended", 0)
		read := newPulls()
		if read.Restore(file); string(read.Text()) != string(p.Text()) {
			t.Error("the file has other pulls than the history")
		}
	})
}

func TestTotals(t *testing.T) {
	now := time.Unix(1_000_000*hour, 0)
	var a Totals
	a.add(now.Add(-40*24*time.Hour), Total{Pulled: 1})
	a.add(now.Add(-10*24*time.Hour), Total{Pulled: 2})
	a.add(now, Total{Pulled: 4, Failed: 1})
	var b Totals
	b.add(now, Total{Pulled: 8}) // before the file was read
	b.Restore(a.Text())
	b.Restore(a.Text())
	if day, month := b.Last(24*time.Hour, now), b.Last(Keep, now); day != (Total{Pulled: 12, Failed: 1}) || month.Pulled != 14 {
		t.Errorf("day %+v, month %+v", day, month)
	}
	for _, damaged := range []string{"", "{", `{"a":1}`} {
		var c Totals
		if c.Restore([]byte(damaged)); c.Last(Keep, now) != (Total{}) {
			t.Errorf("%q restores something", damaged)
		}
	}
}

func TestTotalsDoNotRestoreWhatTheyHaveSaved(t *testing.T) {
	now := time.Unix(1_000_000*hour, 0)
	for _, atStart := range []string{"", "{", "null"} {
		var totals Totals
		totals.add(now, Total{Pulls: 1})
		totals.Restore([]byte(atStart))
		totals.Restore(totals.Text())
		if got := totals.Last(Keep, now).Pulls; got != 1 {
			t.Errorf("with the file %q at the start: %d pulls, want 1", atStart, got)
		}
	}
}

// A client that has all layers asks only for the tag. That pull is listed too.
func TestPullFromARecordIsUnchecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPulls()
		for _, age := range []time.Duration{time.Hour, time.Minute} {
			p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
				o.Name("r/old", ":v1", "v1")
				o.RecordedAt = time.Now().Add(-age)
			})
		}
		p.get(func(o *outcome.Outcome, _ *exchange.Delivery) {
			o.Name("r/vouched", ":v1", "v1")
			o.Vouched = true
		})
		p.get(func(o *outcome.Outcome, _ *exchange.Delivery) { layer(o, "r/checked") })
		restarted := newPulls()
		restarted.Restore(p.Text())
		var got []string
		for _, s := range restarted.Since(time.Time{}) {
			got = append(got, fmt.Sprint(s.Image, " ", s.Result, " ", s.Unchecked, " ", s.RecordAge))
		}
		want := []string{"r/checked ok false 0", "r/vouched:v1 ok true 0", "r/old:v1 ok true 3600"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
