package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/random"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/keep"
)

// markedImage is an image with the texts that would give it away.
type markedImage struct {
	name, manifest, layer string
	marks                 []string
}

func pushMarked(t *testing.T, reg *origintest.Registry, repository, tag string) markedImage {
	t.Helper()
	img, err := random.Image(3<<20, 1)
	if err != nil {
		t.Fatal(err)
	}
	reg.PushImage(t, repository, tag, img)
	m, err := img.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	d, err := img.Digest()
	if err != nil {
		t.Fatal(err)
	}
	name := "registry.test/" + repository + ":" + tag
	return markedImage{
		name:     name,
		manifest: fmt.Sprintf("/v2/%s/manifests/%s?ns=registry.test", repository, tag),
		layer:    fmt.Sprintf("/v2/%s/blobs/%s?ns=registry.test", repository, m.Layers[0].Digest),
		marks:    []string{m.Layers[0].Digest.Hex, name, d.Hex, m.Config.Digest.Hex, keep.ID(name)},
	}
}

// launchWithLogin starts a node that has credentials for reg, and returns a client with its token.
func launchWithLogin(t *testing.T, reg *origintest.Registry) (*testNode, *client.Client) {
	t.Helper()
	c := testConfig(t, "")
	login := filepath.Join(t.TempDir(), "login")
	if err := os.WriteFile(login, []byte("me:secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Mirror.DefaultRegistry = "registry.test" // which /v1/doctor contacts
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL, Credentials: login}}
	n := launch(t, c, nil)
	root, err := client.New(client.Config{Addr: n.listeners.admin.Addr().String(), OwnToken: n.path(config.AdminTokenFile)})
	if err != nil {
		t.Fatal(err)
	}
	return n, root
}

// The node remembers a public tag, but would read the repository with its own credentials by now.
func TestFleetShowsNoLayersOfRepositoryThatTurnedPrivate(t *testing.T) {
	t.Parallel()
	reg := origintest.Start(t)
	old := pushMarked(t, reg, "team/app", "v1")
	n, root := launchWithLogin(t, reg)
	if status, body := get(t, n.mirrorURL(old.manifest)); status != http.StatusOK {
		t.Fatalf("%d %s", status, body)
	}
	if status, body := get(t, n.adminURL("/v1/fleet?image="+old.name)); status != http.StatusOK {
		t.Errorf("while it is public: %d %s", status, body)
	}
	reg.RequireLogin("team/", secret)
	private := pushMarked(t, reg, "team/app", "v2")
	if status, body := get(t, n.adminURL("/v1/fleet?image="+private.name)); status != http.StatusForbidden {
		t.Errorf("without the token: %d %s", status, body)
	}
	if body, err := root.Get(t.Context(), "/v1/fleet?image="+private.name); !strings.Contains(string(body), private.marks[0]) {
		t.Errorf("with the token: %s, %v", body, err)
	}
}

// A public and a private image are pulled, pinned and kept. No route shows the private one to a
// client without the token, also not while it arrives. That includes routes which are added later.
func TestAdminWithoutTokenShowsOnlyPublicImages(t *testing.T) {
	t.Parallel()
	reg := origintest.Start(t)
	reg.RequireLogin("team/", secret)
	public, private := pushMarked(t, reg, "open/app", "v1"), pushMarked(t, reg, "team/merger", "v1")
	n, root := launchWithLogin(t, reg)
	rootSees := func(path string, marks ...string) func() bool {
		return func() bool {
			text, _ := root.Get(t.Context(), path)
			return !slices.ContainsFunc(marks, func(mark string) bool { return !strings.Contains(string(text), mark) })
		}
	}
	check := func(when string, showPublic ...string) {
		t.Helper()
		paths := []string{"/v1/status?check=true", "/v1/fleet?traffic=true", "/v1/fleet?image=" + private.name}
		for _, r := range n.api.Routes() {
			if r.Method == http.MethodGet {
				paths = append(paths, fillIn(r.Path))
			}
		}
		for _, path := range paths {
			_, body := get(t, n.adminURL(path))
			for _, mark := range append(private.marks, "merger") {
				if strings.Contains(string(body), mark) {
					t.Errorf("%s, %s shows %s", when, path, mark)
				}
			}
			if slices.Contains(showPublic, path) && !strings.Contains(string(body), public.marks[0]) {
				t.Errorf("%s, %s lacks the public layer: %s", when, path, body)
			}
		}
	}

	// The registry holds back the end of each layer.
	release := make(chan struct{})
	open := sync.OnceFunc(func() { close(release) })
	reg.Intercept(origintest.Blobs, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		next.ServeHTTP(&heldWriter{ResponseWriter: w, release: release}, r)
	})
	var pulls sync.WaitGroup
	defer pulls.Wait()
	defer open()
	for login, img := range map[string]markedImage{"": public, secret: private} {
		pulls.Go(func() {
			for _, path := range []string{img.manifest, img.layer} {
				if status, body := fetchURL(t, n.mirrorURL(path), "Authorization", login); status != http.StatusOK {
					t.Errorf("%s: %d %.200s", path, status, body)
				}
			}
		})
	}
	eventually(t, "both layers arriving", rootSees("/v1/status", public.marks[0], private.marks[0]))
	eventually(t, "both layers on disk", rootSees("/v1/cache", public.marks[0], private.marks[0]))
	eventually(t, "the first piece of each layer", func() bool {
		return !slices.ContainsFunc(n.api.Status().Pulls, func(p exchange.Pull) bool { return p.Have == 0 })
	})
	check("during the pull", "/v1/status", "/v1/status?check=true", "/v1/pulls", "/v1/cache")
	open()
	pulls.Wait()

	for _, img := range []markedImage{public, private} {
		for path, body := range map[string]map[string]string{"/v1/pins": {"image": img.name}, "/v1/kept": {"image": img.name, "scope": "all"}} {
			if err := root.Do(t.Context(), http.MethodPost, path, body, nil); err != nil {
				t.Fatalf("%s: %v", path, err)
			}
		}
	}
	eventually(t, "the kept images", rootSees("/v1/kept", public.marks[2], private.marks[2]))
	eventually(t, "the pins", rootSees("/v1/pins", public.name, private.name))
	check("after the pull", "/v1/cache")

	var report fleet.Report
	_, body := get(t, n.adminURL("/v1/fleet"))
	if err := json.Unmarshal(body, &report); err != nil || len(report.Kept) != 2 || len(report.Hosts) != 1 {
		t.Fatalf("%v: %s", err, body)
	}
	for _, k := range report.Kept {
		if !slices.ContainsFunc(report.Hosts[0].Kept, func(r keep.Report) bool { return r.ID == k.ID }) {
			t.Errorf("no report of the host matches %+v", k)
		}
	}
}

// heldWriter writes the first 2 MiB of a body at once, and the rest when release is closed.
type heldWriter struct {
	http.ResponseWriter
	release <-chan struct{}
	written int
}

func (w *heldWriter) Write(p []byte) (int, error) {
	const head = 2 << 20
	first := min(len(p), max(0, head-w.written))
	w.written += len(p)
	n, err := w.ResponseWriter.Write(p[:first])
	if err != nil || first == len(p) {
		return n, err
	}
	<-w.release
	m, err := w.ResponseWriter.Write(p[first:])
	return n + m, err
}
