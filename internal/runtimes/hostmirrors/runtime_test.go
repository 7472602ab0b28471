package hostmirrors

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFiles(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func keysOf(list []Mirror) string {
	var keys []string
	for _, m := range list {
		keys = append(keys, m.Key)
	}
	return strings.Join(keys, " ")
}

func TestEachRuntimeHasOnlyItsOwnMirrors(t *testing.T) {
	const (
		own                        = "[host.'http://localhost:65001']\n"
		containerd, docker, daemon = "etc/containerd/certs.d/_default/hosts.toml", "etc/docker/certs.d/_default/hosts.toml", "etc/docker/daemon.json"
		listsHub                   = `{"registry-mirrors": ["http://127.0.0.1:65001", "hub"]}`
	)
	for _, row := range []struct {
		name               string
		files              map[string]string
		containerd, docker string
	}{
		{"only containerd has one", map[string]string{containerd: own + "[host.c]", docker: own}, "c", ""},
		{"only daemon.json has one", map[string]string{containerd: own, docker: own, daemon: listsHub}, "", "hub"},
		{"only docker's folder has one", map[string]string{containerd: own, docker: own + "[host.d]"}, "", "d"},
		{"containerd reads docker's folder", map[string]string{docker: own + "[host.d]"}, "d", "d"},
	} {
		files := Files{Port: "65001"}
		dir := writeFiles(t, row.files)
		for _, path := range DefaultPaths() {
			files.Paths = append(files.Paths, dir+path)
		}
		for runtime, want := range map[Runtime]string{Containerd: row.containerd, Docker: row.docker, NoRuntime: ""} {
			if got := keysOf(files.For("docker.io", runtime)); got != want {
				t.Errorf("%s: %q has %q, want %q", row.name, runtime, got, want)
			}
		}
	}
}

func TestRuntimeOfARequest(t *testing.T) {
	onlyDocker := func(r Runtime) bool { return r == Docker }
	for _, row := range []struct {
		name, agent, query string
		namesRegistry      bool
		want               Runtime
	}{
		{"containerd asks a mirror", "containerd/v2.1.0", "?ns=quay.io", true, Containerd},
		{"ctr names meshd", "containerd/v2.1.0", "", true, NoRuntime},
		{"docker asks a mirror of Docker Hub", "docker/28.0.0 go/go1.23", "", false, Docker},
		{"docker with containerd's store", "docker/29.0.0 containerd-client/v2.1.0", "?ns=quay.io", true, Docker},
		{"docker names meshd", "docker/28.0.0 go/go1.23", "", true, NoRuntime},
		{"docker build", "buildkit/v0.20", "?ns=docker.io", true, Docker},
		{"a Dockerfile names meshd", "buildkit/v0.20", "", true, NoRuntime},
		{"docker build of 20.10", "containerd/1.6.20+unknown", "?ns=docker.io", true, Docker},
		{"Debian's containerd", "containerd/1.6.20~ds1", "?ns=docker.io", true, Containerd},
		{"containerd built from source", "containerd/2.1.0+unknown", "?ns=docker.io", true, Containerd},
		{"skopeo", "skopeo/1.18.0", "", false, NoRuntime},
	} {
		r := httptest.NewRequest(http.MethodHead, "/v2/app/manifests/v1"+row.query, nil)
		r.Header.Set("User-Agent", row.agent)
		if got := RuntimeOf(r, row.namesRegistry, onlyDocker); got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

func TestOldContainerdKeepsItsOwnMirrors(t *testing.T) {
	r := httptest.NewRequest(http.MethodHead, "/v2/app/manifests/v1?ns=docker.io", nil)
	r.Header.Set("User-Agent", "containerd/1.6.20+unknown")
	if got := RuntimeOf(r, true, func(Runtime) bool { return true }); got != Containerd {
		t.Errorf("got %q, want %q", got, Containerd)
	}
}

func TestClosedFolderIsUnreadable(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root may enter every folder")
	}
	dir := writeFiles(t, map[string]string{"open/_default/hosts.toml": ""})
	if err := os.Mkdir(dir+"/closed", 0); err != nil {
		t.Fatal(err)
	}
	errs := Files{Paths: []string{dir + "/open", dir + "/missing", dir + "/closed", dir + "/closed/daemon.json"}}.Unreadable()
	if len(errs) != 2 {
		t.Errorf("got %v, want an error for each of the two closed places", errs)
	}
}
