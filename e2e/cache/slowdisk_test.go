package cache

import (
	"errors"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// On a slow disk a pull takes twice as long if meshd has its copy written while containerd writes its own.
// The test watches meshd's system calls, because what a disk really writes depends on all other programs.
func TestPullForcesNoLayerToTheDisk(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "containerd", "ctr", "strace")
	c, m := harness.StartContainerd(t), harness.PrepareMesh(t)
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	n, neighbour := m.Nodes[0], m.Nodes[1]
	syncs := harness.StartProcess(t, "strace", exec.Command("strace", "--follow-forks", "--decode-fds=path",
		"--trace=fsync,fdatasync,sync_file_range", "--attach", strconv.Itoa(n.Cmd.Process.Pid)))
	await := func(text string) {
		syncs.WaitFor(t, text, time.Minute, func() error {
			if !strings.Contains(syncs.Output(), text) {
				return errors.New("strace has not printed it")
			}
			return nil
		})
	}
	await("attached")

	preheated := m.Registry.PushImage(t, "library/preheated", 67, 2*harness.MiB)
	n.Preheat(t, preheated.Repo)
	await(preheated.Manifest.Layers[0].Digest.Hex + ">") // so the test does see when a layer is synced

	img := m.Registry.PushImage(t, "library/pulled", 68, 17*harness.MiB, 10*harness.MiB)
	harness.Must(t, pullLayer(neighbour, img.Repo, img.Manifest.Layers[0])) // the other one comes from the registry
	named := *img
	named.Repo = harness.RegistryHost + "/" + img.Repo
	harness.Must(t, c.Pull(t, &named, n.Mirror(), ""))
	n.WaitUntilHas(t, img)
	for _, layer := range img.Manifest.Layers {
		if strings.Contains(syncs.Output(), layer.Digest.Hex+">") {
			t.Errorf("meshd has synced the layer %s:\n%s", layer.Digest, syncs.Output())
		}
	}
}
