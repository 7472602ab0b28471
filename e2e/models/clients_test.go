package models

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// npmPackage is the JavaScript client of the hub.
const npmPackage = "@huggingface/hub@2.17.5"

// TestClients: clients that people use get a model through a node. The hub offers each of them its
// own transfer, which would bypass the mesh.
func TestClients(t *testing.T) {
	harness.NeedPrograms(t, "npm", "node", "curl", "aria2c")
	m, h := prepareMesh(t)
	n := m.StartStandalone(t)
	files := newModel(1, 2, 3)
	h.Add("models/Org/Model", hubtest.Repository{})
	h.Add("models/Org/Private", hubtest.Repository{Private: true, Tokens: []string{"hf_secret"}})
	h.Commit("models/Org/Model", "main", files)
	private := newModel(2, 1, 1)
	h.Commit("models/Org/Private", "main", private)
	hf := endpointOf(n)
	large := "model-00002-of-00002.safetensors"
	url := hf + "/Org/Model/resolve/main/" + large

	t.Run("@huggingface/hub", func(t *testing.T) {
		dir := t.TempDir()
		_, err := harness.Run("npm", "install", "--prefix", dir, "--no-audit", "--no-fund", "--ignore-scripts", npmPackage)
		harness.Must(t, err)
		script, err := os.ReadFile("testdata/snapshot.mjs")
		harness.Must(t, err)
		harness.Must(t, os.WriteFile(filepath.Join(dir, "snapshot.mjs"), script, 0o600))
		for _, row := range []struct {
			name, token string
			want        model
		}{{"Org/Model", "", files}, {"Org/Private", "hf_secret", private}} {
			args := []string{filepath.Join(dir, "snapshot.mjs"), hf, row.name, filepath.Join(dir, "cache")}
			if row.token != "" {
				args = append(args, row.token)
			}
			out, err := harness.Run("node", args...)
			harness.Must(t, err)
			harness.Must(t, checkDir(strings.TrimSpace(out), row.want))
		}
	})
	t.Run("curl", func(t *testing.T) {
		out := filepath.Join(t.TempDir(), "x")
		harness.Must(t, os.WriteFile(out, files[large][:harness.MiB], 0o600))
		_, err := harness.Run("curl", "-fsSL", "-C", "-", "-o", out, url)
		harness.Must(t, err)
		harness.Must(t, checkFile(out, files[large]))
	})
	t.Run("aria2", func(t *testing.T) {
		dir := t.TempDir()
		sum := sha256.Sum256(files[large])
		_, err := harness.Run("aria2c", "-q", "-x8", "-s8", "-k1M", "--checksum=sha-256="+hex.EncodeToString(sum[:]), "-d", dir, "-o", "x", url)
		harness.Must(t, err)
		harness.Must(t, checkFile(filepath.Join(dir, "x"), files[large]))
	})
	checkCopies(t, h, files, m.Races(t))
	checkCopies(t, h, private, m.Races(t))
}

// checkDir returns an error unless a directory has the files of a model.
func checkDir(dir string, want model) error {
	var errs []error
	for name, data := range want {
		errs = append(errs, checkFile(filepath.Join(dir, name), data))
	}
	return errors.Join(errs...)
}

func checkFile(path string, want []byte) error {
	got, err := os.ReadFile(path)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("%s: %d bytes, want %d others", path, len(got), len(want))
	}
	return err
}
