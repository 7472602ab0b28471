//go:build linux

package hosts

import (
	"slices"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// TestDoctorKnowsPodmanBehindOtherClients has a docker that is podman, and a podman service that
// has pulled before setup.
func TestDoctorKnowsPodmanBehindOtherClients(t *testing.T) {
	const socket = "/run/podman.sock"
	const docker, remote = "docker", "podman --url unix://" + socket
	podman := host{engine: engine{generation: harness.Debian, client: "podman"}, registry: hub, trust: systemCA, egress: direct}
	onSite(t, podman, func(site *site) {
		s := &story{site: site, a: site.newHost(), b: site.newHost()}
		for _, m := range []*machine{s.a, s.b} {
			m.write(binDir+"/docker", "#!/bin/sh\nexec podman \"$@\"\n") // as in the package podman-docker
			m.run("chmod +x %s/docker", binDir)
			m.enable(&service{name: "podman", socket: socket, command: "podman system service --time=0 unix://" + socket})
		}
		s.installMesh(s.a, s.b, "")

		s.stage = "before setup"
		row := s.findRow(s.a.doctor(), "docker", "")
		s.checkWay(row, "bypass", docker)
		s.pullOnBoth(remote)

		s.stage = "after doctor's command"
		s.onBoth(row.Command)
		rows := s.a.doctor()
		s.checkWay(s.findRow(rows, "podman", ""), "mesh", docker)
		s.checkWay(s.findRow(rows, "podman", "service"), "after the reload", remote)

		s.stage = "after the restart"
		s.onBoth("systemctl restart podman")
		s.checkWay(s.findRow(s.a.doctor(), "podman", "service"), "mesh", remote)
		s.checkNothingIsLeft()
	})
}

// findRow returns the row of a client for Docker Hub.
func (s *story) findRow(rows []route, client, variant string) route {
	s.t.Helper()
	i := slices.IndexFunc(rows, func(r route) bool { return r.Client == client && r.Variant == variant && r.Registry == hub })
	if i < 0 {
		s.t.Fatalf("%s, doctor has no row for %s %s: %+v", s.stage, client, variant, rows)
	}
	return rows[i]
}

// checkWay checks that a row names a way for public pulls, and that a program's pulls take it.
func (s *story) checkWay(row route, way, program string) {
	s.t.Helper()
	copies := s.pullOnBoth(program)
	if once := copies <= harness.MaxCopies; row.PublicWay != way || once != row.Public {
		s.fault("%s costs %.2f copies, and doctor says %+v; want %q", program, copies, row, way)
	}
}

// pullOnBoth lets both hosts pull a new public image of Docker Hub, and returns what that costs.
func (s *story) pullOnBoth(program string) (copies float64) {
	img := s.registry.newImage(hub, public)
	s.a.run("%s pull %s", program, img.ref())
	s.b.run("%s pull %s", program, img.ref())
	return s.registry.copies(img)
}
