//go:build kube

package kube

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// cgroupEnv is an environment variable with the cgroup of the cluster. All processes of pods are
// below it.
const cgroupEnv = "MESHD_KUBE_CGROUP"

func cgroupRoot() string { return os.Getenv(cgroupEnv) }

// hierarchies returns the directories where cgroups are mounted: one for each controller with
// version 1, one for all with version 2.
func hierarchies(t testing.TB) []string {
	t.Helper()
	var dirs []string
	for _, pattern := range []string{"/sys/fs/cgroup/cgroup.procs", "/sys/fs/cgroup/*/cgroup.procs"} {
		files, err := filepath.Glob(pattern)
		harness.Must(t, err)
		for _, file := range files {
			dirs = append(dirs, filepath.Dir(file))
		}
		if len(dirs) > 0 {
			return dirs
		}
	}
	harness.SkipOrFail(t, "/sys/fs/cgroup has no cgroups")
	return nil
}

// needKernel skips or fails the test (see harness.SkipOrFail) on machines whose kernel, or container,
// does not allow a cluster.
func needKernel(t *testing.T) {
	t.Helper()
	const probe = `mkdir lower upper work all
mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work all
ip link add nodes type bridge
ip link add veth type veth peer name eth0
iptables -t nat -A POSTROUTING -m conntrack --ctstate NEW -j MASQUERADE
control=/sys/fs/cgroup/cgroup.subtree_control # version 2 alone has this file
[ ! -e $control ] || grep -q memory $control || { echo "cgroups without memory"; exit 1; }
for dir; do mkdir "$dir/meshd-kube-probe" && rmdir "$dir/meshd-kube-probe"; done`
	cmd := exec.Command("unshare", append([]string{"--mount", "--net", "--pid", "--fork", "sh", "-ec", probe, "sh"}, hierarchies(t)...)...)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		harness.SkipOrFail(t, fmt.Sprintf("this machine cannot run a cluster: %v: %s", err, out))
	}
}

// useCgroup makes a cgroup for the cluster, which is removed when the test has ended. The caller is
// a process that outlives all of the cluster.
func useCgroup(t *testing.T) {
	t.Helper()
	t.Setenv(cgroupEnv, "/meshd-kube-"+strconv.Itoa(os.Getpid()))
	t.Cleanup(func() {
		for _, dir := range hierarchies(t) {
			removeCgroup(t, dir+cgroupRoot())
		}
	})
	makeCgroup(t, cgroupRoot())
}

func makeCgroup(t testing.TB, name string) {
	t.Helper()
	for _, dir := range hierarchies(t) {
		harness.Must(t, os.Mkdir(dir+name, 0o755))
		// Version 2 hands each controller down on request. systemd has done so for the first level.
		control := filepath.Join(dir+name, "cgroup.subtree_control")
		if _, err := os.Stat(control); err == nil {
			for _, controller := range []string{"+cpuset", "+cpu", "+memory", "+pids"} {
				_ = os.WriteFile(control, []byte(controller), 0) // the kubelet says what it misses
			}
		}
	}
}

// removeCgroup removes a cgroup and those in it. The last processes may still be about to end.
func removeCgroup(t testing.TB, root string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		var dirs []string
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		})
		for _, dir := range slices.Backward(dirs) {
			if err == nil {
				err = os.Remove(dir)
			}
		}
		if err == nil || os.IsNotExist(err) && len(dirs) == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("the cgroup stays: %v", err)
			return
		}
	}
}
