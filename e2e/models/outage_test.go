package models

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// TestSeedServesModelsInAnOutage: the seed keeps one model, and copies a public and a gated one from a
// host that then leaves. Another host gets all of them without the hub, as doctor has said.
func TestSeedServesModelsInAnOutage(t *testing.T) {
	harness.SkipIfShort(t)
	m, h := prepareMesh(t)
	token := filepath.Join(t.TempDir(), "token")
	harness.Must(t, os.WriteFile(token, []byte("secret"), 0o600))
	m.Flags = []string{"--vouch", "huggingface.co/org/gated"}
	m.FlagsOf = func(n *harness.Node) []string {
		if n == m.Nodes[0] {
			return []string{"--registry", "huggingface.co=" + h.URL + ",credentials=" + token}
		}
		return []string{"--registry", "huggingface.co=" + h.URL}
	}
	m.Start(t, harness.SeedIn("one"), harness.NodeIn("one"), harness.NodeIn("one"))
	seed, first, later := m.Nodes[0], m.Nodes[1], m.Nodes[2]
	models := map[string]model{"org/kept": newModel(1, 1, 2), "org/public": newModel(2, 1, 2), "org/gated": newModel(3, 1, 2)}
	for id, files := range models {
		h.Add("models/"+id, hubtest.Repository{Gated: id == "org/gated", Tokens: []string{"secret"}})
		h.Commit("models/"+id, "main", files)
	}
	_, err := seed.Run(t, "preheat", "--wait", "--keep", "--scope", "seeds", "hf://org/kept")
	harness.Must(t, err)
	harness.Must(t, clientOf(first, "").snapshot("org/public", models["org/public"]))
	harness.Must(t, clientOf(first, "secret").snapshot("org/gated", models["org/gated"]))
	seed.WaitFor(t, "all files", time.Minute, func() error {
		type blob struct{ Complete bool }
		var cache struct{ Blobs []blob }
		err := harness.GetJSON("http://"+seed.Admin()+"/v1/cache", &cache)
		// Each model has three files and their list.
		if err != nil || len(cache.Blobs) < 4*len(models) || slices.Contains(cache.Blobs, blob{}) {
			return errors.Join(err, fmt.Errorf("it has %v", cache.Blobs))
		}
		return nil
	})
	harness.Must(t, first.Terminate(t, time.Minute))
	for id := range models {
		later.WaitFor(t, "doctor's promise for "+id, time.Minute, func() error {
			_, err := later.Run(t, "doctor", "--outage", "hf://"+id)
			return err
		})
	}
	if clientOf(later, "").snapshot("org/gated", models["org/gated"]) == nil {
		t.Error("a stranger gets the gated model while the hub is well")
	}
	h.SetStatus(http.StatusServiceUnavailable)
	for id, files := range models {
		harness.Must(t, clientOf(later, "").snapshot(id, files))
	}
}
