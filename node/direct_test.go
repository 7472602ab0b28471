package node

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"testing"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// secret is the Authorization header that the registry requires for the repositories in team/.
const secret = "Basic bWU6c2VjcmV0"

// fetchURL requests a blob from a mirror. It returns the status, and the body if it ended cleanly.
func fetchURL(t *testing.T, url string, header ...string) (status int, body []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return resp.StatusCode, nil
	}
	return resp.StatusCode, body
}

// TestPrivateBlobs: a private blob is stored and shared, but kept apart from public blobs and from
// private blobs of other registries.
func TestPrivateBlobs(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789abcdef"), 100_000) // 1.6 MB: several chunks, several pieces
	guarded := origintest.Start(t)
	guarded.RequireLogin("team/", secret)
	d := guarded.PushBlob(data)
	evil := origintest.Start(t)
	evil.RequireLogin("team/", secret)
	evil.Intercept(origintest.Blobs, func(w http.ResponseWriter, q *http.Request, next http.Handler) {
		if q.Method == http.MethodHead { // claims to have every blob, and has none
			w.Header().Set("Content-Length", strconv.Itoa(len(data)))
			return
		}
		next.ServeHTTP(w, q)
	})
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "good.test", URL: guarded.URL}, {Host: "evil.test", URL: evil.URL}}
	n := launch(t, c, nil)
	url := func(host, repo string) string {
		return n.mirrorURL("/v2/" + repo + "/blobs/" + d.String() + "?ns=" + host)
	}
	whole := func(t *testing.T, status int, body []byte) {
		t.Helper()
		if status != 200 || !bytes.Equal(body, data) {
			t.Fatalf("%d, %d bytes", status, len(body))
		}
	}

	t.Run("wrong bytes never end cleanly", func(t *testing.T) {
		guarded.Intercept(origintest.Blobs, origintest.Corrupt)
		defer guarded.Intercept(origintest.Blobs, nil)
		if status, body := fetchURL(t, url("good.test", "team/app"), "Authorization", secret); status == 200 && body != nil {
			t.Fatalf("the body ended cleanly after %d bytes", len(body))
		}
	})
	id, err := store.Scoped("good.test", d)
	if err != nil {
		t.Fatal(err)
	}
	t.Run("stored under a name that includes the registry", func(t *testing.T) {
		before := guarded.Sent(origintest.Blobs).Gets
		for range 2 {
			status, body := fetchURL(t, url("good.test", "team/app"), "Authorization", secret)
			whole(t, status, body)
		}
		if n := guarded.Sent(origintest.Blobs).Gets - before; n != 1 {
			t.Errorf("%d GETs of the registry for two pulls", n)
		}
		eventually(t, "the blob to be stored", func() bool {
			i, err := n.disk.store.Stat(id)
			return err == nil && i.Complete
		})
		if i, _ := n.disk.store.Stat(id); i.Public {
			t.Fatal("a private blob is marked as public")
		}
	})
	t.Run("not served by its name in the store", func(t *testing.T) {
		for _, host := range []string{"evil.test", "good.test"} {
			for _, repo := range []string{"team/app", "open/app"} {
				for _, what := range []string{"/blobs/", "/manifests/"} {
					target := n.mirrorURL("/v2/" + repo + what + id.String() + "?ns=" + host)
					if status, body := fetchURL(t, target, "Authorization", secret); status != 404 || bytes.Contains(body, data[:100]) {
						t.Errorf("%s %s%s: %d, %d bytes", host, repo, what, status, len(body))
					}
				}
			}
		}
	})
	t.Run("ranges", func(t *testing.T) {
		defer guarded.Intercept(origintest.Blobs, nil)
		for _, noRange := range []bool{false, true} {
			if noRange {
				guarded.Intercept(origintest.Blobs, origintest.NoRanges)
			}
			status, body := fetchURL(t, url("good.test", "team/app"), "Authorization", secret, "Range", "bytes=700000-700009")
			if status != 206 || !bytes.Equal(body, data[700_000:700_010]) {
				t.Fatalf("no range %v: %d %q", noRange, status, body)
			}
		}
	})
	t.Run("not served without credentials", func(t *testing.T) {
		for _, auth := range []string{"", "Basic d3Jvbmc6d3Jvbmc="} {
			if status, body := fetchURL(t, url("good.test", "team/app"), "Authorization", auth); status != 401 || len(body) > 1000 {
				t.Fatalf("%q: %d, %d bytes", auth, status, len(body))
			}
		}
	})
	t.Run("not served because another registry claims to have it", func(t *testing.T) {
		for _, repo := range []string{"team/app", "open/app"} {
			for _, auth := range []string{"", secret} {
				if status, body := fetchURL(t, url("evil.test", repo), "Authorization", auth); status == 200 || bytes.Contains(body, data[:100]) {
					t.Errorf("%s, %q: %d, %d bytes", repo, auth, status, len(body))
				}
			}
		}
	})
	t.Run("a public repository of the registry shares the copy, and makes it public", func(t *testing.T) {
		before := guarded.Sent(origintest.Blobs).Gets
		for range 2 {
			status, body := fetchURL(t, url("good.test", "open/app"), "Authorization", secret)
			whole(t, status, body)
		}
		if n := guarded.Sent(origintest.Blobs).Gets - before; n != 0 {
			t.Fatalf("%d more GETs of the registry", n)
		}
		if i, err := n.disk.store.Stat(id); !i.Public {
			t.Errorf("the copy is still private: %v", err)
		}
	})
}
