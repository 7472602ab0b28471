//go:build linux

package hosts

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// TestHosts plays fixedSeeds or, if MESHD_HOSTS is set, that many seeds from harness.Seed on.
func TestHosts(t *testing.T) {
	t.Parallel()
	for _, seed := range seeds(t) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			onSite(t, draw(seed), func(s *site) {
				t.Logf("replay with: make hosts CHAOS_SEED=%d HOSTS=1", seed)
				play(s)
			})
		})
	}
}

func seeds(t *testing.T) (all []uint64) {
	if os.Getenv("MESHD_HOSTS") == "" {
		return fixedSeeds
	}
	count, err := strconv.ParseUint(os.Getenv("MESHD_HOSTS"), 10, 64)
	harness.Must(t, err)
	first := harness.Seed(t)
	harness.Must(t, os.Setenv("MESHD_CHAOS_SEED", fmt.Sprint(first))) // for the process of each site
	for i := range count {
		all = append(all, first+i)
	}
	return all
}

// story is what happens to two equal hosts.
type story struct {
	*site
	a, b   *machine
	stage  string
	before work // without meshd
}

const afterSetup = "after setup"

func play(site *site) {
	s := &story{site: site, a: site.newHost(), b: site.newHost(), stage: "before setup"}
	s.before = s.doWork(s.a, s.b)
	s.checkHostWorks()
	s.installMesh(s.a, s.b, "")
	files := s.a.settings()

	s.stage = afterSetup
	s.onBoth("meshd setup " + s.host.family())
	routes := s.askDoctor()
	bypassed := s.checkRoutes(routes, s.repeatWork())

	if len(bypassed) > 0 {
		s.stage = "after doctor's command"
		s.followDoctor(routes, bypassed)
		routes = s.askDoctor()
		for _, img := range s.checkRoutes(routes, s.repeatWork()) {
			s.fault("the %s still costs %.2f copies; doctor says %+v", img.what, img.copies, routes[img.registry])
		}
	}

	s.stage = "after undo"
	s.a.follow("meshd setup " + s.host.family() + " --undo")
	if s.host.rootless {
		s.a.follow(asAnn + "meshd setup podman --user --undo")
	}
	s.checkSame("the files", files, s.a.settings())
	s.checkMeshUnused(s.repeatWork())
	s.checkNothingIsLeft()
}

func (s *story) checkSame(what string, before, now []string) {
	s.t.Helper()
	if !slices.Equal(before, now) {
		s.fault("%s have changed; missing: %q; new: %q", what, without(before, now), without(now, before))
	}
}

func (s *story) fault(format string, args ...any) {
	s.t.Helper()
	s.t.Errorf("FAULT %s: %s", s.stage, fmt.Sprintf(format, args...))
}

func (s *story) onBoth(command string) {
	s.a.follow(command)
	s.b.follow(command)
}

// checkHostWorks ends the test unless the host works without meshd. Otherwise any later failure
// would count as "the same as before".
func (s *story) checkHostWorks() {
	for _, r := range s.before.results {
		needsLogin := r.what == "push" || strings.Contains(r.what, string(private))
		want := rightImage
		switch {
		case needsLogin && s.cacheHidesRefusal(r):
			want = notFound
		case needsLogin && !s.host.login:
			want = denied
		case strings.Contains(r.what, "missing"):
			want = notFound
		}
		if r.ending != want && r.ending != unsupported {
			s.fault("the %s ends with %q, want %q:\n%s", r.what, r.ending, want, r.output)
		}
	}
	s.checkMeshUnused(s.before)
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// cacheHidesRefusal reports whether a pull without a login shows the cache's 404 instead of the
// registry's refusal. containerd's resolver prefers that error.
func (s *story) cacheHidesRefusal(r result) bool {
	return s.host.cachesRegistry() && !s.host.login && r.ending == notFound
}

// repeatWork checks that each command ends as it did before setup.
func (s *story) repeatWork() work {
	w := s.doWork(s.a, s.b)
	for _, now := range w.results {
		for _, before := range s.before.results {
			if now.what == before.what && now.ending != before.ending && !s.showsNodesError(before, now) {
				s.fault("the %s ends with %q instead of %q:\n%s", now.what, now.ending, before.ending, now.output)
			}
		}
	}
	return w
}

// showsNodesError is the one exception. While the node lacks containerd's proxy, a pull that fails
// anyway shows the node's 502 instead of the registry's error.
func (s *story) showsNodesError(before, now result) bool {
	lacksProxy := s.host.family() == "containerd" && s.host.behindProxy() && s.stage == afterSetup
	return lacksProxy && before.ending != rightImage && strings.Contains(now.output, "502 Bad Gateway")
}

// checkRoutes checks that an image has cost one copy if, and only if, doctor foretold that. It
// returns the images that have cost more.
func (s *story) checkRoutes(routes map[string]route, w work) (bypassed []shared) {
	for _, img := range w.shared {
		once := img.copies <= harness.MaxCopies
		switch r, found := routes[img.registry]; {
		case !found:
			s.fault("the %s costs %.2f copies, and doctor has no row for it", img.what, img.copies)
		case r.usesMesh(img) != once:
			s.fault("the %s costs %.2f copies, but doctor says %+v", img.what, img.copies, r)
		case !once:
			bypassed = append(bypassed, img)
		}
	}
	return bypassed
}

// followDoctor runs doctor's command for the registry of each image.
func (s *story) followDoctor(routes map[string]route, bypassed []shared) {
	done := map[string]bool{}
	for _, img := range bypassed {
		switch r := routes[img.registry]; {
		case r.Command == "":
			s.fault("doctor has no command for the %s: %+v", img.what, r)
		case !done[r.Command]:
			done[r.Command] = true
			s.onBoth(r.Command)
		}
	}
}

func (s *story) checkMeshUnused(w work) {
	for _, img := range w.shared {
		if img.copies < 2 {
			s.fault("the %s costs only %.2f copies", img.what, img.copies)
		}
	}
}

// without returns the elements of all that others lacks.
func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) })
}
