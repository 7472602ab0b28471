package models

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// TestPythonSurvivesRestart: the node is restarted while the client has files to go.
func TestPythonSurvivesRestart(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	for _, p := range pythons(t) {
		t.Run(p.version, func(t *testing.T) {
			t.Parallel()
			m, h := prepareMesh(t)
			h.Siblings = 100
			files := model{}
			for i := range 12 { // the client gets eight at a time
				files[fmt.Sprintf("%02d.safetensors", i)] = bytes.Repeat([]byte{byte(i)}, 2*harness.MiB)
			}
			h.Add("models/org/model", hubtest.Repository{})
			h.Commit("models/org/model", "main", files)
			n := m.StartStandalone(t)
			n.SetLimits(t, "--download", "8MB/s")
			done := make(chan error, 1)
			go func() { done <- p.snapshot(t, endpointOf(n), "org/model", "", files) }()
			n.WaitFor(t, "the download", time.Minute, func() error {
				if h.Sent(files["00.safetensors"]) == 0 {
					return errors.New("it has not begun")
				}
				return nil
			})
			harness.Must(t, n.Terminate(t, time.Minute))
			n.Start(t)
			harness.Must(t, <-done)
		})
	}
}
