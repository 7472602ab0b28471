package models

import (
	"net/http"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// TestPreheatAcrossReleases: nodes of a release and of today preheat models for each other.
// What came so is there while the hub is away.
func TestPreheatAcrossReleases(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	for _, commit := range []string{"41850642", harness.LastOfFormat1, harness.LastOfFormat2} { // the first kept small files in packs
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			preheatAcrossReleases(t, harness.MeshdOf(t, commit))
		})
	}
}

func preheatAcrossReleases(t *testing.T, released string) {
	m, h := newMesh(t, harness.NodeSpec{Zone: "east", Binary: released}, harness.NodeIn("east"))
	h.Siblings = 100 // nodes of 41850642 believe that these are all
	files := []model{newModel(30, 1, 12), newModel(31, 1, 12)}
	for i, id := range []string{"org/old", "org/new"} {
		h.Add("models/"+id, hubtest.Repository{})
		h.Commit("models/"+id, "main", files[i])
		if job := m.Nodes[i].Preheat(t, "hf://"+id, "--scope", "all"); job.State != "succeeded" {
			t.Errorf("by node %d: %+v", i+1, job)
		}
	}
	harness.Must(t, clientOf(m.Nodes[0], "").snapshot("org/new", files[1]))
	for i, id := range []string{"org/old", "org/new"} {
		harness.Must(t, clientOf(m.Nodes[1], "").snapshot(id, files[i]))
	}
	h.SetStatus(http.StatusServiceUnavailable)
	for i, id := range []string{"org/old", "org/new"} {
		harness.Must(t, clientOf(m.Nodes[1], "").snapshot(id, files[i]))
	}
}
