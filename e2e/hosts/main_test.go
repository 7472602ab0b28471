//go:build linux

// Package hosts tests meshd from where a user starts: on hosts whose runtime already works with a
// registry. meshd runs as its package runs it, and knows nothing about that registry.
//
//	draw_test.go      what varies between hosts, and how it is drawn from a seed
//	hosts_test.go     the steps from setup to undo, and what must hold after each
//	traces_test.go    what the checks of setup and doctor must not leave behind
//	work_test.go      the user's pulls, builds and pushes, and how they end
//	builders_test.go  the recipes of docs/builders.md
//	baddays_test.go   pulls while Harbor revokes rights, changes its key or loses its database
//	podman_test.go    podman's service, and a docker that is podman
//	site_test.go      the namespaces of a test, with a network and machines
//	registry_test.go  Docker Hub, and the company's registry and cache
//	harbor_test.go    the company's registry responds as Harbor does
//	proxy_test.go     the company's proxy
//	machine_test.go   a machine: its network, files and commands
//	user_test.go      an ordinary user, her sudo and her podman
//	services_test.go  a stand-in for systemd
//	meshd_test.go     meshd on a machine: the node, setup and doctor
//	runtimes_test.go  Docker, containerd, nerdctl and podman, as their user has configured them
package hosts

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
