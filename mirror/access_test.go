package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// Credentials of clients. Private repositories accept the good ones.
const (
	good = "Bearer good"
	bad  = "Bearer bad"
)

// newPrivateWorld returns a world with an image in a private repository. A client with the good
// credentials has pulled it, so that all of it is cached.
func newPrivateWorld(t *testing.T, cfg Config) (*world, image) {
	t.Helper()
	w := newWorld(t, cfg)
	repo := w.origin.repo("h.example", "team/app")
	repo.login(good)
	img := w.addImage(repo, "latest", 1000)
	for _, target := range []string{"manifests/latest", "blobs/" + img.config.String(), "blobs/" + img.layer.String()} {
		wantStatus(t, w.do("GET", appPath+target, "Authorization", good), 200)
	}
	w.mesh.blobs[img.layer].onDisk, w.mesh.blobs[img.config].onDisk = true, true
	return w, img
}

// TestCachedPrivateImageNeedsTheRegistrysConsent: a client that the registry refuses gets nothing
// of a cached private image.
func TestCachedPrivateImageNeedsTheRegistrysConsent(t *testing.T) {
	w, img := newPrivateWorld(t, Config{})
	// Repositories without the image.
	w.origin.repo("h.example", "other/app")
	w.origin.repo("other.example", "team/app")
	w.origin.repo("docker.io", "team/app")
	opened := w.mesh.opened()
	for _, c := range []struct {
		name, prefix, auth string
		status             int
	}{
		{"anonymous", appPath, "", 401},
		{"empty Basic", appPath, "Basic Og==", 401},
		{"other credentials", appPath, bad, 403},
		{"good credentials, other repository", "/v2/h.example/other/app/", good, 404},
		{"good credentials, other registry", "/v2/other.example/team/app/", good, 404},
		{"good credentials, default registry", "/v2/team/app/", good, 404},
		{"good credentials, unknown repository", "/v2/h.example/nobody/", good, 404},
	} {
		for _, target := range []string{
			"blobs/" + img.layer.String(), "blobs/" + img.config.String(), "manifests/" + img.manifest.String(), "manifests/latest",
		} {
			for _, header := range [][]string{nil, {"Range", "bytes=0-0"}, {"If-None-Match", "*"}, {"If-None-Match", etag(img.layer)}} {
				for _, method := range []string{"GET", "HEAD"} {
					t.Run(fmt.Sprint(c.name, method, target[:9], header), func(t *testing.T) {
						rec := w.do(method, c.prefix+target, append(header, "Authorization", c.auth)...)
						wantStatus(t, rec, c.status)
						body := rec.Body.String()
						if strings.Contains(body, string(img.layerData[:16])) || strings.Contains(body, "schemaVersion") ||
							rec.Header().Get("Etag") != "" || rec.Header().Get("Content-Range") != "" {
							t.Fatalf("part of the image was sent: %v %q", rec.Header(), body)
						}
						if c.status == 401 && !strings.HasPrefix(rec.Header().Get("Www-Authenticate"), `Bearer realm="http://example.com/v2/token"`) {
							t.Fatalf("challenge %q", rec.Header().Get("Www-Authenticate"))
						}
					})
				}
			}
		}
	}
	if n := w.mesh.opened() - opened; n != 0 {
		t.Fatalf("the mesh was asked %d times", n)
	}
}

func TestGrantSavesQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, img := newPrivateWorld(t, Config{GrantTTL: 5 * time.Minute})
		defer w.Close()
		asked := func() int { do, heads := w.origin.asked(); return do + heads - 2*w.origin.anonymous() }
		before := asked()
		if before != 3 {
			t.Fatalf("%d questions for one pull, want one each for the manifest and its two private blobs", before)
		}
		blob := appPath + "blobs/" + img.layer.String()
		time.Sleep(4 * time.Minute)
		wantStatus(t, w.do("GET", blob, "Authorization", good), 200)
		// Parts of a manifest from disk get a grant as old as the manifest's own.
		wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String(), "Authorization", good), 200)
		if asked() != before {
			t.Fatal("the registry was asked in spite of a fresh grant")
		}
		time.Sleep(2 * time.Minute)
		w.origin.repo("h.example", "team/app").login("rotated")
		wantStatus(t, w.do("GET", blob, "Authorization", good), 403)
		wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String(), "Authorization", good), 403)
	})
}

func TestStaleGrantServesDuringAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		down  error
		age   time.Duration
		auth  string
		serve bool
	}{
		"unreachable":              {errors.New("connection refused"), time.Hour, good, true},
		"no answer":                {&fakeError{}, time.Hour, good, true},
		"500":                      {&fakeError{status: 500}, time.Hour, good, true},
		"429":                      {&fakeError{status: 429}, time.Hour, good, true},
		"almost a day":             {&fakeError{}, 23 * time.Hour, good, true},
		"more than a day":          {&fakeError{}, 25 * time.Hour, good, false},
		"401":                      {&fakeError{status: 401}, time.Hour, good, false},
		"403":                      {&fakeError{status: 403}, time.Hour, good, false},
		"404":                      {&fakeError{status: 404}, time.Hour, good, false},
		"410":                      {&fakeError{status: 410}, time.Hour, good, false},
		"400":                      {&fakeError{status: 400}, time.Hour, good, false},
		"unreachable, anonymous":   {&fakeError{}, time.Hour, "", false},
		"unreachable, other creds": {&fakeError{}, time.Hour, bad, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, img := newPrivateWorld(t, Config{})
				defer w.Close()
				time.Sleep(c.age)
				w.origin.down = c.down
				for _, target := range []string{"blobs/" + img.layer.String(), "manifests/" + img.manifest.String()} {
					if rec := w.do("GET", appPath+target, "Authorization", c.auth); (rec.Code == 200) != c.serve {
						t.Errorf("%s: %d %s", target[:9], rec.Code, rec.Body)
					}
				}
				if n := w.Stats().StaleGrants; (n == 2) != c.serve {
					t.Errorf("%d stale grants counted", n)
				}
			})
		})
	}
}

func TestRefusalRemovesAStaleGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, img := newPrivateWorld(t, Config{})
		defer w.Close()
		time.Sleep(time.Hour)
		for _, target := range []string{"blobs/" + img.layer.String(), "manifests/" + img.manifest.String()} {
			w.origin.down = &fakeError{status: 403}
			wantStatus(t, w.do("GET", appPath+target, "Authorization", good), 403)
			time.Sleep(Config{}.withDefaults().RefusalTTL)
			w.origin.down = &fakeError{}
			wantStatus(t, w.do("GET", appPath+target, "Authorization", good), 502)
		}
	})
}

// TestRefusedTagStaysRefusedInAnOutage: clients pull by tag, so that is where a revoked login gets its
// refusal. A 401 or 403 counts for the whole repository.
func TestRefusedTagStaysRefusedInAnOutage(t *testing.T) {
	for _, refusal := range []int{401, 403} {
		synctest.Test(t, func(t *testing.T) {
			w, img := newPrivateWorld(t, Config{})
			defer w.Close()
			get := func(down error, target string, want int) {
				t.Helper()
				time.Sleep(time.Hour)
				w.origin.down = down
				wantStatus(t, w.do("GET", appPath+target, "Authorization", good), want)
			}
			get(&fakeError{status: refusal}, "manifests/latest", refusal)
			get(errNoRoute, "manifests/latest", 502)
			get(errNoRoute, "manifests/"+img.manifest.String(), 502)
			get(errNoRoute, "blobs/"+img.layer.String(), 502)
			get(nil, "manifests/latest", 200)
			get(errNoRoute, "manifests/latest", 200)
			get(errNoRoute, "blobs/"+img.layer.String(), 200)
		})
	}
}

// TestSilentRegistry: if the registry does not answer, a client with a stale grant waits for
// names.StalePatience, and one without gets a 504 in time.
func TestSilentRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, img := newPrivateWorld(t, Config{})
		defer w.Close()
		time.Sleep(time.Hour)
		w.origin.silent = true
		start := time.Now()
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", good), 200)
		if d := time.Since(start); d != names.StalePatience {
			t.Fatalf("waited %v", d)
		}
		start = time.Now()
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", noLogin), 504)
		if d := time.Since(start); d != 22500*time.Millisecond { // for a HEAD and a GET
			t.Fatalf("waited %v", d)
		}
	})
}

func TestManifestGrantDoesNotCoverUncheckedParts(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	secret, _ := w.mesh.add([]byte("another team's layer"))
	m := v1.Manifest{
		Layers:  []v1.Descriptor{{Digest: secret, Size: 20, URLs: []string{"https://x.example/"}}},
		Subject: &v1.Descriptor{Digest: secret, Size: 20},
	}
	data, _ := json.Marshal(m)
	repo.put("trap", v1.MediaTypeImageManifest, data)
	wantStatus(t, w.do("GET", appPath+"manifests/trap"), 200)
	wantStatus(t, w.do("GET", appPath+"blobs/"+secret.String()), 404)
	if w.mesh.opened() != 0 {
		t.Fatal("the mesh was asked")
	}
}

