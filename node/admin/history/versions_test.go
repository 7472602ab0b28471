package history

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// request plays "METHOD VERSION PART…" for a manifest, in which ">DIGEST" is its subject, or the
// name of a layer of one byte.
func (p *Pulls) request(text string) {
	words := strings.Fields(text)
	if len(words) == 1 {
		p.get(func(o *outcome.Outcome, d *exchange.Delivery) {
			o.Content = true
			o.Name("app", "", text)
			d.Add(exchange.Supplier{Source: "origin"}, 1, 0)
		})
		return
	}
	r := httptest.NewRequest(words[0], "/", nil)
	r.Header.Set("User-Agent", "docker/27.1")
	ctx, end := p.Begin(r)
	defer end(true)
	o := outcome.Of(ctx)
	o.Name("app", words[1], words[1][1:])
	_, subject, _ := strings.Cut(text, ">")
	o.Manifest(words[2:], subject)
}

func TestEachVersionIsAPull(t *testing.T) {
	for _, row := range []struct{ name, requests, want string }{
		{"two tags in turn", "GET :v1 a; a; GET :v2 b c; b; c", "app:v1 1, app:v2 2"},
		{"two tags at once", "GET :v1 a; GET :v2 b c; b; a; c", "app:v1 1, app:v2 2"},
		{"a shared layer", "GET :v1 a; a; GET :v2 a b; a; b", "app:v1 1, app:v2 2"},
		{"one tag is only compared", "HEAD :v1 sha256:1; HEAD :v2 sha256:2; GET @sha256:2 a; a", "app:v2 1"},
		{"two digests in turn", "GET @sha256:1 a; a; GET @sha256:2 b; b", "app@sha256:1 1, app@sha256:2 1"},
		{"two digests at once", "HEAD @sha256:1 sha256:1; HEAD @sha256:2 sha256:2; GET @sha256:1 a; GET @sha256:2 b; a; b", "app@sha256:1 1, app@sha256:2 1"},
		{"all platforms", "GET :v1 sha256:1 sha256:2; GET @sha256:1 a; a; GET @sha256:2 b; b", "app:v1 2"},
		{"the client has the index", "HEAD :v1 sha256:0; GET @sha256:1 a; a", "app:v1 1"},
		{"a signature by tag", "GET :v1 a; a; GET :sha256-1.sig s; s", "app:v1 2"},
		{"a referrer", "GET :v1 sha256:1 a; a; GET @sha256:9 s >sha256:1; s", "app:v1 2"},
		{"files of a model", "HEAD @main x; a; HEAD @0123abcd y; b", "app@main 2"},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := newPulls()
			for text := range strings.SplitSeq(row.requests, "; ") {
				p.request(text)
			}
			var got []string
			for _, s := range slices.Backward(p.Since(time.Time{})) {
				got = append(got, fmt.Sprint(s.Image, " ", s.Bytes()))
			}
			if n := p.Last(time.Hour, time.Now()).Pulls; strings.Join(got, ", ") != row.want || int(n) != len(got) {
				t.Errorf("got %q and a count of %d, want %s", got, n, row.want)
			}
		})
	}
}
