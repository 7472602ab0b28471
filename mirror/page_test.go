package mirror

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// TestPageInsteadOfTheRegistry: if a sign-in page or an ingress answers in place of the registry,
// clients get what the registry answered last. If there is no such answer, they get a 502 with the
// reason, or the page's status if it can be that of the registry.
func TestPageInsteadOfTheRegistry(t *testing.T) {
	const html, text = "<!DOCTYPE html><p>Please sign in", "text/html; charset=utf-8"
	for name, page := range map[string]struct {
		status      int
		contentType string
		body        string
	}{
		"200 HTML":                {200, text, html},
		"404 HTML":                {404, text, html},
		"403 HTML":                {403, text, html},
		"401 HTML, no challenge":  {401, text, html},
		"451 HTML":                {451, text, html},
		"200 HTML without type":   {200, "", html},
		"200 HTML called JSON":    {200, "application/json", html},
		"200 JSON of a portal":    {200, "application/json", `{"login":"https://wifi.example/"}`},
		"200 empty":               {200, text, ""},
		"200 JSON, not an object": {200, "application/json", `"sign in"`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
				wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
				w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, _ http.Handler) {
					rw.Header()["Content-Type"] = []string{page.contentType}
					rw.WriteHeader(page.status)
					if r.Method == http.MethodGet {
						_, _ = io.WriteString(rw, page.body)
					}
				})
				for _, kind := range []origintest.Kind{origintest.Blobs, origintest.Others} {
					w.origin.Intercept(kind, func(rw http.ResponseWriter, _ *http.Request, _ http.Handler) {
						rw.Header().Set("Content-Type", text)
						rw.WriteHeader(http.StatusNotFound)
					})
				}
				for range 2 {
					rec := w.do("GET", appPath+"manifests/latest")
					if rec.Body.String() != string(img.data) || rec.Header().Get("Warning") == "" {
						t.Fatalf("known tag: %d %s", rec.Code, rec.Body)
					}
					time.Sleep(w.cfg.GrantTTL)
					wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String()), 200)
					wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String()), 200)
				}
				for _, reference := range []string{"other", digest.FromString("other").String()} {
					for _, method := range []string{"HEAD", "GET"} {
						rec := w.do(method, appPath+"manifests/"+reference)
						if page.status != 200 && page.status != 404 {
							wantStatus(t, rec, page.status)
							continue
						}
						wantStatus(t, rec, 502)
						if method == "GET" && !strings.Contains(rec.Body.String(), "a web page came instead") {
							t.Errorf("%s", rec.Body)
						}
					}
				}
				if n := len(w.docs.docs); n != 1 {
					t.Errorf("%d manifests kept, want 1", n)
				}
			})
		})
	}
}

// TestRefusalWithPage: some registries refuse with a web page. It counts if it has a challenge, if the
// image was private before, or if the registry answers otherwise.
func TestRefusalWithPage(t *testing.T) {
	page := http.Header{"Content-Type": {"text/html"}}
	challenge := http.Header{"Content-Type": {"text/html"}, "Www-Authenticate": {`Basic realm="x"`}}
	for _, c := range []struct {
		name   string
		secret string // the image's; "" if it is public
		answer fakeError
		pings  bool // the registry answers at /v2/
	}{
		{"401 with a challenge", "", fakeError{status: 401, header: challenge}, false},
		{"403 for a private image", good, fakeError{status: 403, header: page}, false},
		{"403 for an image that was public", "", fakeError{status: 403, header: page}, true},
		{"404 for an image that was public", "", fakeError{status: 404, header: page}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				repo.login(c.secret)
				w.origin.answers = c.pings
				img := w.addImage(repo, "latest", 1000)
				for _, step := range []struct {
					down error
					want int
				}{{nil, 200}, {&c.answer, c.answer.status}, {&fakeError{}, 502}} {
					w.origin.down = step.down
					for _, target := range []string{"manifests/latest", "manifests/" + img.manifest.String(), "blobs/" + img.layer.String()} {
						wantStatus(t, w.do("GET", appPath+target, "Authorization", c.secret), step.want)
					}
					time.Sleep(time.Minute)
				}
			})
		})
	}
}