// TestClientsShareAQuestion: if 100 clients request one blob at the same time, the registry gets
// one question.
func TestClientsShareAQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		img := w.addImage(w.origin.repo("h.example", "team/app"), "", 1000)
		w.origin.until = time.Now().Add(time.Second)
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() {
				method := []string{"GET", "HEAD"}[i%2]
				if rec := w.do(method, appPath+"blobs/"+img.layer.String()); rec.Code != 200 {
					t.Errorf("%d %s", rec.Code, rec.Body)
				}
			})
		}
		wg.Wait()
		if _, heads := w.origin.asked(); heads != 2 { // one for each method, because only a HEAD takes a 404 as final
			t.Fatalf("%d questions", heads)
		}
		w.Close()
	})
}

// TestRefusalsAreCached: a 401 counts for the repository with these credentials, a 403 for one
// question, both for a short time. Each question is a HEAD and a GET, which are sent three times after a 500.
func TestRefusalsAreCached(t *testing.T) {
	for _, row := range []struct {
		name   string
		status int
		asked  int // questions to the registry if ten blobs are requested twice each
	}{{"401", 401, 2}, {"403", 403, 20}, {"404", 404, 40}, {"500", 500, 120}} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
				w.origin.PushBlob(img.layerData)
				w.origin.Intercept(origintest.Blobs, func(rw http.ResponseWriter, r *http.Request, next http.Handler) {
					if strings.Contains(r.URL.Path, "/team/app/") && r.Header.Get("Authorization") == bad {
						next = http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(row.status) })
					}
					next.ServeHTTP(rw, r)
				})
				if row.status == 500 { // the first error is repeated for 3 s, with random pauses
					w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", bad)
				}
				_, before := w.origin.asked()
				for range 2 {
					for i := range 10 {
						rec := w.do("GET", appPath+"blobs/"+digest.FromString(fmt.Sprint(i)).String(), "Authorization", bad)
						if rec.Code != row.status && row.status != 500 {
							t.Fatalf("%d", rec.Code)
						}
					}
				}
				if _, heads := w.origin.asked(); heads-before != row.asked {
					t.Errorf("%d questions, want %d", heads-before, row.asked)
				}
				blob := "blobs/" + img.layer.String()
				wantStatus(t, w.do("GET", appPath+blob, "Authorization", good), 200)
				wantStatus(t, w.do("GET", "/v2/h.example/other/"+blob, "Authorization", bad), 200)
				time.Sleep(Config{}.withDefaults().RefusalTTL)
				w.origin.Intercept(origintest.Blobs, nil)
				wantStatus(t, w.do("GET", appPath+blob, "Authorization", bad), 200)
			})
		})
	}
}

// TestRefusedListDoesNotRefusePulls: if the registry answers a list with 401, as some do for
// clients that may pull, the client can still pull.
func TestRefusedListDoesNotRefusePulls(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
	w.origin.Intercept(origintest.Others, origintest.Status(401))
	for range 2 {
		for _, list := range []string{"tags/list", "referrers/" + img.manifest.String()} {
			wantStatus(t, w.do("GET", appPath+list, "Authorization", good), 401)
		}
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", good), 200)
	}
	if do, _ := w.origin.asked(); do != 4 {
		t.Errorf("%d questions, want each list once and the tag twice", do)
	}
}

// TestSharedQuestionOutlivesItsFirstClient: the client that caused a question leaves, and another
// one still gets the answer.
func TestSharedQuestionOutlivesItsFirstClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "", 1000)
		w.origin.until = time.Now().Add(5 * time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		first := make(chan any)
		go func() {
			defer func() { first <- recover() }()
			w.doCtx(ctx, "GET", appPath+"blobs/"+img.layer.String())
		}()
		synctest.Wait()
		second := make(chan int)
		go func() { second <- w.do("GET", appPath+"blobs/"+img.layer.String()).Code }()
		synctest.Wait()
		cancel()
		if v := <-first; v != http.ErrAbortHandler {
			t.Fatalf("the client that left: %v", v)
		}
		if code := <-second; code != 200 {
			t.Fatalf("the other one got %d", code)
		}
		if _, heads := w.origin.asked(); heads != 1 {
			t.Fatalf("%d questions", heads)
		}
	})
}

