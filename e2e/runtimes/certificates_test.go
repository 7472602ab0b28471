//go:build linux

package runtimes

import (
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// containerd fails all pulls from a registry if its hosts.toml names a missing file.
func TestPullsGoOnAfterACertificateIsRenamedOrRemoved(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"docker.io", "_default"} {
		t.Run(folder, func(t *testing.T) {
			onHost(t, harness.Current, func(h *host) {
				dir := "/etc/containerd/certs.d/" + folder + "/"
				h.run("install", "-D", hubCA, dir+"ca.crt")
				c := startContainerd(h)
				node := h.startNode()
				c.setup()
				h.run("mv", dir+"ca.crt", dir+"renamed.crt")
				h.pullThrough(node, c, h.pushImage("team/renamed"))

				h.stop(node.Process)
				h.run(h.meshd, "setup", "certificates")
				h.run("rm", dir+"renamed.crt") // the system trusts that CA too
				c.pull(h.pushImage("team/removed"))
			})
		})
	}
}
