package mirror

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// TestReferrersInAnOutage: the registry's last answer serves those who may read it, and none is made up.
func TestReferrersInAnOutage(t *testing.T) {
	const list = `{"schemaVersion":2,"manifests":[{}]}`
	for name, c := range map[string]struct {
		secret, asks                          string
		listed, paged, unasked, restart, peer bool
		age                                   time.Duration
		want                                  int
	}{
		"list":                  {listed: true, want: 200},
		"list, after a restart": {listed: true, restart: true, want: 200},
		"list, from a peer":     {listed: true, peer: true, want: 200},
		"list, too old":         {listed: true, age: 8 * 24 * time.Hour, want: 502},
		"first page of a list":  {listed: true, paged: true, want: 502},
		"no list":               {want: 404},
		"no list, from a peer":  {peer: true, want: 404},
		"never asked":           {unasked: true, want: 502},
		"private":               {secret: good, asks: good, listed: true, want: 200},
		"private, other login":  {secret: good, asks: bad, listed: true, want: 502},
		"private, from a peer":  {secret: good, asks: good, listed: true, peer: true, want: 502},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				repo := w.origin.repo("h.example", "team/app")
				repo.login(c.secret)
				path := "referrers/" + w.addImage(repo, "latest", 100).manifest.String()
				if c.listed {
					repo.Put(repo.name+"/"+path, v1.MediaTypeImageIndex, []byte(list))
				}
				if c.paged {
					w.origin.Intercept(origintest.Others, origintest.EditHeader(func(h http.Header) { h.Set("Link", `<?last=a>; rel="next"`) }))
				}
				path += "?artifactType=a%2Fb&artifactType=c"
				wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", c.secret), 200)
				if !c.unasked {
					w.do("GET", appPath+path, "Authorization", c.secret)
				}
				time.Sleep(time.Hour + c.age)
				next, p := withPeers(t, Config{})
				switch {
				case c.restart:
					next.succeed(w)
					next.Restore(w.Saved())
				case c.peer:
					p.witness = w.names
					for d, doc := range w.docs.docs {
						p.held[d] = doc.data
					}
				default:
					next = w
				}
				next.origin.down = errNoRoute
				rec := next.do("GET", appPath+path, "Authorization", c.asks)
				if rec.Code != c.want || c.want == 200 && rec.Body.String() != list {
					t.Errorf("%d %s", rec.Code, rec.Body)
				}
			})
		})
	}
}
