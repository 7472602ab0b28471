//go:build kube

package kube

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The network of the cluster. The registry and the control plane are at hostAddr. The name
// server is there for nodes, and at clusterDNS for pods.
const (
	network      = "10.99.0"
	hostAddr     = network + ".1"
	clusterDNS   = network + ".2"
	serviceRange = "10.96.0.0/16"
	bridge       = "nodes"
)

// patience is for what takes seconds on an idle machine.
const patience = 10 * time.Minute

// cluster is a Kubernetes cluster in the namespaces of this process.
type cluster struct {
	t          *testing.T
	dir        string
	kubeconfig string
	registry   *registry
	nodes      []*node

	// Images that the mesh has. The last three are unpacked on all nodes, or those of the zone west.
	rolledOut, base, kept, private app
}

// isolatedCluster starts a control plane. It runs the test again in namespaces of its own, and returns nil
// in the process where the test has begun. There it calls build before.
func isolatedCluster(t *testing.T, build func()) *cluster {
	t.Helper()
	harness.NeedPrograms(t, "containerd", "runc", "docker-registry", "ip", "iptables", "nsenter", "unshare")
	if os.Getuid() != 0 {
		harness.SkipOrFail(t, "a cluster needs root")
	}
	program(t, "kube-apiserver") // says so if there is none, before anything is built
	prepare := func() {
		needKernel(t)
		buildPrograms(t)
		build()
		useCgroup(t)
	}
	if !harness.Isolated(t, time.Hour, unix.CLONE_NEWPID, prepare) {
		return nil
	}
	c := newCluster(t)
	c.startControlPlane()
	return c
}

// newCluster makes the network of a cluster and starts the registry in it.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	// The programs keep sockets and pid files in /run.
	harness.Must(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, ""))
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		t.Setenv(name, "") // the cluster cannot reach a proxy
	}
	c := &cluster{t: t, dir: t.TempDir()}
	c.kubeconfig = filepath.Join(c.dir, "kubeconfig")
	c.run("ip", "link", "set", "lo", "up")
	c.run("ip", "link", "add", bridge, "type", "bridge")
	c.run("ip", "addr", "add", hostAddr+"/24", "dev", bridge)
	c.run("ip", "addr", "add", clusterDNS+"/24", "dev", bridge)
	c.run("ip", "link", "set", bridge, "up")
	c.registry = startRegistry(t)
	c.registry.pushApp(t, "pause", 0, 512)
	return c
}

// startControlPlane starts all of Kubernetes that does not run on nodes.
func (c *cluster) startControlPlane() {
	t := c.t
	t.Helper()
	c.start("etcd", "--data-dir=/run/etcd")
	_, cert, key := harness.NewCertificate(t, t.TempDir(), hostAddr) // signs the tokens of pods
	token := filepath.Join(c.dir, "tokens")
	harness.Must(t, os.WriteFile(token, []byte("secret,admin,admin,system:masters\n"), 0o600))
	api := c.start("kube-apiserver",
		"--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+hostAddr, "--cert-dir="+c.dir, "--token-auth-file="+token,
		"--authorization-mode=RBAC", "--allow-privileged", "--service-cluster-ip-range="+serviceRange, "--feature-gates=PodTopologyLabelsAdmission=true", "--kubelet-preferred-address-types=InternalIP",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+cert, "--service-account-signing-key-file="+key)
	ca := filepath.Join(c.dir, "apiserver.crt") // the API server has made it
	harness.Must(t, os.WriteFile(c.kubeconfig, fmt.Appendf(nil, kubeconfig, ca, hostAddr), 0o600))
	api.WaitFor(t, "its API", patience, func() error {
		_, err := c.try(program(t, "kubectl"), "get", "--raw", "/readyz")
		return err
	})
	c.start("kube-controller-manager", "--kubeconfig="+c.kubeconfig, "--leader-elect=false", "--root-ca-file="+ca,
		"--service-account-private-key-file="+key, "--flex-volume-plugin-dir="+c.dir+"/volume-plugins")
	c.start("kube-scheduler", "--kubeconfig="+c.kubeconfig, "--leader-elect=false")
	corefile := filepath.Join(c.dir, "Corefile")
	harness.Must(t, os.WriteFile(corefile, fmt.Appendf(nil, zones, c.kubeconfig, registryName, hostAddr), 0o600))
	c.start("coredns", "-conf", corefile)
}

