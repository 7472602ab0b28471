package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
)

// A tag is pulled once and then renewed daily for a month. Then the registry is away.
func TestRenewedTagServesOnlyIfTheRegistryConfirmedIt(t *testing.T) {
	ref := Ref{Registry: "h.example", Repository: "team/app"}
	for name, row := range map[string]struct {
		refusal       int
		moved, served bool
		otherManifest bool
	}{
		"unchanged":               {served: true},
		"another image is pinned": {otherManifest: true},
		"moved":                   {moved: true},
		"turned private":          {refusal: 401},
		"forbidden":               {refusal: 403},
		"deleted":                 {refusal: 404},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo(ref.Registry, ref.Repository)
				img := w.addImage(repo, "latest", 1000)
				wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
				pinned := []digest.Digest{img.manifest}
				switch {
				case row.otherManifest:
					pinned[0] = digest.FromString("other")
				case row.moved:
					w.addImage(repo, "latest", 2000)
				case row.refusal != 0:
					w.origin.down = &fakeError{status: row.refusal}
				}
				for range 30 {
					time.Sleep(day)
					if err := w.RenewTag(t.Context(), ref, "latest", pinned, day/2); (err != nil) != (row.refusal != 0) {
						t.Fatalf("RenewTag: %v", err)
					}
				}
				time.Sleep(day)
				w.origin.down = errNoRoute
				want := 502
				if row.served {
					want = 200
				}
				wantStatus(t, w.do("GET", appPath+"manifests/latest"), want)
				wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String()), want)
			})
		})
	}
}
