package models

import (
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

func TestDoctorWarnsOnlyOfModelLargerThanCache(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m, h := prepareMesh(t)
	m.Flags = append(m.Flags, "--cache-size", "16MiB")
	n := m.StartStandalone(t)
	for i, row := range []struct {
		name   string
		shards int
		warns  bool
	}{
		{"fits", 2, false},
		{"evicts-the-first", 2, false},
		{"too-large", 3, true},
	} {
		id, files := "org/"+row.name, newModel(byte(i), row.shards, 1)
		h.Add("models/"+id, hubtest.Repository{})
		h.Commit("models/"+id, "main", files)
		for range 2 {
			harness.Must(t, clientOf(n, "").snapshot(id, files))
		}
		out, _ := n.Command(t.Context(), t, "doctor").CombinedOutput() // it fails, because there is no registry
		if strings.Contains(string(out), "set --cache-size to") != row.warns {
			t.Errorf("%s: %s", row.name, out)
		}
	}
}
