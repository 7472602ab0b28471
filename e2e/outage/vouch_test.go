package outage

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// vouchingSite starts a seed with a login of its own and two hosts. All vouch for */prod/*.
func vouchingSite(t *testing.T) *site {
	s := newSite(t, "--vouch", harness.BasicHost+"/*/prod/*", "--refusal-ttl", "0s")
	s.registry = harness.BasicHost
	file := filepath.Join(t.TempDir(), "login")
	harness.Must(t, os.WriteFile(file, []byte(login), 0o600))
	s.FlagsOf = func(n *harness.Node) []string {
		if n == s.Nodes[0] {
			return []string{"--registry", s.registry + "=" + s.Origin + ",credentials=" + file}
		}
		return []string{"--registry", s.registry + "=" + s.Origin}
	}
	s.Start(t, seed, host, host)
	return s
}

func restart(t *testing.T, s *site, n *harness.Node) {
	harness.Must(t, n.Terminate(t, time.Minute))
	n.Start(t)
	s.WaitJoined(t)
}

// TestVouchedPrivateImageInAnOutage: a host that never had a private image gets it, but only from a
// repository that the operator has named, and only while the registry is away.
func TestVouchedPrivateImageInAnOutage(t *testing.T) {
	s := vouchingSite(t)
	pulled, preheated, other := s.push(t, "private/prod/a"), s.push(t, "private/prod/b"), s.push(t, "private/lab")
	harness.Must(t, pull(t, s.Nodes[1], pulled, login))
	run(t, s.Nodes[0], "preheat", "--wait", nameOf(preheated))
	run(t, s.Nodes[0], "pin", "--wait", nameOf(other))
	waitUntilListed(t, s.Nodes[0], pulled)
	restart(t, s, s.Nodes[0])
	n := s.Nodes[2]
	for _, status := range []int{0, http.StatusTooManyRequests} {
		s.set(always(status))
		harness.Concurrently(t, getsNothing(n, pulled.Repo, pulled, "alice:wrong")...)
	}
	s.set(always(http.StatusServiceUnavailable))
	harness.Must(t, pull(t, n, pulled, login))
	harness.Must(t, pull(t, n, preheated, ""))
	harness.Concurrently(t, slices.Concat(getsNothing(n, other.Repo, other, login), getsNothing(n, s.registry+"/private/prod/c", other, login),
		getsNothing(n, s.registry+"/team/app", pulled, ""))...)
	s.set(always(0))
	n.WaitFor(t, "the registry to decide again", time.Minute, answers(n, preheated.Repo+"/manifests/"+preheated.Tag, http.StatusUnauthorized))
	harness.Concurrently(t, getsNothing(n, preheated.Repo, preheated, "")...)
}

// TestVouchedImageOnAPublicBase: the mesh has the base only under its public name, because the seed had
// it before it pinned the private image.
func TestVouchedImageOnAPublicBase(t *testing.T) {
	s := vouchingSite(t)
	base, app := s.Registry.PushImage(t, "team/base", 1, 100<<10), s.push(t, "private/prod/app")
	base.Repo = s.registry + "/team/base"
	if base.Manifest.Layers[0].Digest != app.Manifest.Layers[0].Digest {
		t.Fatal("the images share no layer")
	}
	run(t, s.Nodes[0], "preheat", "--wait", nameOf(base))
	run(t, s.Nodes[0], "pin", "--wait", nameOf(app))
	var pins []struct{ Missing int }
	out, err := s.Nodes[0].Run(t, "pin", "ls", "--json")
	if err != nil || json.Unmarshal([]byte(out), &pins) != nil || len(pins) != 1 || pins[0].Missing > 0 {
		t.Errorf("the pin does not hold the whole image: %s, error %v", out, err)
	}
	if f := askDoctor(t, s.Nodes[1], nameOf(app), login); f.Level != "ok" {
		t.Errorf("doctor: %s", f.Found)
	}
	s.set(always(http.StatusServiceUnavailable))
	harness.Must(t, pull(t, s.Nodes[1], app, login))
}

// TestVouchedImageOutlivesItsDeletion, if it is pinned or kept.
func TestVouchedImageOutlivesItsDeletion(t *testing.T) {
	s := vouchingSite(t)
	pinned, private, kept := s.push(t, "team/prod/a"), s.push(t, "private/prod/a"), s.push(t, "team/prod/kept")
	cached, other := s.push(t, "team/prod/cached"), s.push(t, "team/lab")
	for _, img := range []*harness.Image{pinned, private, other} {
		run(t, s.Nodes[0], "pin", "--wait", nameOf(img))
	}
	run(t, s.Nodes[0], "preheat", "--wait", "--keep", "--scope", "seeds", nameOf(kept))
	run(t, s.Nodes[0], "preheat", "--wait", nameOf(cached))
	n := s.Nodes[1]
	s.set(func(r *http.Request) int { // this registry hides what a client may not read
		if !loggedIn(r) {
			return http.StatusNotFound
		}
		return 0
	})
	harness.Concurrently(t, getsNothing(n, private.Repo, private, "")...)
	// The registry has no such manifest for the seed either, but that is no sign of a deletion.
	harness.Must(t, answers(n, private.Repo+"/manifests/"+private.Manifest.Config.Digest.String(), http.StatusNotFound)())

	s.set(always(http.StatusNotFound))
	restart(t, s, s.Nodes[0])
	for _, img := range []*harness.Image{pinned, private, kept} {
		harness.Must(t, pull(t, n, img, login))
		harness.Must(t, answers(s.Nodes[2], img.Repo+"/manifests/"+img.Digest.String(), http.StatusOK)())
	}
	run(t, s.Nodes[0], "unpin", nameOf(pinned))
	harness.Concurrently(t, slices.Concat(getsNothing(n, cached.Repo, cached, ""), getsNothing(n, other.Repo, other, ""))...)
	harness.Must(t, answers(n, pinned.Repo+"/manifests/"+pinned.Tag, http.StatusNotFound)())
}
