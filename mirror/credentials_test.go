package mirror

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// noLogin is the Authorization of a client that has answered a challenge without a login.
const noLogin = "Bearer " + loginFree

// asContainerd sends a request without a login, and again with a token for the login if it is
// challenged.
func (w *world) asContainerd(t *testing.T, method, path, login string) *httptest.ResponseRecorder {
	t.Helper()
	rec := w.do(method, appPath+path, "User-Agent", "containerd/2.1")
	if rec.Code != http.StatusUnauthorized {
		return rec
	}
	token := w.token(t, rec.Header().Get("Www-Authenticate"), login)
	return w.do(method, appPath+path, "User-Agent", "containerd/2.1", "Authorization", "Bearer "+token)
}

// TestLoginAvoidsTheAnonymousLimit: a client with a login gets what a tag names now, at once, or its
// 403. Others get the last answer, or the 429.
func TestLoginAvoidsTheAnonymousLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := withPeers(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		old := w.addImage(repo, "latest", 100)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		img := w.addImage(repo, "latest", 200)
		paid, forbidden := basic("me:paid"), basic("other:valid")
		w.origin.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			switch r.Header.Get("Authorization") {
			case paid:
				next.ServeHTTP(w, r)
			case "":
				w.Header().Set("Retry-After", "120")
				w.WriteHeader(http.StatusTooManyRequests)
			case forbidden:
				w.WriteHeader(http.StatusForbidden)
			default:
				w.WriteHeader(http.StatusUnauthorized)
			}
		})
		wantStatus(t, w.asContainerd(t, "GET", "manifests/unknown", ""), 429)
		wantStatus(t, w.asContainerd(t, "GET", "manifests/latest", forbidden), 403)
		for _, login := range []string{"", basic("me:wrong")} {
			if rec := w.asContainerd(t, "GET", "manifests/latest", login); rec.Body.String() != string(old.data) {
				t.Errorf("login %q: %d %s", login, rec.Code, rec.Body)
			}
		}
		start := time.Now()
		if rec := w.asContainerd(t, "GET", "manifests/latest", paid); rec.Body.String() != string(img.data) || time.Since(start) > 0 {
			t.Errorf("after %v: %d %s", time.Since(start), rec.Code, rec.Body)
		}
	})
}

// TestChallengeWhileTheRegistryIsSilent: a private image takes no longer than a public one, also if the
// login has only asked for its digest.
func TestChallengeWhileTheRegistryIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		img, _ := login(t, w)
		p.held[img.manifest] = img.data
		wantStatus(t, w.asContainerd(t, "HEAD", "manifests/latest", basic("me:secret")), 200)
		time.Sleep(time.Hour)
		w.origin.silent = true
		start := time.Now()
		wantStatus(t, w.asContainerd(t, "HEAD", "manifests/latest", basic("me:secret")), 200)
		if took := time.Since(start); took != names.StalePatience {
			t.Errorf("took %v", took)
		}
		wantStatus(t, w.asContainerd(t, "HEAD", "manifests/latest", basic("me:wrong")), 502)
	})
}

// TestOutageOpensNoForeignBlob: a manifest that names a private blob of another repository gives no
// access to it, also when the registry cannot be asked.
func TestOutageOpensNoForeignBlob(t *testing.T) {
	for _, status := range []int{429, 503} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Config{})
			defer w.Close()
			img, token := login(t, w)
			w.origin.repo("h.example", "team/app").remove("blobs/" + img.layer.String())
			wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
			time.Sleep(time.Hour)
			w.origin.down = &fakeError{status: status}
			if rec := w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", token); rec.Code < 400 {
				t.Errorf("the registry answers %d, and the client gets %d", status, rec.Code)
			}
		})
	}
}

// TestForeignBlobIsNotServedAsAManifest: a manifest names a private blob of another repository, and the
// client asks for that digest as a manifest. Other nodes have the bytes, but the client gets none.
func TestForeignBlobIsNotServedAsAManifest(t *testing.T) {
	for name, down := range map[string]error{
		"the registry answers": nil,
		"429":                  &fakeError{status: 429},
		"503":                  &fakeError{status: 503},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, p := withPeers(t, Config{})
				defer w.Close()
				img, token := login(t, w)
				w.origin.repo("h.example", "team/app").remove("blobs/" + img.config.String())
				p.held[img.config], p.private = w.mesh.blobs[img.config].data, true
				wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", token), 200)
				if w.origin.down = down; down != nil {
					time.Sleep(time.Hour)
				}
				for _, kind := range []string{"manifests/", "blobs/"} {
					if rec := w.do("GET", appPath+kind+img.config.String(), "Authorization", token, "Accept", "*/*"); rec.Code < 400 {
						t.Errorf("%s: the client gets %d %s", kind, rec.Code, rec.Body)
					}
				}
			})
		})
	}
}

// TestPrivateIndexIsPulledAgainInAnOutage: the registry confirms the manifest of the platform during
// the first pull. So peers may deliver it in an outage, when it is no longer in memory.
func TestPrivateIndexIsPulledAgainInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		img, token := login(t, w)
		index, _ := json.Marshal(v1.Index{Manifests: []v1.Descriptor{{MediaType: v1.MediaTypeImageManifest, Digest: img.manifest, Size: int64(len(img.data))}}})
		d := w.origin.repo("h.example", "team/app").put("multi", v1.MediaTypeImageIndex, index)
		p.held[d], p.held[img.manifest], p.private = index, img.data, true
		for _, down := range []error{nil, errNoRoute} {
			w.origin.down = down
			for _, path := range []string{"manifests/multi", "manifests/" + img.manifest.String(), "blobs/" + img.layer.String()} {
				wantStatus(t, w.do("GET", appPath+path, "Authorization", token), 200)
			}
			for i := 0; i < 200 && down == nil; i++ { // these push the manifests out of memory
				other := w.addImage(w.origin.repo("h.example", "team/app"), "other", 2000+i)
				wantStatus(t, w.do("GET", appPath+"manifests/"+other.manifest.String(), "Authorization", token), 200)
			}
			time.Sleep(time.Hour)
		}
	})
}
