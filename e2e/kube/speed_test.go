//go:build kube

package kube

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// How soon do pods with an image of 1 GB start on a node that has joined? The registry sends 100 MB/s.
// `make kube` leaves this out.
func TestSpeedOnNewNode(t *testing.T) {
	c := isolatedCluster(t, func() {})
	if c == nil {
		return
	}
	c.join(c.bootNode("east"))
	r := release{c}
	r.install()
	const size = 1e9
	r.kept = r.registry.pushApp(t, "kept", 1, size)
	other, alone := r.registry.pushApp(t, "other", 2, size), r.registry.pushApp(t, "alone", 3, size)
	r.registry.proxy.SetBehaviour(harness.Behaviour{Rate: 100e6})
	r.meshd(r.nodes[0], "preheat --unpack --keep --wait "+r.kept.ref)
	r.runPod(r.nodes[0], "other", other)

	start := time.Now()
	c.join(c.bootNode("east"))
	late := r.nodes[1]
	t.Logf("the node is ready after %v", time.Since(start))
	r.eventually("the kept images", func() error { return r.ready(map[string]int{r.base.ref: 2, r.kept.ref: 2}) })
	t.Logf("it has the kept image after %v", time.Since(start))
	t.Logf("pod from the kept image: %v", r.runPod(late, "kept", r.kept))
	t.Logf("pod from an image that the other node has: %v", r.runPod(late, "other", other))
	r.helm("uninstall meshd")
	t.Logf("pod without meshd: %v", r.runPod(late, "alone", alone))
}
