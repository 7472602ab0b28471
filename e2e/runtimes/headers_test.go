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
		layer := img.Manifest.Layers[0].Digest.String()
		h.hub.delay(layer, 35*time.Second)
		h.pullThrough(node, c, img)
		if got := h.hub.requestsWith(layer); len(got) != 1 {
			t.Errorf("requests for the layer: %q, want one", got)
		}
	})
}
