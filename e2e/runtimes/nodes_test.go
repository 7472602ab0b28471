//go:build linux

package runtimes

import (
	"fmt"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// startNode starts the host's own meshd without peers, and without any flag.
func (h *host) startNode() *harness.Node {
	h.t.Helper()
	n := &harness.Node{Host: "127.0.0.1", Process: h.start(h.meshd, "run")}
	n.WaitFor(h.t, "readiness", time.Minute, n.Ready)
	return n
}

// zone has the host's own node, and two nodes that stand for other machines.
type zone struct{ own, seed, neighbour *harness.Node }

// startZone starts three nodes and waits until they know each other. The own node has the default
// addresses for clients, and the given flags.
func (h *host) startZone(flags ...string) zone {
	h.t.Helper()
	m := &harness.Mesh{Net: harness.Network{Prefix: "127.0.0"}, Origin: "https://" + hubName, Dir: h.t.TempDir()}
	m.Flags = []string{"--bootstrap", m.Net.Host(2) + ":65003"} // makes the seed a trusted node
	m.FlagsOf = func(n *harness.Node) []string {
		if n == m.Nodes[0] {
			return flags
		}
		return nil
	}
	m.Start(h.t, harness.NodeIn("one"), harness.SeedIn("one"), harness.NodeIn("one"))
	return zone{m.Nodes[0], m.Nodes[1], m.Nodes[2]}
}

// pullThrough pulls a new image. The registry has to send it once, and only to the node.
func (h *host) pullThrough(n *harness.Node, r runtime, img image) {
	h.t.Helper()
	sentToOthers := func() int64 { return h.hub.Proxy.Counts().BlobBytes - n.Status(h.t).BytesIn.Origin }
	before := sentToOthers()
	r.pull(img)
	h.checkOneCopy(img)
	n.WaitFor(h.t, "the node to count all bytes that the registry sent", time.Minute, func() error {
		if bypassed := sentToOthers() - before; bypassed != 0 {
			return fmt.Errorf("%d bytes bypassed it", bypassed)
		}
		return nil
	})
}

// checkOneCopy checks that the registry has sent the configuration and each layer exactly once.
func (h *host) checkOneCopy(img image) {
	h.t.Helper()
	sent := h.hub.Proxy.Counts().ByDigest
	for _, b := range img.Blobs() {
		if got := sent[b.Digest.String()]; got != b.Size {
			h.t.Errorf("%s: the registry sent %d bytes of %v, want %d", img.ref, got, b.Digest, b.Size)
		}
	}
}
