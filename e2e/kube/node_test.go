//go:build kube

package kube

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// node is a host of the cluster: a network namespace and a mount namespace, in which /etc, /run,
// /var/lib and /var/log are its own.
type node struct {
	name, zone string
	addr       string            // its only one
	pods       string            // the addresses of its pods
	dir        string            // etc has what is changed in /etc
	holder     *harness.Process  // keeps the namespaces
	etc        map[string]string // the changes in /etc before it joined
}

// sysctls are what a kubelet wants. With protectKernelDefaults it does not set them, but ends if
// they are different: it gets to read these values from files in place of those of the machine.
var sysctls = map[string]string{
	"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
	"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
}

// host makes the namespaces of a node. $DIR has its files. A sysctl is a name and a value.
const host = `set -e
ip link set lo up
mount -t tmpfs tmpfs /run
mkdir $DIR/etc $DIR/work $DIR/lib $DIR/log $DIR/sys
mount -t overlay overlay -o lowerdir=/etc,upperdir=$DIR/etc,workdir=$DIR/work /etc
mount --bind $DIR/lib /var/lib
mount --bind $DIR/log /var/log
while [ $# -gt 0 ]; do
	echo "$2" >"$DIR/sys/$(basename "$1")"
	mount --bind "$DIR/sys/$(basename "$1")" "/proc/sys/$1"
	shift 2
done
echo ready
exec sleep infinity`

const containerdConfig = `version = %d
[plugins."io.containerd.internal.v1.opt"]
  path = "/var/lib/containerd/opt"
`

// containerdConfigs has the rest of the file for each of its versions.
var containerdConfigs = map[int]string{
	2: `
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "` + registryName + `/pause:v1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "/etc/containerd/certs.d"
`,
	3: `
[plugins."io.containerd.cri.v1.runtime"]
  restrict_oom_score_adj = true
  [plugins."io.containerd.cri.v1.runtime".cni]
    bin_dirs = ["/usr/lib/cni"]
[plugins."io.containerd.cri.v1.images"]
  [plugins."io.containerd.cri.v1.images".pinned_images]
    sandbox = "` + registryName + `/pause:v1"
  [plugins."io.containerd.cri.v1.images".registry]
    config_path = "/etc/containerd/certs.d"
`,
}

const cniConfig = `{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "ipMasq": true,
"ipam": {"type": "host-local", "subnet": %q, "routes": [{"dst": "0.0.0.0/0"}]}}]}
`

