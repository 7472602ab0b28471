package dockerconfig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// installHelper puts a script on the PATH as the credential helper "test", and returns its path.
// All users may run it.
func installHelper(t *testing.T, script string) string {
	dir := t.TempDir()
	path := filepath.Join(dir, "docker-credential-test")
	must(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	for _, p := range []string{path, dir, filepath.Dir(dir)} {
		must(t, os.Chmod(p, 0o755))
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return path
}

func TestDockerHubIsFoundUnderAllItsNames(t *testing.T) {
	installHelper(t, `[ "$(cat)" = "$KEY" ] || { echo credentials not found in native keychain; exit 1; }
		echo '{"Username": "ann", "Secret": "x"}'`)
	for _, key := range []string{
		"docker.io", "index.docker.io", "registry-1.docker.io", "https://docker.io", "docker.io/ann",
		"https://index.docker.io/v1", "https://index.docker.io/v1/", "https://registry-1.docker.io/v2/",
	} {
		t.Setenv("KEY", key)
		for _, format := range []string{
			`{"auths": {%q: {"username": "ann", "password": "x"}, "docker.io.test": {"username": "bob"}}}`,
			`{"auths": {%q: {}}, "credsStore": "test"}`,
			`{"credHelpers": {%q: "test"}}`,
		} {
			text := fmt.Appendf(nil, format, key)
			for name, want := range map[string]string{"docker.io": "ann", "index.docker.io/team/app": "ann", "quay.io": ""} {
				if got, err := Find(t.Context(), "config.json", text, name); got.Username != want || err != nil {
					t.Errorf("%s in %s: got %q, %v, want %q", name, text, got.Username, err, want)
				}
			}
		}
	}
}

func TestRepositoryComesBeforeDockersKeyAndOtherKeys(t *testing.T) {
	const text = `{"auths": {"docker.io": {"username": "podman"}, "docker.io/team/app": {"username": "app"},
		"https://index.docker.io/v1/": {"username": "docker"}}}`
	for name, want := range map[string]string{"docker.io": "docker", "index.docker.io/team/app": "app"} {
		if got, err := Find(t.Context(), "config.json", []byte(text), name); got.Username != want {
			t.Errorf("%s: got %q, %v, want %q", name, got.Username, err, want)
		}
	}
}

func TestHangingHelperIsKilledWithItsChildren(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	installHelper(t, "sleep 3600 >"+pipe+" & wait")
	ctx, cancel := context.WithCancelCause(t.Context())
	done := make(chan error)
	go func() {
		_, err := Find(ctx, "config.json", []byte(`{"credsStore": "test"}`), "quay.io")
		done <- err
	}()
	child, err := os.Open(pipe) // returns once the child runs
	must(t, err)
	defer child.Close()
	cancel(ErrHelperTimeout)
	if err := <-done; !errors.Is(err, ErrHelperTimeout) {
		t.Errorf("got %v", err)
	}
	_, err = io.ReadAll(child) // returns once the child has ended
	must(t, err)
}

func TestHelperOfSudosCallerDoesNotRunAsRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Setenv("SUDO_UID", "1234")
	t.Setenv("SUDO_GID", "1234")
	for owned, want := range map[string]string{"nothing": "0", "file": "1234", "program": "1234", "directory": "1234"} {
		t.Run(owned, func(t *testing.T) {
			helper := installHelper(t, `echo "{\"Username\": \"$(id -u)\"}"`)
			config := filepath.Join(t.TempDir(), "config.json")
			must(t, os.WriteFile(config, []byte(`{"credsStore": "test"}`), 0o600))
			if path := map[string]string{"file": config, "program": helper, "directory": filepath.Dir(helper)}[owned]; path != "" {
				must(t, os.Chown(path, 1234, 1234))
			}
			if got, err := Read(t.Context(), config, "quay.io"); got.Username != want {
				t.Errorf("the helper ran as %q, %v, want %s", got.Username, err, want)
			}
		})
	}
}
