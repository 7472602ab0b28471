//go:build kube

// Package kube runs the Helm chart in a real Kubernetes cluster: `make kube`.
package kube

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// appSize is the size of the images that pods pull.
const appSize = 20 * harness.MiB

// The chart works in a cluster that grows to three nodes, from its first install to its last trace.
func TestKube(t *testing.T) {
	c := isolatedCluster(t, func() { buildReleased(t) })
	if c == nil {
		return
	}
	r := release{c}
	defer func() {
		if t.Failed() {
			c.explain()
		}
	}()
	for _, stage := range []struct {
		name string
		run  func()
	}{
		{"install without the cluster's name server", r.installWithoutClusterDNS},
		{"a node that has a cache joins", r.joinWithCache},
		{"pull through the mesh", r.pull},
		{"label a seed", r.labelSeed},
		{"upgrade", r.upgrade},
		{"delete all pods", r.deletePods},
		{"kill the seed", r.killSeed},
		{"upgrade to a meshd that does not start", r.breakAndRollBack},
		{"seeds in pods of their own", r.seedPods},
		{"rollout on busy nodes", r.rollout},
		{"images that are kept ready", r.keep},
		{"a node joins in an outage", r.joinInOutage},
		{"that node gets the kept images", r.keepOnLateNode},
		{"uninstall", r.uninstall},
		{"upgrade from the last release", r.upgradeReleased},
	} {
		start := time.Now()
		stage.run()
		if t.Failed() {
			t.Fatalf("failed: %s", stage.name)
		}
		t.Logf("passed in %v: %s", time.Since(start).Round(time.Second), stage.name)
	}
	for _, n := range c.nodes {
		n.checkEtc(t)
	}
}

// release is the release of the chart in a cluster.
type release struct{ *cluster }

// helm runs a helm command for the release and waits until the pods are ready.
func (r release) helm(command string, args ...string) string {
	r.t.Helper()
	all := append(strings.Fields(command), "--namespace=meshd", "--wait", "--timeout=10m")
	return r.run(program(r.t, "helm"), append(all, args...)...)
}

// values are the settings that this cluster needs. It reaches only its own registry, whose authority
// the image of meshd does not know. The disk is that of the machine, which may be fuller than on nodes.
const values = `image: {repository: %[1]s/meshd, tag: v1}
config: {default-registry: %[1]s}
cache: {minFree: 1%%}
preheat: {images: ["%[1]s/base:v1"], runtimeSocket: /run/containerd/containerd.sock}
zoneFrom: labels   # as for Kubernetes 1.35 and later
registries:
  - {host: %[1]s, url: "https://%[1]s", secret: registry, ca: /etc/meshd/registries/registry/ca.pem, credentials: /etc/meshd/registries/registry/login}
`

func (r release) install() {
	r.registry.pushMeshd(r.t, "v1", program(r.t, "meshd"))
	r.base = r.registry.pushApp(r.t, "base", 9, appSize)
	file := filepath.Join(r.dir, "values.yaml")
	harness.Must(r.t, os.WriteFile(file, fmt.Appendf(nil, values, registryName), 0o600))
	r.kubectl("create namespace meshd")
	r.kubectl("-n meshd create secret generic registry --from-literal=login=" + harness.User + ":" + harness.Password + " --from-file=" + r.registry.ca)
	r.t.Log(r.helm("install meshd "+chart, "--values="+file))
	r.checkMesh()
}

// meshd runs a meshd command on a node. The arguments are separated by spaces.
func (r release) meshd(n *node, command string) string {
	r.t.Helper()
	return r.kubectl("-n meshd exec " + r.pod(n) + " -c meshd -- meshd " + command)
}

// checkMesh checks that meshd runs on all nodes, that these know each other and their zones, and
// that containerd pulls through them.
func (r release) checkMesh() {
	r.t.Helper()
	r.checkMeshAt("127.0.0.1:16")
}

// checkMeshAt is checkMesh for nodes whose mirror has a given address.
func (r release) checkMeshAt(mirror string) {
	r.t.Helper()
	for _, n := range r.nodes {
		r.eventually("the mesh", func() error {
			s, err := r.status(n)
			if err == nil && (s.Peers.N < len(r.nodes)-1 || s.Zone != n.zone) {
				err = fmt.Errorf("%s: %d peers, zone %q", n.name, s.Peers.N, s.Zone)
			}
			return err
		})
		r.eventually(hostsFile, func() error {
			return n.command("grep", "-q", mirror, hostsFile).Run()
		})
	}
}

// status reads the status of the meshd on a node.
func (r release) status(n *node) (s harness.Status, err error) {
	err = r.ask(n, "status", &s)
	return s, err
}

// ask reads into v what a meshd command prints as JSON on a node.
func (r release) ask(n *node, command string, v any) error {
	out, err := r.try(program(r.t, "kubectl"), "-n", "meshd", "exec", r.pod(n), "-c", "meshd", "--", "meshd", command, "--json")
	if err == nil {
		err = json.Unmarshal([]byte(out), v)
	}
	return err
}

// pod returns the name of the pod that serves the clients of a node.
func (r release) pod(n *node) string {
	r.t.Helper()
	return strings.TrimSpace(r.kubectl("-n meshd get pods -l app.kubernetes.io/component!=seed-pod -o name --field-selector spec.nodeName=" + n.name))
}

