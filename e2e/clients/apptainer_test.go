package clients

import (
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

// Apptainer reads the mirrors that `meshd setup podman` writes. Setup says what fails then, and
// the login that it names makes private pulls work.
func TestSetupPodmanSaysWhatApptainerNeeds(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	program := filepath.Join(harness.Conda(t, "apptainer"), "bin", "apptainer")
	m, _ := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.NodeIn("east"))
	m.Registry.PushImage(t, "team/app", 1, harness.MiB)
	m.Registry.PushImage(t, "open/app", 2, harness.MiB)
	// Apptainer logs in without TLS only at 127.0.0.1, and the node has another loopback address.
	mirror := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.Nodes[0].Mirror()}))
	defer mirror.Close()
	addr := mirror.Listener.Addr().String()

	home := t.TempDir()
	said, err := harness.Run(harness.Meshd(t), "setup", "podman", "--root", home, "--registry", harness.GuardedHost, "--mirror-addr", addr)
	harness.Must(t, err)
	for _, want := range []string{"fail while meshd is stopped", "apptainer registry login --username USER@REGISTRY docker://" + addr} {
		if !strings.Contains(said, want) {
			t.Errorf("setup does not say %q:\n%s", want, said)
		}
	}
	moveToUser(t, home)
	logins := filepath.Join(home, "logins.json")
	apptainer := func(args ...string) error {
		env := []string{"HOME=" + home, "XDG_CONFIG_HOME=", "APPTAINER_CONFIGDIR=" + home, "APPTAINER_TMPDIR=" + home, "APPTAINER_DISABLE_CACHE=1"}
		_, err := harness.RunWithEnv(env, program, args...)
		return err
	}
	pull := func(repo string) error {
		return apptainer("build", "--authfile", logins, "--fix-perms", "--sandbox", filepath.Join(t.TempDir(), "box"), "docker://"+harness.GuardedHost+"/"+repo)
	}
	harness.Must(t, os.Rename(filepath.Join(harness.LoginDir(t, harness.GuardedHost, harness.User, harness.Password), "config.json"), logins))
	harness.Must(t, pull("open/app"))
	checkRefused(t, pull("team/app")) // with the registry's own login
	harness.Must(t, apptainer("registry", "login", "--authfile", logins, "--username", clientsetup.NamedUser(harness.User, harness.GuardedHost), "--password", harness.Password, "docker://"+addr))
	harness.Must(t, pull("team/app"))

	mirror.Close()
	if err := pull("open/app"); err == nil || !strings.Contains(err.Error(), addr) || strings.Contains(err.Error(), "https://"+harness.GuardedHost) {
		t.Errorf("without the mirror: %v", err)
	}
}
