//go:build kube

package kube

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// chartReleases are the commits from whose charts clusters are upgraded.
var chartReleases = []string{"c41e586", harness.LastOfFormat2}

func releasedChart(commit string) string { return filepath.Join(binDir, "meshd-"+commit+".tgz") }

// buildReleased makes the programs and the charts of chartReleases.
func buildReleased(t *testing.T) {
	for _, commit := range chartReleases {
		t.Run(commit, func(t *testing.T) { // is skipped or fails alone if the source has no history
			harness.Must(t, os.RemoveAll(releasedChart(commit)))
			harness.MeshdOf(t, commit)
			out, err := filepath.Abs(releasedChart(commit))
			harness.Must(t, err)
			_, err = harness.Run("git", "-C", "../..", "archive", "--prefix=meshd/", "--output="+out, commit+":deploy/helm/meshd")
			harness.Must(t, err)
		})
	}
}

func (r release) upgradeReleased() {
	for i, commit := range chartReleases {
		r.upgradeFrom(commit, int64(1000*(i+1)))
	}
}

// A cluster is upgraded from the released chart while pods start. All of them do, and what the old
// program has stored is used. The install finds the mesh key of the one before. The images are
// made from seed and the numbers after it.
func (r release) upgradeFrom(released string, seed int64) {
	if _, err := os.Stat(releasedChart(released)); err != nil {
		r.t.Log("NOT TESTED: the upgrade from commit " + released)
		return
	}
	r.registry.pushMeshd(r.t, released, harness.MeshdOf(r.t, released))
	r.helm("install meshd "+releasedChart(released), "--values="+filepath.Join(r.dir, "values.yaml"), "--set=image.tag="+released, "--set=cache.minFree=1Gi")
	r.checkMesh()
	stored := r.registry.pushApp(r.t, "stored-"+released, seed, appSize)
	r.runPod(r.nodes[0], "stored", stored)

	upgraded := make(chan error)
	go func() {
		_, err := r.try(program(r.t, "helm"), "upgrade", "meshd", chart, "--namespace=meshd", "--reuse-values", "--set=image.tag=v1", "--wait", "--timeout=10m")
		upgraded <- err
	}()
	for i, running := 0, true; running; i++ {
		name := fmt.Sprintf("meanwhile-%s-%d", released, i)
		r.deploy(name, len(r.nodes), r.registry.pushApp(r.t, name, seed+1+int64(i), appSize))
		r.kubectl("rollout status --timeout=10m deployment/" + name)
		r.kubectl("delete deployment " + name)
		select {
		case err := <-upgraded:
			harness.Must(r.t, err)
			running = false
		default:
		}
	}
	if failed := r.kubectl("get events -o jsonpath={.items[*].message} --field-selector reason=Failed"); failed != "" {
		r.t.Errorf("pods failed to start:\n%s", failed)
	}
	r.checkMesh()
	r.runPod(r.nodes[1], "stored", stored)
	r.checkOneCopy(stored)
	r.uninstall()
}