// checkOneCopy checks that the layer of an image has left the registry once, apart from lost races.
func (r release) checkOneCopy(a app) {
	r.t.Helper()
	sent, races := r.registry.sent(a), harness.Races{}
	if sent == a.size {
		return
	}
	for _, n := range r.nodes {
		s, err := r.status(n)
		harness.Must(r.t, err)
		races.Add(s)
	}
	if sent < a.size || sent > a.size+races.Lost(a.size) {
		r.t.Errorf("%s: the registry has sent %d bytes of a layer with %d; races: %v", a.ref, sent, a.size, races)
	}
}

// An image leaves the registry once, although the kubelets of two nodes pull it.
func (r release) pull() {
	app := r.registry.pushApp(r.t, "app", 1, appSize)
	for _, n := range r.nodes {
		r.runPod(n, "app", app)
	}
	r.checkOneCopy(app)
}

func (r release) labelSeed() {
	r.kubectl("label node " + r.nodes[0].name + " meshd.io/seed=true")
	r.eventually("a seed", func() error {
		s, err := r.status(r.nodes[0])
		if err == nil && !s.Seed {
			err = fmt.Errorf("%s is no seed", r.nodes[0].name)
		}
		return err
	})
	r.kubectl("-n meshd rollout status ds/meshd-seed")
	r.checkMesh()
}

// The new image of meshd comes through the meshd that it replaces.
func (r release) upgrade() {
	r.registry.pushMeshd(r.t, "v2", program(r.t, "meshd"))
	r.helm("upgrade meshd "+chart, "--reuse-values", "--set=image.tag=v2")
	for _, ds := range []string{"meshd", "meshd-seed"} {
		r.kubectl("-n meshd rollout status ds/" + ds)
	}
	r.checkMesh()
}

// meshd continues with the blobs that its predecessor has left on the host.
func (r release) deletePods() {
	r.kubectl("-n meshd delete pods --all")
	r.kubectl("-n meshd rollout status ds/meshd")
	r.kubectl("-n meshd rollout status ds/meshd-seed")
	r.checkMesh()
}

// A pull ends well although the seed dies.
func (r release) killSeed() {
	app := r.registry.pushApp(r.t, "unseeded", 2, appSize)
	const id = `-o=jsonpath={.status.containerStatuses[?(@.name=="meshd")].containerID}`
	container := r.kubectl("-n meshd get " + r.pod(r.nodes[0]) + " " + id)
	r.nodes[0].run(r.t, "ctr", "--namespace=k8s.io", "tasks", "kill", "--signal=SIGKILL", strings.TrimPrefix(container, "containerd://"))
	for _, n := range r.nodes {
		r.runPod(n, "unseeded", app)
	}
	r.checkMesh()
}

// While meshd does not start, containerd pulls from the registry.
func (r release) breakAndRollBack() {
	_, err := r.try(program(r.t, "helm"), "upgrade", "meshd", chart, "--namespace=meshd", "--reuse-values", "--set=extraArgs={--no-such-flag}")
	harness.Must(r.t, err)
	n := r.nodes[1] // the only one of its DaemonSet, so that its pod is replaced at once
	r.eventually("a pod that does not start", func() error {
		out, err := r.try(program(r.t, "kubectl"), "-n", "meshd", "get", r.pod(n), "-o", `jsonpath={.status.containerStatuses[?(@.name=="meshd")].restartCount}`)
		if err == nil && (out == "" || out == "0") {
			err = fmt.Errorf("%q restarts", out)
		}
		return err
	})
	r.runPod(n, "alone", r.registry.pushApp(r.t, "alone", 3, appSize))
	r.helm("rollback meshd")
	r.checkMesh()
}

// Seeds of their own join the nodes. This upgrade also makes the nodes ask the API server for their
// zones, as they do before Kubernetes 1.35.
func (r release) seedPods() {
	r.helm("upgrade meshd "+chart, "--reuse-values", "--set=seeds.replicas=1", "--set=zoneFrom=kubernetes")
	r.kubectl("-n meshd rollout status sts/meshd-seeds")
	r.eventually("the new seed in the mesh", func() error {
		s, err := r.status(r.nodes[1])
		if err == nil && s.Peers.N != 2 {
			err = fmt.Errorf("%d peers", s.Peers.N)
		}
		return err
	})
	r.checkMesh()
}

// A rollout on many pods takes one copy from the registry, also if all nodes have more work than cores.
func (r release) rollout() {
	r.deploy("busy", len(r.nodes), r.registry.pushApp(r.t, "busy", 5, 512), "busy")
	r.kubectl("rollout status deployment/busy --timeout=10m")
	app := r.registry.pushApp(r.t, "rollout", 6, 5*appSize)
	r.deploy("rollout", 20, app)
	r.kubectl("rollout status deployment/rollout --timeout=10m")
	r.checkOneCopy(app)
	r.kubectl("delete deployment busy rollout")
	r.rolledOut = app
}

// Pods still start after an uninstall.
func (r release) uninstall() {
	r.helm("uninstall meshd")
	r.eventually("the end of all pods", func() error {
		out, err := r.try(program(r.t, "kubectl"), "-n", "meshd", "get", "pods", "-o", "name")
		if err == nil && out != "" && !strings.HasPrefix(out, "No resources") {
			err = fmt.Errorf("%s", out)
		}
		return err
	})
	r.kubectl("-n meshd get secret meshd-key") // for the next install
	r.runPod(r.nodes[0], "after", r.registry.pushApp(r.t, "after", 4, appSize))
}

const (
	chart     = "../../deploy/helm/meshd"
	certsDir  = "/etc/containerd/certs.d"
	hostsFile = certsDir + "/_default/hosts.toml"
)
