package hostmirrors

import (
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Runtime is a client whose list of mirrors meshd reads. The values are saved in the tags file.
type Runtime string

// The runtimes.
const (
	NoRuntime  Runtime = "" // any other client, such as skopeo or podman
	Containerd Runtime = "containerd"
	Docker     Runtime = "docker"
)

// Runtimes returns the runtimes that may have mirrors.
func Runtimes() []Runtime { return []Runtime{Containerd, Docker} }

// oldBuilder matches the User-Agent of the BuildKit in Docker 20.10, which is that of containerd's
// library. Some builds of containerd itself have the same.
var oldBuilder = regexp.MustCompile(`^containerd/1\.[0-6]\..*\+unknown$`)

// RuntimeOf returns the runtime that has sent a request because meshd is in its list of mirrors.
// namesRegistry says whether the repository's name begins with a registry. Then the user has named
// meshd in the image, unless the parameter ns shows that the client asks a mirror.
// hasMirrors reports whether a runtime has other mirrors for the request's registry.
//
// BuildKit counts as Docker, because "docker build" uses dockerd's mirrors. A separate buildkitd
// sends the same requests.
func RuntimeOf(r *http.Request, namesRegistry bool, hasMirrors func(Runtime) bool) Runtime {
	asksMirror := strings.Contains(r.RequestURI, "ns=") // the proxy adds ns to r.URL only
	switch agent := strings.ToLower(r.UserAgent()); {
	case strings.HasPrefix(agent, "docker/") && (asksMirror || !namesRegistry):
		return Docker
	case !asksMirror:
		return NoRuntime
	case strings.HasPrefix(agent, "buildkit/"):
		return Docker
	case oldBuilder.MatchString(agent) && hasMirrors(Docker) && !hasMirrors(Containerd):
		return Docker
	}
	return Containerd
}

// places returns those of paths that the runtime reads, in its order. containerd also reads docker's
// certs.d, if it has no folder of its own.
func (r Runtime) places(paths []string) []string {
	var containerd, docker []string
	for _, path := range paths {
		if isDaemonFile(path) || filepath.Base(filepath.Dir(filepath.Clean(path))) == "docker" {
			docker = append(docker, path)
		} else {
			containerd = append(containerd, path)
		}
	}
	switch r {
	case Containerd:
		return append(containerd, slices.DeleteFunc(docker, isDaemonFile)...)
	case Docker:
		return docker
	}
	return nil
}
