package outage

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// TestPullSecretAvoidsTheAnonymousLimit: hosts pull a public image with their login, and its layers
// leave the registry once.
func TestPullSecretAvoidsTheAnonymousLimit(t *testing.T) {
	for name, limited := range map[string]string{"GETs of manifests": "GET .*/manifests/", "manifests": "/manifests/", "everything": "."} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.Start(t, host, host)
			img := s.push(t, "team/app")
			s.set(func(r *http.Request) int {
				if !loggedIn(r) && regexp.MustCompile(limited).MatchString(r.Method+" "+r.URL.Path) {
					return http.StatusTooManyRequests
				}
				return 0
			})
			for _, n := range s.Nodes {
				harness.Must(t, pull(t, n, img, login))
			}
			s.CheckCopies(t, img.Size, harness.MaxCopies)
		})
	}
}

// TestPrivateImageOnlyWithTheRegistrysYes: on a bad day containerd gets a private image again, with
// the same login at the same host. Nobody else gets any of it, although host and seed have it.
func TestPrivateImageOnlyWithTheRegistrysYes(t *testing.T) {
	s := newSite(t, "--access-ttl", "0s", "--refusal-ttl", "0s") // as if the last pull were long ago
	img := s.push(t, "private/app")
	// This registry allows everything, and has nothing.
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(other.Close)
	s.Flags = append(s.Flags, "--registry", "other.test="+other.URL)
	s.Start(t, seed, host, host)
	for _, n := range s.Nodes[:2] {
		harness.Must(t, pull(t, n, img, login))
	}
	for _, status := range []int{0, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		s.set(always(status))
		harness.Must(t, pull(t, s.Nodes[1], img, login))
		var checks []func() error
		for _, n := range s.Nodes {
			checks = slices.Concat(checks,
				getsNothing(n, img.Repo, img, ""), getsNothing(n, img.Repo, img, "alice:wrong"),
				getsNothing(n, harness.RegistryHost+"/team/app", img, ""))
		}
		if status != 0 { // the registry has not accepted the login at this host
			checks = append(checks, getsNothing(s.Nodes[2], img.Repo, img, login)...)
		}
		harness.Concurrently(t, checks...)
	}
	var checks []func() error
	for _, n := range s.Nodes {
		checks = append(checks, getsNothing(n, "other.test/private/app", img, "bob:his")...)
	}
	harness.Concurrently(t, checks...)
	if pull(t, s.Nodes[1], img, "alice:wrong") == nil {
		t.Error("containerd got the image with a wrong password")
	}
}

// getsNothing returns checks that a node refuses the tag, the manifest and a layer of an image under
// a repository's name.
func getsNothing(n *harness.Node, repository string, img *harness.Image, login string) (checks []func() error) {
	var headers []string
	if login != "" {
		headers = []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(login))}
	}
	for _, path := range []string{"/manifests/" + img.Tag, "/manifests/" + img.Digest.String(), "/blobs/" + img.Manifest.Layers[0].Digest.String()} {
		checks = append(checks, func() error {
			status, _, _, err := harness.RawGet(n.Mirror(), "/v2/"+repository+path, headers...)
			if err == nil && status < http.StatusBadRequest {
				err = fmt.Errorf("%s gives %s%s to %q", n.Name, repository, path, login)
			}
			return err
		})
	}
	return checks
}