// join makes a host a node of the cluster, and waits until that is ready.
func (c *cluster) join(n *node) {
	c.t.Helper()
	n.etc = n.changes(c.t)
	n.startKubernetes(c.t, c.kubeconfig)
	c.nodes = append(c.nodes, n)
	c.eventually(n.name, func() error {
		if _, err := c.try(program(c.t, "kubectl"), "wait", "--for=condition=Ready", "node/"+n.name, "--timeout=5s"); err != nil {
			return err
		}
		_, err := c.try(program(c.t, "kubectl"), "get", "serviceaccount", "default") // pods need it
		return err
	})
}

// zones are what CoreDNS knows.
const zones = `cluster.local {
  errors
  kubernetes {
    kubeconfig %s
  }
}
%[2]s {
  hosts {
    %[3]s %[2]s
  }
}
`

const kubeconfig = `apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {certificate-authority: %s, server: "https://%s:6443"}}]
users: [{name: admin, user: {token: secret}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`

// start starts a program of the control plane.
func (c *cluster) start(name string, args ...string) *harness.Process {
	c.t.Helper()
	return harness.StartProcess(c.t, name, exec.Command(program(c.t, name), args...))
}

// try runs a program beside the control plane and returns what it prints.
func (c *cluster) try(name string, args ...string) (string, error) {
	env := []string{"HOME=" + c.dir, "KUBECONFIG=" + c.kubeconfig}
	return harness.RunWithin(patience, env, name, args...)
}

// run is like try, but the test ends if the program fails.
func (c *cluster) run(name string, args ...string) string {
	c.t.Helper()
	out, err := c.try(name, args...)
	harness.Must(c.t, err)
	return out
}

// kubectl runs a kubectl command. The arguments are separated by spaces.
func (c *cluster) kubectl(command string) string {
	c.t.Helper()
	return c.run(program(c.t, "kubectl"), strings.Fields(command)...)
}

// apply creates or changes an object.
func (c *cluster) apply(manifest string) {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "manifest.yaml")
	harness.Must(c.t, os.WriteFile(file, []byte(manifest), 0o600))
	c.kubectl("apply -f " + file)
}

// eventually waits until done returns nil.
func (c *cluster) eventually(what string, done func() error) {
	c.t.Helper()
	c.registry.WaitFor(c.t, what, patience, done)
}

// deploy starts pods on all nodes without waiting for them.
func (c *cluster) deploy(name string, pods int, a app, args ...string) {
	c.t.Helper()
	c.apply(fmt.Sprintf(`apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[2]d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: %[1]s}}}
      containers: [{name: app, image: %[3]q, args: [%[4]s]}]
`, name, pods, a.ref, strings.Join(args, ", ")))
}

// runPod starts a pod on a node, waits until it runs, and deletes it again. It returns how long the start
// took.
func (c *cluster) runPod(n *node, name string, a app) time.Duration {
	c.t.Helper()
	start := time.Now()
	c.apply(fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  nodeName: %s
  terminationGracePeriodSeconds: 1
  containers: [{name: app, image: %q}]
`, name, n.name, a.ref))
	c.kubectl("wait --for=condition=Ready --timeout=10m pod/" + name)
	took := time.Since(start)
	c.kubectl("delete pod " + name)
	return took
}

// explain logs what a reader needs to understand a failure.
func (c *cluster) explain() {
	for _, command := range []string{
		"get nodes,pods -A -o wide", "get events -A --sort-by=.lastTimestamp", "describe pods -A",
		"logs -n meshd -l app.kubernetes.io/name=meshd --all-containers --prefix --tail=30",
	} {
		out, err := c.try(program(c.t, "kubectl"), strings.Fields(command)...)
		c.t.Logf("--- kubectl %s\n%s%v", command, out[max(0, len(out)-12000):], err)
	}
}
