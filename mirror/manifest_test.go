package mirror

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// appPath begins the paths of most tests.
const appPath = "/v2/h.example/team/app/"

func TestBasePath(t *testing.T) {
	w := newWorld(t, Config{})
	for _, target := range []string{"/v2/", "/v2", "/v2/?ns=docker.io"} {
		rec := w.do("GET", target, "Authorization", "Basic dTpw")
		wantStatus(t, rec, 200)
		if rec.Header().Get("Docker-Distribution-Api-Version") != "registry/2.0" || rec.Header().Get("Www-Authenticate") != "" || rec.Body.String() != "{}" {
			t.Fatalf("%v %s", rec.Header(), rec.Body)
		}
	}
	if rec := w.do("HEAD", "/v2/", "Authorization", "Basic dTpw"); rec.Code != 200 || rec.Body.Len() != 0 {
		t.Fatalf("HEAD: %d, %d bytes", rec.Code, rec.Body.Len())
	}
}

func TestManifestByTag(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	for i := range 2 {
		rec := w.do("GET", appPath+"manifests/latest", "Accept", v1.MediaTypeImageIndex, "Accept", v1.MediaTypeImageManifest)
		wantStatus(t, rec, 200)
		h := rec.Header()
		if rec.Body.String() != string(img.data) || h.Get("Content-Type") != v1.MediaTypeImageManifest ||
			h.Get("Docker-Content-Digest") != img.manifest.String() || h.Get("Etag") != etag(img.manifest) {
			t.Fatalf("%v %s", h, rec.Body)
		}
		req := w.origin.last()
		if req.Header.Get("Accept") != v1.MediaTypeImageIndex+", "+v1.MediaTypeImageManifest || req.Path != "manifests/latest" {
			t.Fatalf("asked %+v", req)
		}
		// The second pull asks whether the tag still names the manifest.
		if cond := req.Header.Get("If-None-Match"); (cond == etag(img.manifest)) != (i == 1) {
			t.Fatalf("pull %d with If-None-Match %q", i, cond)
		}
	}
	if w.docs.puts != 1 {
		t.Fatalf("%d puts", w.docs.puts)
	}
	if rec := w.do("GET", appPath+"manifests/latest", "If-None-Match", etag(img.manifest)); rec.Code != 304 || rec.Body.Len() != 0 {
		t.Fatalf("If-None-Match: %d", rec.Code)
	}
	if rec := w.do("GET", appPath+"manifests/other"); rec.Code != 404 || codeOf(rec.Body.Bytes()) != codeManifestUnknown {
		t.Fatalf("unknown tag: %d %s", rec.Code, rec.Body)
	}
}

func TestManifestTagMoves(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	w.addImage(repo, "latest", 100)
	w.do("GET", appPath+"manifests/latest")
	moved := w.addImage(repo, "latest", 200)
	if rec := w.do("GET", appPath+"manifests/latest"); rec.Body.String() != string(moved.data) {
		t.Fatalf("the old image: %s", rec.Body)
	}
	// A registry that ignores If-None-Match.
	w.origin.Intercept(origintest.Manifests, unconditional)
	if rec := w.do("GET", appPath+"manifests/latest"); rec.Body.String() != string(moved.data) {
		t.Fatalf("without conditions: %s", rec.Body)
	}
}

func TestManifestHead(t *testing.T) {
	for name, quirk := range map[string]origintest.Hook{"plain": nil, "no HEAD": noHead, "no digest": noDigest, "no type": noType} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.origin.Intercept(origintest.Manifests, quirk)
			img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
			for _, ref := range []string{"latest", img.manifest.String()} {
				rec := w.do("HEAD", appPath+"manifests/"+ref)
				wantStatus(t, rec, 200)
				h := rec.Header()
				if h.Get("Docker-Content-Digest") != img.manifest.String() || h.Get("Content-Type") != v1.MediaTypeImageManifest || rec.Body.Len() != 0 ||
					h.Get("Content-Length") != "" && h.Get("Content-Length") != itoa(len(img.data)) {
					t.Fatalf("%s: %v", ref, h)
				}
			}
		})
	}
}

// TestHeadWithWrongLength: a registry answers a HEAD with a length of 0, or with a wrong one. Clients
// get the length of the manifest, if the mirror has it.
func TestHeadWithWrongLength(t *testing.T) {
	for _, length := range []int{0, 70} {
		w := newWorld(t, Config{})
		repo := w.origin.repo("h.example", "team/app")
		img := w.addImage(repo, "latest", 100)
		w.addImage(repo, "new", 200)
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
		w.origin.Intercept(origintest.Manifests, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.Method == http.MethodHead {
				origintest.EditHeader(func(h http.Header) { h.Set("Content-Length", itoa(length)) })(rw, r, next)
				return
			}
			next.ServeHTTP(rw, r)
		})
		for _, ref := range []string{"latest", img.manifest.String()} {
			rec := w.do("HEAD", appPath+"manifests/"+ref)
			if got := rec.Header().Get("Content-Length"); rec.Code != 200 || got != itoa(len(img.data)) {
				t.Errorf("length %d of %s: %d with length %s", length, ref, rec.Code, got)
			}
		}
		wantStatus(t, w.do("GET", appPath+"manifests/new"), 200)
	}
}

