package origin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// A registry may have its API below a path, or below a prefix of all repositories. Callers do not
// notice: the client translates paths, the scopes of tokens, and the locations of uploads.
func TestAPIBelowAPath(t *testing.T) {
	for _, tt := range []struct {
		name, url string
		api       string // path of the API for repository team/app
		scope     string // repository in the scope of a token
	}{
		{"none", "http://reg.test", "/v2/team/app/", "team/app"},
		{"slash", "http://reg.test/", "/v2/team/app/", "team/app"},
		{"the API itself", "http://reg.test/v2/", "/v2/team/app/", "team/app"},
		{"Harbor's proxy project", "http://reg.test/v2/hub/", "/v2/hub/team/app/", "hub/team/app"},
		{"GitLab's dependency proxy", "http://reg.test/v2/grp/dependency_proxy/containers", "/v2/grp/dependency_proxy/containers/team/app/", "grp/dependency_proxy/containers/team/app"},
		{"Artifactory without a reverse proxy", "http://reg.test/artifactory/api/docker/hub", "/artifactory/api/docker/hub/v2/team/app/", "team/app"},
		{"both", "http://reg.test/cache/v2/hub", "/cache/v2/hub/team/app/", "hub/team/app"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			f.serve("http://auth.test", "10.0.0.2", func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprintf(w, `{"token":%q}`, strings.ReplaceAll(r.URL.Query().Get("scope"), ":", "."))
			})
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasPrefix(r.URL.Path, tt.api) {
					t.Errorf("%s %s, want a path below %s", r.Method, r.URL.Path, tt.api)
				}
				if !strings.HasPrefix(r.Header.Get("Authorization"), "Bearer repository."+tt.scope+".") {
					w.Header().Set("WWW-Authenticate", `Bearer realm="http://auth.test/token"`) // no scope: the client makes it
					ociError(w, http.StatusUnauthorized, "UNAUTHORIZED")
					return
				}
				if r.Method == http.MethodPost {
					w.Header().Set("Location", tt.api+"blobs/uploads/1?state=a%2Fb")
					w.WriteHeader(http.StatusAccepted)
					return
				}
				if r.Method == http.MethodPut {
					w.Header().Set("Location", "http://reg.test"+tt.api+"blobs/"+ourBlob.String())
					w.WriteHeader(http.StatusCreated)
					return
				}
				serveBlob(w, r)
			})
			c := f.client(Config{Registries: []Registry{{Host: "reg.test", URL: tt.url}}})
			b, err := c.Blob(context.Background(), wholeBlob())
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(b); err != nil || string(got) != string(content) {
				t.Errorf("%d bytes, %v", len(got), err)
			}
			b.Close()

			resp, err := sendPush(c, http.MethodPost, "blobs/uploads/", "")
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if got := resp.Header.Get("Location"); got != "/v2/team/app/blobs/uploads/1?state=a%2Fb" {
				t.Errorf("upload at %s", got)
			}
			resp, err = sendPush(c, http.MethodPut, "/v2/team/app/blobs/uploads/1", "")
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if got := resp.Header.Get("Location"); got != "http://reg.test/v2/team/app/blobs/"+ourBlob.String() {
				t.Errorf("blob at %s", got)
			}
		})
	}
}

// Each address of a registry may have a path of its own.
func TestMirrorBelowAPath(t *testing.T) {
	f := newMemNetwork(t)
	asked := make(map[string]int)
	f.serve("http://cache.test", "10.0.0.2", func(w http.ResponseWriter, r *http.Request) {
		asked[r.Host+r.URL.Path]++
		ociError(w, http.StatusNotFound, "BLOB_UNKNOWN")
	})
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		asked[r.Host+r.URL.Path]++
		serveBlob(w, r)
	})
	c := f.client(Config{Registries: []Registry{{
		Host: "reg.test",
		URL:  "http://reg.test/own", Mirrors: []string{"http://cache.test/v2/hub"},
	}}})
	if _, err := c.HeadBlob(context.Background(), wholeBlob()); err != nil {
		t.Fatal(err)
	}
	for _, at := range []string{"cache.test/v2/hub/team/app/blobs/", "reg.test/own/v2/team/app/blobs/"} {
		if asked[at+ourBlob.String()] == 0 {
			t.Errorf("no request to %s: %v", at, asked)
		}
	}
}

// ParseAddress accepts its own result unchanged. The result contains no credentials, query or
// "..", and leads to the API.
func FuzzParseAddress(f *testing.F) {
	for _, s := range []string{"https://h", "http://h:5000/", "https://h/v2/hub", "https://h/a/b?c", "https://u:p@h/", "https://h/../v2", "https://h/%2e%2e/", "//h", "https://h//v2"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		u, err := ParseAddress(s)
		if err != nil {
			return
		}
		again, err := ParseAddress(u.String())
		if err != nil || *again != *u || u.User != nil || u.RawQuery != "" || strings.Contains(u.Path, "..") || !strings.Contains(u.Path+"/", "/v2/") {
			t.Fatalf("%q is %v, and that is %v, %v", s, u, again, err)
		}
	})
}
