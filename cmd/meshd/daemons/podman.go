package daemons

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"
)

// PodmanService is a running `podman system service`. It reads its list of mirrors only once.
type PodmanService struct {
	PID  int
	URL  string
	Unit string // of systemd; "" if somebody has started it by hand
}

// PodmanServices returns the services that this user runs.
func PodmanServices() (all []PodmanService) {
	for _, p := range processes("podman") {
		args, _ := p.CmdLine()
		if i := slices.Index(args, "service"); i < 1 || args[i-1] != "system" {
			continue
		}
		s := PodmanService{PID: p.PID, URL: serviceURL(args)}
		groups, _ := p.Cgroups() // then the unit is not known
		for _, group := range groups {
			if unit := path.Base(group.Path); strings.HasPrefix(unit, "podman") && strings.HasSuffix(unit, ".service") {
				s.Unit = unit
			}
		}
		// A rootless podman starts itself again in a user namespace.
		if !slices.ContainsFunc(all, func(other PodmanService) bool { return other.URL == s.URL }) {
			all = append(all, s)
		}
	}
	return all
}

// PodmanWithoutTLS is a podman that pulls from a server without TLS, with its stored login.
type PodmanWithoutTLS Program

// Check implements Puller.
func (p PodmanWithoutTLS) Check(ctx context.Context) error { return Program(p).Check(ctx) }

// Pull implements Puller.
func (p PodmanWithoutTLS) Pull(ctx context.Context, image string, _ Login) error {
	return Program(p).run(ctx, nil, "pull", "--tls-verify=false", image)
}

// serviceURL returns the address at which a service with this command line listens.
func serviceURL(args []string) string {
	for _, arg := range args {
		if strings.HasPrefix(arg, "unix:") || strings.HasPrefix(arg, "tcp:") {
			return arg
		}
	}
	if os.Geteuid() != 0 {
		return "unix://" + os.Getenv("XDG_RUNTIME_DIR") + "/podman/podman.sock"
	}
	return "unix:///run/podman/podman.sock"
}