const kubeletConfig = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: %s
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
volumePluginDir: /var/lib/kubelet/volume-plugins
clusterDomain: cluster.local
clusterDNS: [%s]
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 50Mi, nodefs.available: 1%%, imagefs.available: 1%%}
`

// bootNode starts the next host, 10.99.0.11 and so on, with its containerd. Odd numbers have Debian's
// containerd 1.6, even ones containerd 2.
func (c *cluster) bootNode(zone string) *node {
	t := c.t
	t.Helper()
	number := 11 + len(c.nodes)
	n := &node{
		name: fmt.Sprintf("node-%d", number), zone: zone, dir: t.TempDir(),
		addr: fmt.Sprintf("%s.%d", network, number), pods: fmt.Sprintf("10.244.%d.0/24", number),
	}
	args := []string{"--mount", "--net", "--propagation", "private", "sh", "-c", host, "sh"}
	for path, value := range sysctls {
		args = append(args, path, value)
	}
	keep := exec.Command("unshare", args...)
	keep.Env = append(os.Environ(), "DIR="+n.dir)
	n.holder = harness.StartProcess(t, n.name, keep)
	n.holder.WaitFor(t, "its mounts", time.Minute, func() error {
		if !strings.Contains(n.holder.Output(), "ready") {
			return fmt.Errorf("%q", n.holder.Output())
		}
		return nil
	})
	link := fmt.Sprintf("veth%d", number)
	c.run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", strconv.Itoa(n.holder.Cmd.Process.Pid))
	c.run("ip", "link", "set", link, "master", bridge, "up")
	n.run(t, "ip", "addr", "add", n.addr+"/24", "dev", "eth0")
	n.run(t, "ip", "link", "set", "eth0", "up")
	n.run(t, "ip", "route", "add", serviceRange, "via", hostAddr) // kube-proxy changes the address before a packet leaves
	for _, other := range c.nodes {
		n.run(t, "ip", "route", "add", other.pods, "via", other.addr)
		other.run(t, "ip", "route", "add", n.pods, "via", n.addr)
	}

	ca, err := os.ReadFile(c.registry.ca)
	harness.Must(t, err)
	n.append(t, "/etc/ssl/certs/ca-certificates.crt", string(ca))
	n.append(t, "/etc/hosts", fmt.Sprintf("\n%s %s\n", n.addr, n.name))
	n.write(t, "/etc/resolv.conf", "nameserver "+hostAddr+"\n")
	n.run(t, "mkdir", "-p", certsDir)
	n.write(t, "/etc/cni/net.d/10-pods.conflist", fmt.Sprintf(cniConfig, n.pods))
	n.write(t, "/etc/kubernetes/kubelet.yaml", fmt.Sprintf(kubeletConfig, cgroupRoot()+"/"+n.name, clusterDNS))
	makeCgroup(t, cgroupRoot()+"/"+n.name)

	n.startContainerd(t, number%2 == 0)
	return n
}

func (n *node) startKubernetes(t testing.TB, kubeconfig string) {
	t.Helper()
	n.start(t, "kubelet", program(t, "kubelet"), "--config", "/etc/kubernetes/kubelet.yaml", "--kubeconfig", kubeconfig,
		"--hostname-override", n.name, "--node-ip", n.addr, "--node-labels", "topology.kubernetes.io/zone="+n.zone)
	// 0 leaves the settings of the kernel for connections alone.
	n.start(t, "kube-proxy", program(t, "kube-proxy"), "--kubeconfig", kubeconfig, "--hostname-override", n.name, "--proxy-mode", "iptables",
		"--conntrack-max-per-core", "0", "--conntrack-min", "0", "--conntrack-tcp-timeout-established", "0", "--conntrack-tcp-timeout-close-wait", "0")
}

func (n *node) startContainerd(t testing.TB, two bool) {
	t.Helper()
	version, path := 2, os.Getenv("PATH")
	if two {
		version, path = 3, filepath.Dir(program(t, "containerd-shim-runc-v2"))+":"+path
	}
	n.write(t, "/etc/containerd/config.toml", fmt.Sprintf(containerdConfig, version)+containerdConfigs[version])
	n.start(t, "containerd", "env", "PATH="+path, "containerd").WaitFor(t, "its socket", patience, func() error {
		return n.command("ctr", "version").Run()
	})
}

// command returns a command that runs on the node.
func (n *node) command(name string, args ...string) *exec.Cmd {
	enter := []string{"--target", strconv.Itoa(n.holder.Cmd.Process.Pid), "--mount", "--net", "--", name}
	return exec.Command("nsenter", append(enter, args...)...)
}

func (n *node) start(t testing.TB, name, path string, args ...string) *harness.Process {
	t.Helper()
	return harness.StartProcess(t, n.name+"-"+name, n.command(path, args...))
}

func (n *node) run(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, err := n.command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %s %s: %v\n%s", n.name, name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// write writes a file of the node.
func (n *node) write(t testing.TB, path, text string) {
	t.Helper()
	n.run(t, "sh", "-c", `mkdir -p "$(dirname "$1")" && printf %s "$2" >"$1"`, "sh", path, text)
}

func (n *node) append(t testing.TB, path, text string) {
	t.Helper()
	n.run(t, "sh", "-c", `printf %s "$2" >>"$1"`, "sh", path, text)
}

// changes returns the files that are different from those of the machine in the node's /etc, with
// the digests of their content.
func (n *node) changes(t testing.TB) map[string]string {
	t.Helper()
	all := map[string]string{}
	etc := filepath.Join(n.dir, "etc")
	harness.Must(t, filepath.WalkDir(etc, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		what := d.Type().String()
		if d.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			what = fmt.Sprintf("%x", sha256.Sum256(data))
		}
		all[strings.TrimPrefix(path, etc)] = what
		return err
	}))
	return all
}

// checkEtc checks that /etc is as it was before the node joined.
func (n *node) checkEtc(t testing.TB) {
	t.Helper()
	lost, changed := maps.Clone(n.etc), n.changes(t)
	maps.DeleteFunc(changed, func(path, what string) bool {
		delete(lost, path)
		return n.etc[path] == what
	})
	if len(lost)+len(changed) > 0 {
		t.Errorf("/etc of %s is not as it was: lost %q, new or changed %q", n.name, lost, changed)
	}
}
