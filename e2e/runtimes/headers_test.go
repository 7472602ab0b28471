//go:build linux

package runtimes

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// containerd 2.3 and later wait only 30 s for the headers of a response.
func TestLateLayerCostsOneCopy(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		c, node, img := startContainerd(h), h.startNode(), h.pushImage("team/late")
		c.setup()
		h.hub.delay(img.Manifest.Layers[0].Digest.String(), 35*time.Second)
		h.pullThrough(node, c, img)
	})
}

func TestLayersThatHangForMeshdComeFromTheRegistry(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		c, img := startContainerd(h), h.pushImage("team/blocked")
		h.startNode()
		c.setup()
		for _, layer := range img.Manifest.Layers {
			h.hub.blockMeshd(layer.Digest.String())
		}
		c.pull(img)
		h.checkOneCopy(img)
	})
}
