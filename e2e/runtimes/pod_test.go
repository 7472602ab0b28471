//go:build linux

package runtimes

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Bottlerocket replaces certs.d, and the pod's mount stays with the old folder.
func TestSetupOfAPodExitsIfItsFolderIsReplaced(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		const certs, root = "/etc/containerd/certs.d", "/run/pod"
		h.run("mkdir", "-p", certs, root+certs)
		h.run("mount", "--bind", certs, root+certs)
		p := h.start(h.meshd, "setup", "containerd", "--until-stopped", "--root", root, "--certs-dir", certs)
		p.WaitFor(t, "hosts.toml", time.Minute, func() error {
			_, err := os.Stat(certs + "/_default/hosts.toml")
			return err
		})
		h.run("mv", certs, certs+".old")
		select {
		case <-p.Ended:
		case <-time.After(3 * time.Minute):
			t.Fatal("setup still runs")
		}
		if p.Err == nil || !strings.Contains(p.Output(), "the host has replaced "+certs) {
			t.Errorf("setup has ended with %v", p.Err)
		}
	})
}
