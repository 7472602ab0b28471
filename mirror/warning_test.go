package mirror

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// TestWarningsReachTheClient: a registry's messages to its users are passed on with each answer
// that comes from the registry, and not with answers that this node gives by itself.
func TestWarningsReachTheClient(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
	warnings := []string{`299 - "moves to new.example"`, `299 - "your token expires in 3 days"`}
	warn := func(h http.Header) {
		h["Warning"] = append([]string{`110 proxy "stale"`, `299 - "` + strings.Repeat("x", 1024) + `"`}, warnings...)
	}
	w.origin.Put("h.example/team/app/tags/list", "application/json", []byte(`{"tags":["latest"]}`))
	w.origin.Intercept(origintest.Manifests, origintest.EditHeader(warn))
	w.origin.Intercept(origintest.Others, origintest.EditHeader(warn))
	w.origin.pushHook = func(origin.Request, []byte) (*http.Response, error) {
		resp := response(nil, nil)
		warn(resp.Header)
		return resp, nil
	}
	for _, c := range []struct {
		name, method, target string
		want                 bool
	}{
		{"first pull", "GET", "manifests/latest", true},
		{"the tag has not moved", "GET", "manifests/latest", true},
		{"HEAD", "HEAD", "manifests/latest", true},
		{"without a question", "GET", "manifests/" + img.manifest.String(), false},
		{"tags", "GET", "tags/list", true},
		{"push", "PUT", "manifests/new", true},
	} {
		rec := w.do(c.method, appPath+c.target)
		if got := rec.Header().Values("Warning"); rec.Code != 200 || slices.Equal(got, warnings) != c.want || !c.want && len(got) != 0 {
			t.Errorf("%s: %d %q", c.name, rec.Code, got)
		}
	}
}

func TestOutcomeHasTheRecordsTimeInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 10)
		pull := func(reference string) (*outcome.Outcome, http.Header) {
			ctx, o := outcome.Watch(t.Context(), nil)
			rec := w.doCtx(ctx, "GET", appPath+"manifests/"+reference)
			wantStatus(t, rec, 200)
			return o, rec.Header()
		}
		if o, _ := pull("latest"); !o.RecordedAt.IsZero() {
			t.Errorf("a checked tag is from a record of %v", o.RecordedAt)
		}
		time.Sleep(time.Hour)
		w.origin.down = &fakeError{status: 503}
		if o, h := pull("latest"); time.Since(o.RecordedAt).Round(time.Hour) != time.Hour || h.Get("Age") == "" {
			t.Errorf("tag: record of %v, headers %v", o.RecordedAt, h)
		}
		if _, h := pull(img.manifest.String()); h.Get("Age")+h.Get("Warning") != "" {
			t.Errorf("a digest cannot be outdated, but has the headers %v", h)
		}
	})
}
