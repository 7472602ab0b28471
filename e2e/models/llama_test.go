package models

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// llama.cpp gets a model through a node. While the hub does not answer, it gets the model there
// again, also after a restart, and on a host that has never asked for it.
func TestLlamaCppWhileHubIsAway(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	program := filepath.Join(harness.Conda(t, "llama.cpp"), "bin", "llama-completion")
	m, h := prepareMesh(t)
	var away, toldMain, toldFiles atomic.Bool // told: to a node that has asked by itself
	h.Front = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if away.Load() {
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
		switch {
		case r.UserAgent() != "meshd":
		case strings.HasSuffix(r.URL.Path, "/revision/main"):
			toldMain.Store(true)
		case strings.Contains(r.URL.Path, "/tree/"):
			toldFiles.Store(true)
		}
	}
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	const name = "model-Q4_K_M.gguf"
	files := model{name: newModel(50, 1, 0)["model-00001-of-00001.safetensors"]}
	h.Add("models/org/model-GGUF", hubtest.Repository{})
	commit := h.Commit("models/org/model-GGUF", "main", files)
	download := func(n *harness.Node) error {
		home := t.TempDir()
		env := []string{"HOME=" + home, "LLAMA_CACHE=" + home, "HF_ENDPOINT=" + endpointOf(n), "HF_TOKEN="}
		// After the download it fails, because the file is no real model.
		_, said := harness.RunWithEnv(env, program, "-hf", "org/model-GGUF", "-p", "Hello")
		if err := checkDir(filepath.Join(home, "models--org--model-GGUF", "snapshots", commit), files); err != nil {
			return fmt.Errorf("%w\n%w", err, said)
		}
		return nil
	}
	trusted, n := m.Nodes[0], m.Nodes[1]
	harness.Must(t, download(n))
	trusted.WaitFor(t, "its questions to the hub", time.Minute, func() error {
		if !toldMain.Load() || !toldFiles.Load() {
			return errors.New("the trusted node has not heard that the model is in use")
		}
		return nil
	})
	away.Store(true)
	harness.Must(t, download(n))
	trusted.WaitFor(t, "the model", time.Minute, func() error { return download(trusted) })
	harness.Must(t, trusted.Terminate(t, time.Minute))
	harness.Must(t, n.Terminate(t, time.Minute))
	n.Start(t)
	harness.Must(t, download(n))
	checkCopies(t, h, files, m.Races(t))
}
