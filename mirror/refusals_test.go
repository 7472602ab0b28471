package mirror

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// A public repository turns private, and only the node's own work meets the refusal.
func TestRefusalCountsWhoeverHasAsked(t *testing.T) {
	ref, password := oci.Ref{Registry: "h.example", Repository: "team/app"}, basic("me:secret")
	for name, ask := range map[string]func(context.Context, *world, image) error{
		"a preheat of a missing tag": func(ctx context.Context, w *world, _ image) error {
			_, err := w.names.Lookup(ctx, oci.Image{Ref: ref, Tag: "missing"}, password)
			return err
		},
		"a download for a peer": func(ctx context.Context, w *world, img image) error {
			_, err := w.Mirror.origin.Blob(ctx, origin.BlobRequest{Ref: ref, Digest: img.layer, Length: -1})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo(ref.Registry, ref.Repository)
				img := w.addImage(repo, "latest", 1000)
				wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
				repo.login(password)
				if err := ask(t.Context(), w, img); !oci.IsRefusal(err) {
					t.Fatalf("got %v", err)
				}
				w.origin.down = errNoRoute
				if w.do("GET", appPath+"manifests/latest").Code == 200 {
					t.Error("a stranger gets the image in the outage")
				}
			})
		})
	}
}

// A password has read two private repositories, and then gets a 401 in the first. The registry's
// login cannot tell whether the password is wrong.
func TestOtherRepositoryTellsAWrongPasswordFromAMissingRight(t *testing.T) {
	const otherPath = "/v2/h.example/team/other/"
	password := basic("me:secret")
	for _, row := range []struct {
		name            string
		asksForPassword bool // at the login, although it takes any
		revoked         bool
	}{
		{"no login, one right is lost", false, false},
		{"no login, the password is revoked", false, true},
		{"any login works, one right is lost", true, false},
		{"any login works, the password is revoked", true, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				w.origin.Intercept(origintest.Others, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
					if row.asksForPassword && !strings.HasPrefix(r.Header.Get("Authorization"), "Basic ") {
						w.WriteHeader(http.StatusUnauthorized)
					}
				})
				first, other := w.origin.repo("h.example", "team/app"), w.origin.repo("h.example", "team/other")
				for path, repo := range map[string]repository{appPath: first, otherPath: other} {
					repo.login(password)
					w.addImage(repo, "latest", 1000)
					wantStatus(t, w.do("GET", path+"manifests/latest"), 401)
					wantStatus(t, w.do("GET", path+"manifests/latest", "Authorization", password), 200)
				}
				time.Sleep(time.Minute)
				w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, registry http.Handler) {
					if row.revoked || strings.Contains(r.URL.Path, "/team/app/") {
						w.WriteHeader(http.StatusUnauthorized)
						return
					}
					registry.ServeHTTP(w, r)
				})
				wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", password), 401)
				w.origin.down = errNoRoute
				if served := w.do("GET", otherPath+"manifests/latest", "Authorization", password).Code == 200; served == row.revoked {
					t.Errorf("the other image is served in the outage: %t", served)
				}
			})
		})
	}
}
