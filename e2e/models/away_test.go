package models

import (
	"net/http"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// TestHubRefusesCluster: the hub answers 429 to all hosts after one of them has got a model. Another
// host, which has never asked for it, gets it from the mesh, and so does one that was restarted.
func TestHubRefusesCluster(t *testing.T) {
	harness.SkipIfShort(t)
	m, h := newMesh(t, harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("west"))
	files := newModel(9, 1, 3)
	h.Add("models/org/model", hubtest.Repository{})
	h.Commit("models/org/model", "main", files)
	harness.Must(t, clientOf(m.Nodes[0], "").snapshot("org/model", files))
	h.SetStatus(http.StatusTooManyRequests)
	harness.Must(t, clientOf(m.Nodes[2], "").snapshot("org/model", files))
	harness.Must(t, clientOf(m.Nodes[1], "a token").snapshot("org/model", files))
	harness.Must(t, m.Nodes[2].Terminate(t, time.Minute))
	m.Nodes[2].Start(t)
	harness.Must(t, clientOf(m.Nodes[2], "").snapshot("org/model", files))
	checkCopies(t, h, files, m.Races(t))
}
