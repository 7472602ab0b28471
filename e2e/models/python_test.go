package models

import (
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// python is one version of huggingface_hub.
type python struct {
	version string
	program string
	path    string // PYTHONPATH
}

// pythons returns huggingface_hub in both tested versions.
func pythons(t *testing.T) []python {
	t.Helper()
	program := filepath.Join(harness.Conda(t, "hf"), "bin", "python")
	return []python{{"1.32", program, ""}, {"0.36", program, harness.Conda(t, "hf-0.36")}}
}

// run runs a script in testdata with an empty cache, and returns the last word that it prints. env
// may override the settings.
func (p python) run(t *testing.T, endpoint, token string, env []string, script string, args ...string) (string, error) {
	t.Helper()
	home := t.TempDir()
	env = append([]string{
		"HOME=" + home, "HF_HOME=" + home, "HF_ENDPOINT=" + endpoint, "HF_TOKEN=" + token, "PYTHONPATH=" + p.path,
		"HF_HUB_DISABLE_XET=0", "HF_HUB_DISABLE_TELEMETRY=1", "HF_HUB_DISABLE_PROGRESS_BARS=1",
	}, env...)
	out, err := harness.RunWithin(2*time.Minute, env, p.program, append([]string{filepath.Join("testdata", script)}, args...)...)
	if err != nil {
		return "", err
	}
	words := strings.Fields(out)
	return words[len(words)-1], nil
}

// snapshot downloads a model as users do, and compares it with want.
func (p python) snapshot(t *testing.T, endpoint, id, token string, want model, env ...string) error {
	t.Helper()
	dir, err := p.run(t, endpoint, token, env, "snapshot.py", id)
	if err != nil {
		return err
	}
	return checkDir(dir, want)
}

// TestPython: the Python client, on which most others build, gets whole models through a node, and asks the
// hub for no more than without it. That holds too while the hub fails for a moment and limits requests.
func TestPython(t *testing.T) {
	t.Parallel()
	clients := pythons(t)
	m, h := prepareMesh(t)
	h.Siblings = 100 // version 0.36 gets only the files that the answer about a revision names
	endpoint := endpointOf(m.StartStandalone(t))
	for i, p := range clients {
		t.Run(p.version, func(t *testing.T) {
			files, id := newModel(byte(10+i), 1, 30), "Org/Model-"+p.version
			h.Add("models/"+id, hubtest.Repository{})
			h.Commit("models/"+id, "main", files)
			var asked []map[string]int
			for _, at := range []string{endpoint, h.URL} {
				before, began := h.Requests(), time.Now()
				// The hub of the test offers Xet, and does not have it.
				harness.Must(t, p.snapshot(t, at, id, "", files, "HF_HUB_DISABLE_XET="+strconv.FormatBool(at == h.URL)))
				after := h.Requests()
				for kind := range after {
					after[kind] -= before[kind]
				}
				t.Logf("%s: %v, %v", at, time.Since(began).Round(time.Second/10), after)
				asked = append(asked, after)
			}
			if asked[0]["api"] > asked[1]["api"] || asked[0]["resolve"] > asked[1]["resolve"] {
				t.Errorf("the hub was asked %v through the node, and %v directly", asked[0], asked[1])
			}

			id, files = id+"-private", newModel(byte(20+i), 1, 10)
			h.Add("models/"+id, hubtest.Repository{Private: true, Tokens: []string{"hf_secret"}})
			h.Commit("models/"+id, "main", files)
			h.Fail(2, http.StatusServiceUnavailable)
			h.Limit(15, 3*time.Second)
			defer h.Limit(3000, time.Minute)
			harness.Must(t, p.snapshot(t, endpoint, id, "hf_secret", files))
		})
	}
}