// TestCachesAreBounded: after requests for 200 tags with 200 different credentials, no more
// grants and tags are remembered than the configuration allows.
func TestCachesAreBounded(t *testing.T) {
	w := newWorld(t, Config{MaxGrants: 100, MaxTags: 50})
	repo := w.origin.repo("h.example", "team/app")
	img := w.addImage(repo, "latest", 100)
	for i := range 200 {
		repo.put(fmt.Sprint("t", i), v1.MediaTypeImageManifest, img.data)
		w.do("GET", appPath+fmt.Sprint("manifests/t", i), "Authorization", fmt.Sprint("Bearer ", i))
		w.do("HEAD", appPath+"blobs/"+img.layer.String(), "Authorization", fmt.Sprint("Bearer x", i))
	}
	if g, n := w.Stats().Grants, len(w.names.Known()); g != 100 || n != 50+1 { // the tags, and their one digest
		t.Fatalf("%d grants and %d tags", g, n)
	}
}

func TestAuthorization(t *testing.T) {
	for in, want := range map[string]string{
		"": "", "Basic Og==": "", "basic Og==": "", "Basic  Og== ": "",
		"Basic dTpw": "Basic dTpw", "Bearer Og==": "Bearer Og==",
	} {
		if got := authorization(http.Header{"Authorization": {in}}); got != want {
			t.Errorf("%q: %q", in, got)
		}
	}
}

// TestPublicBlobNeedsNoCredentials: the mesh gets a client's credentials only for private blobs.
// The registry's answer whether a repository is public counts for a while.
func TestPublicBlobNeedsNoCredentials(t *testing.T) {
	for _, c := range []struct {
		name   string
		secret string // Authorization that opens the repository, "" if it is public
		sent   string // Authorization that the mesh gets
		ttl    time.Duration
	}{
		{"public", "", "", names.PublicTTL},
		{"private", good, good, names.PrivateTTL},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				repo.login(c.secret)
				img := w.addImage(repo, "latest", 1000)
				pull := func(asked int) {
					t.Helper()
					wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", good), 200)
					if sent := w.mesh.wants[len(w.mesh.wants)-1].Authorization; sent != c.sent || w.origin.anonymous() != asked {
						t.Errorf("the mesh got %q after %d questions, want %q after %d", sent, w.origin.anonymous(), c.sent, asked)
					}
				}
				pull(1)
				pull(1)
				time.Sleep(c.ttl)
				pull(2)
				w.origin.down = errNoRoute
				time.Sleep(c.ttl)
				wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", good), 200)
				if sent := w.mesh.wants[len(w.mesh.wants)-1].Authorization; sent != good {
					t.Errorf("without an answer the blob was taken for public")
				}
			})
		})
	}
}

// TestOneQuestionRenewsAnImage: if permissions expire in the middle of a pull, one question about the
// manifest renews those for all blobs. A changed password counts from then on.
func TestOneQuestionRenewsAnImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		repo.login(good)
		img := w.addImage(repo, "latest", 1000)
		pull := func(status int) {
			t.Helper()
			for _, d := range []digest.Digest{img.config, img.layer} {
				wantStatus(t, w.do("GET", appPath+"blobs/"+d.String(), "Authorization", good), status)
			}
		}
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", good), 200)
		for minute := range 10 {
			pull(200)
			if do, heads := w.origin.asked(); do != 1+minute || heads-2*w.origin.anonymous() != 2 { // each private blob is confirmed once
				t.Fatalf("after %d minutes: %d questions about manifests, %d about blobs", minute, do, heads)
			}
			time.Sleep(w.cfg.GrantTTL)
		}
		repo.login("Basic bmV3")
		pull(403)
	})
}

// TestRegistryWithoutSizes: a registry that does not tell the size of a blob confirms a private blob
// only once too.
func TestRegistryWithoutSizes(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	repo.login(good)
	img := w.addImage(repo, "latest", 1000)
	w.origin.Intercept(origintest.Blobs, origintest.EditHeader(func(h http.Header) { h.Del("Content-Length") }))
	wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", good), 200)
	for range 3 {
		rec := w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", good)
		wantStatus(t, rec, 200)
		if n := rec.Header().Get("Content-Length"); n != "1000" {
			t.Errorf("Content-Length %q", n)
		}
	}
	if _, heads := w.origin.asked(); heads-2*w.origin.anonymous() != 2 { // a HEAD and a GET
		t.Errorf("%d questions about one blob", heads)
	}
}

