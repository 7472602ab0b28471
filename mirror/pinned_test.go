package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

// TestPinnedTagOutlivesStale: a month after the last pull the registry is away. A pinned image still
// serves by its tag, here and at other nodes, unless the registry has refused it meanwhile.
func TestPinnedTagOutlivesStale(t *testing.T) {
	for name, c := range map[string]struct {
		cfg      Config
		unpinned bool
		login    string
		refusal  int // status that the registry gives in between
		byDigest bool
		serves   bool
	}{
		"pinned":             {serves: true},
		"not pinned":         {unpinned: true},
		"stale is off":       {cfg: Config{StaleTTL: Config{}.withDefaults().GrantTTL}},
		"private":            {login: good},
		"has become private": {refusal: 401},
		"forbidden":          {refusal: 403},
		"tag deleted":        {refusal: 404},
		"manifest deleted":   {refusal: 404, byDigest: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, c.cfg)
				defer w.Close()
				ref := Ref{Registry: "h.example", Repository: "team/app"}
				repo := w.origin.repo(ref.Registry, ref.Repository)
				repo.login(c.login)
				img := w.addImage(repo, "latest", 1000)
				repo.put("v1", w.do("GET", appPath+"manifests/latest", "Authorization", c.login).Header().Get("Content-Type"), img.data)
				wantStatus(t, w.do("GET", appPath+"manifests/v1", "Authorization", c.login), 200)
				w.UsePins(func(d digest.Digest) bool { return d == img.manifest && !c.unpinned })
				time.Sleep(30 * day)
				if c.refusal != 0 {
					w.origin.down = &fakeError{status: c.refusal}
					target := "latest"
					switch {
					case c.byDigest:
						target = img.manifest.String()
					case c.refusal == 401: // it concerns the whole repository
						target = "v1"
					}
					wantStatus(t, w.do("GET", appPath+"manifests/"+target), c.refusal)
					time.Sleep(time.Hour)
				}
				w.origin.down = errNoRoute
				for _, path := range []string{"manifests/latest", "blobs/" + img.layer.String()} {
					if rec := w.do("GET", appPath+path, "Authorization", c.login); (rec.Code == 200) != c.serves {
						t.Errorf("%s: status %d", path, rec.Code)
					}
				}
				time.Sleep(day)
				tag, err := w.LastTag(ref, "latest", 7*day)
				if (err == nil) != c.serves || c.serves && time.Since(tag.At) != 7*day-time.Hour {
					t.Errorf("other nodes get %+v: %v", tag, err)
				}
				if _, err := w.RememberedTag(ref, "latest", 7*day); err == nil {
					t.Error("the answer counts while the registry is there")
				}
			})
		})
	}
}