// TestManifestTypeFromAnotherRegistry: a registry calls a manifest application/json. The same
// manifest from another registry has its own type.
func TestManifestTypeFromAnotherRegistry(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("vague.example", "app"), "latest", 100)
	w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	w.origin.repo("vague.example", "app").put("latest", "application/json", img.data)
	wantStatus(t, w.do("GET", "/v2/vague.example/app/manifests/latest"), 200)
	for _, ref := range []string{"latest", img.manifest.String()} {
		for _, method := range []string{"HEAD", "GET"} {
			rec := w.do(method, appPath+"manifests/"+ref)
			if got := rec.Header().Get("Content-Type"); rec.Code != 200 || got != v1.MediaTypeImageManifest {
				t.Errorf("%s %s: %d %s", method, ref, rec.Code, got)
			}
		}
	}
}

func TestManifestByDigest(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "", 100)
	target := appPath + "manifests/" + img.manifest.String()
	wantStatus(t, w.do("GET", target), 200)
	rec := w.do("GET", target)
	if do, _ := w.origin.asked(); do != 1 {
		t.Fatalf("%d questions for two pulls", do)
	}
	if rec.Body.String() != string(img.data) || rec.Header().Get("Content-Type") != v1.MediaTypeImageManifest {
		t.Fatalf("from disk: %v %s", rec.Header(), rec.Body)
	}
	if rec := w.do("GET", target, "If-None-Match", `"`+img.manifest.String()+`"`); rec.Code != 304 {
		t.Fatalf("If-None-Match: %d", rec.Code)
	}
	if do, _ := w.origin.asked(); do != 1 {
		t.Fatalf("%d questions", do)
	}
}

func TestManifestHeadThenGetOfDigest(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	w.do("GET", appPath+"manifests/latest") // somebody pulled it before
	before, _ := w.origin.asked()
	auth := []string{"Authorization", "Bearer mine"}
	wantStatus(t, w.do("HEAD", appPath+"manifests/latest", auth...), 200)
	wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String(), auth...), 200)
	wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), auth...), 200)
	if do, heads := w.origin.asked(); do-before != 1 || heads != w.origin.anonymous() {
		t.Fatalf("%d manifest and %d blob questions; the HEAD was enough", do-before, heads)
	}
}

func TestInvalidManifests(t *testing.T) {
	for name, c := range map[string]struct {
		quirk    origintest.Hook
		byDigest bool
	}{
		"corrupt by digest":               {origintest.Corrupt, true},
		"corrupt by tag":                  {origintest.Corrupt, false},
		"digest of something else by tag": {wrongDigest, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			w.origin.Intercept(origintest.Manifests, c.quirk)
			img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
			ref := "latest"
			if c.byDigest {
				ref = img.manifest.String()
			}
			rec := w.do("GET", appPath+"manifests/"+ref)
			wantStatus(t, rec, 502)
			if len(w.docs.docs) != 0 || w.Stats().Grants != 0 {
				t.Fatal("the manifest or a grant was stored")
			}
		})
	}
	t.Run("HEAD for another digest", func(t *testing.T) {
		w := newWorld(t, Config{})
		w.origin.Intercept(origintest.Manifests, wrongDigest)
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
		wantStatus(t, w.do("HEAD", appPath+"manifests/"+img.manifest.String()), 502)
	})
	t.Run("too large", func(t *testing.T) {
		w := newWorld(t, Config{ManifestMax: 1000})
		repo := w.origin.repo("h.example", "team/app")
		d := repo.put("latest", v1.MediaTypeImageManifest, make([]byte, 1001))
		for _, reference := range []string{"latest", d.String()} {
			rec := w.do("GET", appPath+"manifests/"+reference)
			wantStatus(t, rec, 502)
			if !strings.Contains(rec.Body.String(), "too large: the limit is 1000 bytes") {
				t.Errorf("%s: %s", reference, rec.Body)
			}
		}
		repo.put("fits", v1.MediaTypeImageManifest, make([]byte, 1000))
		wantStatus(t, w.do("GET", appPath+"manifests/fits"), 200)
	})
	t.Run("too many entries", func(t *testing.T) {
		w, peers := withPeers(t, Config{})
		data := `{"schemaVersion":2,"layers":[` + strings.Repeat("{},", 1_300_000) + `{}]}`
		d := w.origin.repo("h.example", "team/app").put("latest", v1.MediaTypeImageManifest, []byte(data))
		peers.held[d] = []byte(data)
		for _, peers.alone = range []bool{true, false} {
			for _, reference := range []string{"latest", d.String()} {
				rec := w.do("GET", appPath+"manifests/"+reference)
				wantStatus(t, rec, 502)
				if !strings.Contains(rec.Body.String(), "too many entries: the limit is 50000") {
					t.Errorf("%s: %s", reference, rec.Body)
				}
			}
		}
		if len(w.docs.docs) != 0 {
			t.Fatal("the manifest was stored")
		}
	})
	t.Run("unexpected 304", func(t *testing.T) {
		w := newWorld(t, Config{})
		w.origin.Intercept(origintest.Manifests, origintest.Status(304))
		wantStatus(t, w.do("GET", appPath+"manifests/latest"), 502)
	})
}