// TestSlowRegistry: a client waits for a registry that needs longer than one question may take, also
// if the question is whether the client may have a private layer. If the registry does not answer at
// all, the client soon gets an error.
func TestSlowRegistry(t *testing.T) {
	const manifest, layer = "manifest", "layer"
	for _, c := range []struct {
		name    string
		what    string
		auth    string
		answers bool
		status  int
		took    time.Duration
	}{
		{"manifest", manifest, good, true, 200, 100 * time.Second},
		{"layer", layer, good, true, 200, 100 * time.Second},
		{"refused layer", layer, bad, true, 403, 100 * time.Second},
		{"manifest of a silent registry", manifest, good, false, 504, 15 * time.Second},
		{"layer of a silent registry", layer, good, false, 504, 22500 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				repo.login(good)
				img := w.addImage(repo, "latest", 1000)
				begun := time.Now()
				w.origin.silent, w.origin.until = !c.answers, begun.Add(100*time.Second)
				target := appPath + "manifests/latest"
				if c.what == layer {
					target = appPath + "blobs/" + img.layer.String()
				}
				wantStatus(t, w.do("GET", target, "Authorization", c.auth), c.status)
				if took := time.Since(begun); took != c.took {
					t.Errorf("took %v", took)
				}
				if n := w.mesh.opened(); (n > 0) != (c.what == layer && c.status == 200) {
					t.Errorf("%d blobs opened", n)
				}
			})
		})
	}
}

// TestManifestOpensNoPrivateBlob: some registries accept a manifest without checking its layers. It
// does not open another repository's private layer, although the mesh gets that while the registry is
// asked.
func TestManifestOpensNoPrivateBlob(t *testing.T) {
	w := newWorld(t, Config{})
	theirs, mine := w.origin.repo("h.example", "theirs/app"), w.origin.repo("h.example", "team/app")
	theirs.login("Basic dGhlaXJz")
	mine.login(good)
	img := w.addImage(theirs, "latest", 1000)
	mine.put("latest", v1.MediaTypeImageManifest, img.data)
	wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", good), 200)
	rec := w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", good)
	wantStatus(t, rec, 404)
	if codeOf(rec.Body.Bytes()) != codeBlobUnknown || w.Stats().BlobBytes != 0 || w.mesh.unclosed() != 0 {
		t.Errorf("%d bytes of the blob sent, %d blobs still open: %s", w.Stats().BlobBytes, w.mesh.unclosed(), rec.Body)
	}
}

// TestOwnHeadIsFinal: only if a client itself asks by HEAD, as before a push, a 404 needs no confirmation by a
// GET.
func TestOwnHeadIsFinal(t *testing.T) {
	w := newWorld(t, Config{})
	w.origin.repo("h.example", "team/app")
	for _, c := range []struct {
		method           string
		manifests, blobs int // questions so far
	}{{"HEAD", 1, 1}, {"GET", 2, 3}} {
		wantStatus(t, w.do(c.method, appPath+"blobs/"+someSHA256), 404)
		wantStatus(t, w.do(c.method, appPath+"manifests/latest"), 404)
		if do, heads := w.origin.asked(); do != c.manifests || heads != c.blobs {
			t.Errorf("%s: %d questions about the manifest and %d about the blob, want %d and %d", c.method, do, heads, c.manifests, c.blobs)
		}
	}
}

// TestPrivateLayerTakesOneAnswer: a private layer that the registry sends to a client needs no other
// permission. What it has sent to one login, another one gets if it may read the manifest.
func TestPrivateLayerTakesOneAnswer(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	img := w.addImage(repo, "latest", 1000)
	for _, login := range []string{good, "Basic b3RoZXI="} {
		repo.login(login)
		if login == good { // the mesh reads the blob from the registry
			body, err := w.client.Blob(t.Context(), origin.BlobRequest{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}, Digest: img.layer, Length: -1, Authorization: login})
			if err != nil {
				t.Fatal(err)
			}
			body.Close()
		}
		wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", login), 200)
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", login), 200)
	}
	if _, heads := w.origin.asked(); heads-2*w.origin.anonymous() != 2 { // the GET above, and whether the other login may read blobs
		t.Errorf("%d questions about one blob", heads)
	}
}

// A manifest may name a public blob that its repository lacks. The registry would not send it.
func TestPublicCopyNeedsConfirmationForAPrivateRepository(t *testing.T) {
	w, login := newWorld(t, Config{}), basic("me:secret")
	repo := w.origin.repo("h.example", "team/app")
	img := w.addImage(repo, "latest", 10)
	repo.login(login)
	repo.remove("blobs/" + img.layer.String())
	w.mesh.blobs[img.layer].onDisk = true
	wantStatus(t, w.do("GET", appPath+"manifests/latest", "Authorization", login), 200)
	wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", login), 404)
}
