package harness

import (
	"os"
	"path/filepath"
	"testing"
)

// Generation is a set of container runtimes of about the same age: Docker, containerd and podman.
type Generation string

const (
	// Debian is the generation that Debian packages. Its programs are on PATH.
	Debian Generation = "debian"
	// Current is the generation that e2e/tools pins. Its programs are in bin/runtimes.
	Current Generation = "current"
)

// Generations returns all generations, the oldest first.
func Generations() []Generation { return []Generation{Debian, Current} }

// EachGeneration runs test as a subtest for each generation.
func EachGeneration(t *testing.T, test func(*testing.T, Generation)) {
	t.Helper()
	for _, g := range Generations() {
		t.Run(string(g), func(t *testing.T) { test(t, g) })
	}
}

// Program returns what to execute for dockerd, docker, containerd, ctr or podman.
func (g Generation) Program(t testing.TB, name string) string {
	t.Helper()
	if g == Current {
		name = filepath.Join(currentDir(t), name)
	}
	NeedPrograms(t, name)
	return name
}

// SearchPath returns a value for PATH with which other programs find those of the generation.
func (g Generation) SearchPath(t testing.TB) string {
	t.Helper()
	if g == Debian {
		return os.Getenv("PATH")
	}
	return currentDir(t) + ":" + os.Getenv("PATH")
}

// Nerdctl returns the path of nerdctl. It belongs to Current, but is not on its SearchPath:
// setup and doctor do more on a host that has it.
func Nerdctl(t testing.TB) string {
	t.Helper()
	return Current.Program(t, "optional/nerdctl")
}

// currentDir returns the directory with the programs of Current. It installs and builds them if
// `make e2e` has not.
func currentDir(t testing.TB) string {
	t.Helper()
	Conda(t, "runtimes")
	buildOnce(t, "runtimes", filepath.Join(moduleDir, ".ci", "runtimes"))
	dir, err := filepath.Abs(filepath.Join(moduleDir, "bin", "runtimes"))
	Must(t, err)
	return dir
}
