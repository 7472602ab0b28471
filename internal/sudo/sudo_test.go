package sudo

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
)

const nobody = 65534

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install writes a program that prints its folder, and returns that folder.
func install(t *testing.T) string {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "docker"), []byte("#!/bin/sh\necho "+dir+"\n"), 0o755))
	return dir
}

func TestRootRunsNoProgramOfTheCaller(t *testing.T) {
	testkit.NeedRoot(t, "to act as another user")
	t.Setenv("SUDO_UID", "65534")
	system, folder, file, link := install(t), install(t), install(t), t.TempDir()
	must(t, os.Chown(folder, nobody, nobody))
	must(t, os.Chown(file+"/docker", nobody, nobody))
	must(t, os.Symlink(folder+"/docker", link+"/docker"))
	t.Setenv("PATH", strings.Join([]string{folder, file, link, ".", system}, ":"))
	t.Setenv("HOME", folder)
	t.Setenv("DOCKER_CONFIG", folder+"/.docker")

	cmd := Command(t.Context(), "docker")
	if out, err := cmd.Output(); strings.TrimSpace(string(out)) != system {
		t.Errorf("root has run the program in %s (%v), want that in %s", out, err, system)
	}
	if i := slices.IndexFunc(cmd.Environ(), func(entry string) bool { return strings.Contains(entry, folder) }); i >= 0 {
		t.Errorf("root's program gets %s", cmd.Environ()[i])
	}
}

func TestCallersCommandHasNeitherRootsRightsNorItsSettings(t *testing.T) {
	testkit.NeedRoot(t, "to act as another user")
	t.Setenv("SUDO_UID", "65534")
	t.Setenv("MESHD_ADMIN_TOKEN", "secret")
	caller, ok := FindCaller()
	if !ok {
		t.Fatal("no caller")
	}
	out, err := caller.Command(t.Context(), "sh", "-c", "echo $(id -u) $(id -G) $MESHD_ADMIN_TOKEN").Output()
	if got := strings.TrimSpace(string(out)); got != "65534 65534" {
		t.Errorf("got %q, %v", got, err)
	}
}