func TestManifestSchema1(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	data := []byte(`{"schemaVersion":1,"signatures":[]}`)
	repo.put("old", oci.TypeSchema1Signed, data)
	w.origin.Intercept(origintest.Manifests, origintest.EditHeader(func(h http.Header) { h.Set("Docker-Content-Digest", digest.FromString("its payload").String()) }))
	rec := w.do("GET", appPath+"manifests/old")
	wantStatus(t, rec, 200)
	if rec.Body.String() != string(data) || rec.Header().Get("Docker-Content-Digest") != digest.FromString("its payload").String() {
		t.Fatalf("%v %s", rec.Header(), rec.Body)
	}
	if len(w.docs.docs) != 0 || w.Stats().Grants != 0 {
		t.Fatal("an unverified manifest or a grant was stored")
	}
}

func TestManifestDamagedOnDisk(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	w.do("GET", appPath+"manifests/latest")
	bad := w.docs.docs[img.manifest]
	bad.data = append([]byte{}, bad.data...)
	bad.data[3] ^= 1
	w.docs.docs[img.manifest] = bad
	rec := w.do("GET", appPath+"manifests/"+img.manifest.String())
	if rec.Body.String() != string(img.data) || !oci.Matches(img.manifest, w.docs.docs[img.manifest].data) {
		t.Fatalf("the damaged manifest was served or left on disk: %s", rec.Body)
	}
}

func TestManifestDiskFull(t *testing.T) {
	w := newWorld(t, Config{})
	w.docs.putErr = errors.New("no space left on device")
	w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
}

func TestManifestDefaultAccept(t *testing.T) {
	w := newWorld(t, Config{})
	w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	w.do("GET", appPath+"manifests/latest")
	for _, mediaType := range []string{v1.MediaTypeImageIndex, v1.MediaTypeImageManifest, oci.TypeDockerList, oci.TypeDockerManifest, "*/*"} {
		if !strings.Contains(w.origin.last().Header.Get("Accept"), mediaType) {
			t.Errorf("Accept lacks %s", mediaType)
		}
	}
}

// TestManifestCoalesced: 100 clients pull one tag at once, and the registry gets one question.
func TestClientsShareAQuestionAboutADigest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
		w.origin.until = time.Now().Add(time.Second)
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				if rec := w.do("GET", appPath+"manifests/"+img.manifest.String()); rec.Body.String() != string(img.data) {
					t.Errorf("%d %s", rec.Code, rec.Body)
				}
			})
		}
		wg.Wait()
		if do, _ := w.origin.asked(); do != 1 || w.Stats().Coalesced != 99 {
			t.Fatalf("%d questions, %d coalesced", do, w.Stats().Coalesced)
		}
		w.Close()
	})
}

// TestManifestNotCoalescedAcrossCredentials: clients share an answer only if they have the same
// credentials.
func TestManifestNotCoalescedAcrossCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		repo := w.origin.repo("h.example", "team/app")
		repo.login("Bearer good")
		w.addImage(repo, "latest", 100)
		w.origin.until = time.Now().Add(time.Second)
		var wg sync.WaitGroup
		for auth, status := range map[string]int{"": 401, "Bearer good": 200, "Bearer bad": 403} {
			wg.Go(func() {
				if rec := w.do("GET", appPath+"manifests/latest", "Authorization", auth); rec.Code != status {
					t.Errorf("%q: %d, want %d", auth, rec.Code, status)
				}
			})
		}
		wg.Wait()
		w.Close()
	})
}

func TestManifestOriginHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		w.origin.silent = true
		start := time.Now()
		rec := w.do("GET", appPath+"manifests/latest")
		if rec.Code != 504 || codeOf(rec.Body.Bytes()) != codeUnavailable || time.Since(start) > 40*time.Second { // docker gives up after 45 s
			t.Fatalf("%d %s after %v", rec.Code, rec.Body, time.Since(start))
		}
		w.Close()
	})
}
