package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// A tag is pulled once and then renewed daily for a month. Then the registry is away.
func TestRenewedTagServesOnlyIfTheRegistryConfirmedIt(t *testing.T) {
	ref := oci.Ref{Registry: "h.example", Repository: "team/app"}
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
				for i := range 30 {
					time.Sleep(day)
					if err := w.RenewTag(t.Context(), ref, "latest", pinned, day/2); (err != nil) != (row.refusal != 0 && i == 0) {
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

// Two tags name one image, and only one of them is renewed.
func TestOtherTagOfARenewedImageExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		ref := oci.Ref{Registry: "h.example", Repository: "team/app"}
		repo := w.origin.repo(ref.Registry, ref.Repository)
		img := w.addImage(repo, "v1", 1000)
		repo.put("latest", v1.MediaTypeImageManifest, img.data)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		wantStatus(t, w.do("GET", appPath+"manifests/v1"), 200)
		time.Sleep(30 * day)
		if err := w.RenewTag(t.Context(), ref, "v1", []digest.Digest{img.manifest}, day); err != nil {
			t.Fatal(err)
		}
		time.Sleep(day)
		w.origin.down = errNoRoute
		wantStatus(t, w.do("GET", appPath+"manifests/v1"), 200)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 502)
	})
}

// The registry refuses a renewal on the day before an outage.
func TestRefusedRenewalEndsTheTagAtOnce(t *testing.T) {
	for _, status := range []int{401, 404} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Config{})
			defer w.Close()
			ref := oci.Ref{Registry: "h.example", Repository: "team/app"}
			img := w.addImage(w.origin.repo(ref.Registry, ref.Repository), "v1", 1000)
			wantStatus(t, w.do("GET", appPath+"manifests/v1"), 200)
			time.Sleep(day)
			w.origin.down = &fakeError{status: status}
			if err := w.RenewTag(t.Context(), ref, "v1", []digest.Digest{img.manifest}, day/2); err == nil {
				t.Errorf("%d: the tag was renewed", status)
			}
			time.Sleep(day)
			w.origin.down = errNoRoute
			wantStatus(t, w.do("GET", appPath+"manifests/v1"), 502)
		})
	}
}
