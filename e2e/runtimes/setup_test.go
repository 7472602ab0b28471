//go:build linux

package runtimes

import (
	"maps"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// After setup a runtime pulls through meshd, and from the registry while meshd is stopped. After
// the undo its files are as before, and it no longer uses meshd.
func TestSetupAddsMeshdAndUndoRemovesIt(t *testing.T) {
	eachRuntime(t, func(h *host, r runtime) {
		node, before := h.startNode(), h.settings()
		r.setup()
		h.pullThrough(node, r, h.pushImage("team/mirrored"))

		h.stop(node.Process)
		r.pull(h.pushImage("team/direct"))

		node = h.startNode()
		r.setup("--undo")
		if after := h.settings(); !maps.Equal(before, after) {
			h.t.Errorf("files before the setup:\n%q\nafter the undo:\n%q", before, after)
		}
		r.pull(h.pushImage("team/undone"))
		if got := node.Status(h.t).BytesIn.Origin; got != 0 {
			h.t.Errorf("%d bytes came through meshd after the undo", got)
		}
	})
}

// The company's cache is the only source that the host reaches.
func TestSetupKeepsDockersRegistryMirrors(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		h.hub.disconnect()
		d := startDocker(h, `{"registry-mirrors": ["http://`+companyRegistry+`"]}`)
		d.pull(h.pushImage("team/before"))

		node := h.startNode()
		d.setup()
		h.pullThrough(node, d, h.pushImage("team/mirrored"))

		h.stop(node.Process)
		d.pull(h.pushImage("team/direct"))
	})
}

func TestSetupKeepsDockersInsecureRegistryFlag(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		d := startDocker(h, "{}", "--insecure-registry", companyRegistry)
		pullAndPush := func(repo string) {
			img, copied := h.pushImage(repo), repo+"-copy"
			img.ref = companyRegistry + "/" + repo
			d.pull(img)
			h.checkOneCopy(img)
			h.run("docker", "tag", img.ref, companyRegistry+"/"+copied)
			h.run("docker", "push", companyRegistry+"/"+copied)
			img.Repo, img.Tag = copied, img.Digest.String()
			harness.Must(t, harness.HTTPPull(t.Context(), h.hub.Addr, img.Image))
		}
		pullAndPush("team/before")

		node := h.startNode()
		d.setup()
		pullAndPush("team/after")
		h.pullThrough(node, d, h.pushImage("team/mirrored"))
	})
}

// dockerd refuses to start if both its command line and daemon.json name mirrors.
func TestDockerWithMirrorFlagStartsAfterSetup(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		d, node := startDocker(h, "{}", "--registry-mirror", "http://"+companyRegistry), h.startNode()
		d.setup()
		d.restart()
		h.pullThrough(node, d, h.pushImage("team/mirrored"))
	})
}
