//go:build linux

package hosts

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// buildHost is the host of all recipes. What they run in a container is a process here, with the
// same network as that container.
var buildHost = host{engine: newDocker, registry: harbor, trust: systemCA, egress: direct, login: true}

// recipe returns the block of code in docs/builders.md that starts with the comment "# name".
func recipe(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/builders.md")
	harness.Must(t, err)
	_, rest, found := strings.Cut(string(page), "\n# "+name+"\n")
	if !found {
		t.Fatalf("the page has no block %q", name)
	}
	block, _, _ := strings.Cut(rest, "```")
	return strings.ReplaceAll(block, "harbor.example", harbor)
}

// checkOneCopy runs a command on each machine, where /run/src has a Dockerfile that builds on img.
// Together they have to cost one copy.
func (s *site) checkOneCopy(img image, command string, machines ...*machine) {
	s.t.Helper()
	for _, m := range machines {
		m.writeDockerfile(img.ref())
		m.run("%s", command)
	}
	if copies := s.registry.copies(img); copies < 1 || copies > harness.MaxCopies {
		s.t.Errorf("%s costs %.2f copies of %s, want 1", command, copies, img.ref())
	}
}

func TestBuildersShareBaseImages(t *testing.T) {
	harness.SkipIfShort(t)
	buildkitd := harness.Tool(t, "github.com/moby/buildkit/cmd/buildkitd")
	onSite(t, buildHost, func(s *site) {
		const socket = "/run/buildkit/buildkitd.sock"
		a, b := s.newHost(), s.newHost()
		s.installMesh(a, b, "")
		for _, m := range []*machine{a, b} {
			m.write("/run/buildkitd.toml", recipe(t, "buildkitd.toml"))
			m.enable(&service{
				name: "buildkit", socket: socket,
				command: buildkitd + " --config /run/buildkitd.toml --containerd-worker=false",
			})
			m.run("docker buildx create --use --driver remote unix://%s", socket)
			m.run("docker login -u %s -p '%s' 127.0.0.1:16", clientsetup.NamedUser(harness.User, harbor), harness.Password)
		}
		const build = "docker buildx build --push -t " + harbor + "/private/built /run/src"
		s.checkOneCopy(s.registry.newImage(hub, public), build, a, b)
		s.checkOneCopy(s.registry.newImage(harbor, private), build, a, b)

		a.services["meshd"].Stop()
		s.checkOneCopy(s.registry.newImage(harbor, private), build, a)
	})
}

func TestDockerInDockerSharesImages(t *testing.T) {
	onSite(t, buildHost, func(s *site) {
		a, b := s.newMachine(), s.newMachine()
		s.installMesh(a, b, recipe(t, "/etc/meshd/meshd.yaml"))
		var jobs []*machine
		for _, outer := range []*machine{a, b} {
			job := s.newMachine()
			hosts := recipe(t, "certs.d/harbor.example/hosts.toml")
			basic := job.run("printf %%s '%s' | base64 -w0", credentials)
			job.write("/etc/docker/certs.d/"+harbor+"/hosts.toml",
				strings.NewReplacer("172.17.0.1", outer.ip, "BASE64", basic).Replace(hosts))
			job.installDocker("--registry-mirror http://" + outer.ip + ":16")
			jobs = append(jobs, job)
		}
		for registry, p := range map[string]project{hub: public, harbor: private} {
			img := s.registry.newImage(registry, p)
			s.checkOneCopy(img, "docker pull "+img.ref(), jobs...)
			s.checkOneCopy(s.registry.newImage(registry, p), "docker build /run/src", jobs...)
		}
	})
}

func TestJobsWithTheHostsSocketSharePrivateImages(t *testing.T) {
	onSite(t, buildHost, func(s *site) {
		a, b := s.newHost(), s.newHost()
		s.installMesh(a, b, "")
		for _, m := range []*machine{a, b} {
			m.follow(recipe(t, "on the host, as root, after docker login harbor.example"))
		}
		docker := fmt.Sprintf("nsenter --target %s --net docker", s.newMachine().pid)
		img := s.registry.newImage(harbor, private)
		s.checkOneCopy(img, docker+" pull "+img.ref(), a, b)
		s.checkOneCopy(s.registry.newImage(harbor, private), docker+" build /run/src", a, b)
	})
}
