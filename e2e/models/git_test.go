package models

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/cgi" //nolint:gosec // only git runs behind it
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// git clones a model through a node, but LFS gets the large files from the hub's storage itself.
func TestGitLFSGoesPastTheMesh(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "git", "git-lfs")
	program, err := exec.LookPath("git")
	harness.Must(t, err)
	dir := t.TempDir()
	git := func(args ...string) {
		t.Helper()
		env := []string{"HOME=" + dir, "XDG_CONFIG_HOME=" + dir, "GIT_CONFIG_NOSYSTEM=1", "GIT_TERMINAL_PROMPT=0"}
		_, err := harness.RunWithEnv(env, program, append([]string{"-C", dir, "-c", "user.name=Test", "-c", "user.email=test@example.com"}, args...)...)
		harness.Must(t, err)
	}
	const name = "model-00001-of-00001.safetensors"
	files := newModel(60, 1, 0)
	source := filepath.Join("org", "model")
	git("lfs", "install", "--skip-repo")
	git("init", source)
	harness.Must(t, os.WriteFile(filepath.Join(dir, source, name), files[name], 0o600))
	git("-C", source, "lfs", "track", name)
	git("-C", source, "add", ".")
	git("-C", source, "commit", "-m", "Add the weights")

	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(files[name]))
	}))
	defer storage.Close()
	m, h := prepareMesh(t)
	backend := &cgi.Handler{Path: program, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1"}}
	h.Front = func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		if !strings.HasSuffix(r.URL.Path, "/info/lfs/objects/batch") {
			backend.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/vnd.git-lfs+json")
		fmt.Fprintf(w, `{"objects": [{"oid": "%x", "size": %d, "actions": {"download": {"href": %q}}}]}`,
			sha256.Sum256(files[name]), len(files[name]), storage.URL)
	}
	n := m.StartStandalone(t)
	git("clone", endpointOf(n)+"/org/model", "clone")
	harness.Must(t, checkDir(filepath.Join(dir, "clone"), files))
	if got := n.Status(t).BytesIn.Network(); got != 0 {
		t.Errorf("%d bytes came through the mesh: correct docs/models.md", got)
	}
}
