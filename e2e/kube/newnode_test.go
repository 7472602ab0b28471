//go:build kube

package kube

import (
	"fmt"
	"os"

	"github.com/meshd-project/meshd/e2e/harness"
)

// A new node cannot reach the cluster's name server until it has pulled its network plug-in.
func (r release) installWithoutClusterDNS() {
	n := r.bootNode("east")
	n.run(r.t, "iptables", "-A", "OUTPUT", "-d", clusterDNS, "-j", "DROP")
	r.join(n)
	r.install()
	r.eventually("the image of the chart's values", func() error { return r.ready(map[string]int{r.base.ref: 1}) })
	r.runPodThroughMeshd(n, "plug-in", r.registry.pushApp(r.t, "plug-in", 10, appSize))
	n.run(r.t, "iptables", "-D", "OUTPUT", "-d", clusterDNS, "-j", "DROP")
}

// The containerd of a new node pulls everything from a cache, whose authority only its hosts.toml names.
// The registry upstream.test does not exist, so meshd gets its images only through that cache.
func (r release) joinWithCache() {
	n := r.bootNode("west")
	ca, err := os.ReadFile(r.registry.ca)
	harness.Must(r.t, err)
	n.write(r.t, certsDir+"/_default/ca.pem", string(ca))
	n.write(r.t, hostsFile, fmt.Sprintf("# The operator's own.\nserver = \"https://%s\"\nca = \"%s/_default/ca.pem\"\n", registryName, certsDir))
	r.join(n)
	r.checkMesh()
	r.eventually("the image of the chart's values", func() error { return r.ready(map[string]int{r.base.ref: 2}) })
	cached := r.registry.pushApp(r.t, "cached", 11, appSize)
	cached.ref = "upstream.test/cached:v1"
	r.runPodThroughMeshd(n, "cached", cached)
	r.t.Log(r.meshd(r.nodes[0], "doctor"))
}

// A node joins while the registry is away, and starts a pod from an image that its peers have. Its
// machine image has the two images without which meshd cannot start.
func (r release) joinInOutage() {
	n := r.bootNode("west")
	for _, image := range []string{"pause:v1", "meshd:v2"} {
		n.run(r.t, "ctr", "--namespace=k8s.io", "images", "pull", registryName+"/"+image)
	}
	r.registry.away.Store(true)
	defer r.registry.away.Store(false)
	r.join(n)
	r.checkMesh()
	r.runPod(n, "late", r.rolledOut)
	r.checkOneCopy(r.rolledOut)
}

// runPodThroughMeshd starts a pod from a new image. meshd has to read that image from the registry:
// the pod would also start if containerd went its own way.
func (r release) runPodThroughMeshd(n *node, name string, a app) {
	r.t.Helper()
	before, err := r.status(n)
	harness.Must(r.t, err)
	r.t.Logf("pod %s has started in %v", name, r.runPod(n, name, a))
	r.checkOneCopy(a)
	r.eventually("the layer of "+a.ref+" in meshd", func() error {
		s, err := r.status(n)
		if read := s.BytesIn.Origin - before.BytesIn.Origin; err == nil && read < a.size {
			err = fmt.Errorf("meshd has read %d of %d bytes", read, a.size)
		}
		return err
	})
}
