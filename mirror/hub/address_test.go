package hub

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

func TestOnlyRequestsForTheHubMatch(t *testing.T) {
	const python = "unknown/None; hf_hub/0.36.0"
	for _, row := range []struct {
		name, target, agent string
		want                string // the path at the hub; "": no match
	}{
		{"below the prefix", "/hf/anything", "curl/8", "/anything"},
		{"API", "/api/repos/create", "curl/8", "/api/repos/create"},
		{"slash at the end of the endpoint", "//api/models/a/b", "curl/8", "/api/models/a/b"},
		{"file", "/a/b/resolve/main/x", "curl/8", "/a/b/resolve/main/x"},
		{"file of a dataset", "/datasets/a/b/resolve/main/x", "curl/8", "/datasets/a/b/resolve/main/x"},
		{"owner that begins as the prefix", "/hf-tests/b/resolve/main/x", "curl/8", "/hf-tests/b/resolve/main/x"},
		{"git", "/a/b/info/refs?service=git-upload-pack", "git/2", "/a/b/info/refs"},
		{"LFS", "/datasets/a/b.git/info/lfs/objects/batch", "git-lfs/3", "/datasets/a/b.git/info/lfs/objects/batch"},
		{"anything of the Python client", "/oauth/token", python, "/oauth/token"},
		{"manifest of llama.cpp", "/v2/a/b/manifests/latest", "llama-cpp", "/v2/a/b/manifests/latest"},
		{"image", "/v2/a/resolve/manifests/latest", "docker/27", ""},
		{"image without /v2", "/library/alpine/manifests/latest", "containerd/2", ""},
		{"old API of registries", "/v1/_ping", "docker/27", ""},
		{"plain file", "/mesh/https://huggingface.co/a/b/resolve/main/x", python, ""},
		{"proxy", "http://files.example/api/x", python, ""},
		{"browser", "/favicon.ico", "Mozilla/5.0", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := httptest.NewRequest(http.MethodGet, row.target, nil)
			r.Header.Set("User-Agent", row.agent)
			got := ""
			if Match(r) {
				got = hubPath(r)
			}
			if got != row.want {
				t.Errorf("path at the hub: %q, want %q", got, row.want)
			}
		})
	}
}

// A client whose endpoint has no path gets redirects and links without one.
func TestLinksHaveTheClientsPrefix(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.prefix, s.PageSize = "", 2
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", many(3))
	resp, _ := s.do(http.MethodHead, "/org/m/resolve/main/00.json", "")
	if at := resp.Header.Get("Location"); at != "/org/m/resolve/"+commit+"/00.json" {
		t.Errorf("redirect to %q", at)
	}
	resp, _ = s.do(http.MethodGet, "/api/models/org/m/tree/main", "")
	if link := resp.Header.Get("Link"); !strings.HasPrefix(link, "<"+s.front.URL+"/api/") {
		t.Errorf("link %q", link)
	}
	for atHub, want := range map[string]string{
		"/login":                 "/hf/login",
		"/v2/m/resolve/main/x":   "/hf/v2/m/resolve/main/x",
		"//other/resolve/main/x": "/other/resolve/main/x",
	} {
		if got := localPath("", atHub); got != want {
			t.Errorf("%s is %q here, want %q", atHub, got, want)
		}
	}
}
