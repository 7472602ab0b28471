package harness

import "testing"

// These short forms are for tests in which the version of a runtime does not matter.

// StartDocker is Debian.StartDocker.
func StartDocker(t testing.TB, mirror string, env ...string) *Docker {
	t.Helper()
	return Debian.StartDocker(t, mirror, env...)
}

// StartDockerWith is Debian.StartDockerWith.
func StartDockerWith(t testing.TB, config string, env ...string) *Docker {
	t.Helper()
	return Debian.StartDockerWith(t, config, env...)
}

// StartContainerd is Debian.StartContainerd.
func StartContainerd(t testing.TB) *Containerd {
	t.Helper()
	return Debian.StartContainerd(t)
}

// StartContainerdWith is Debian.StartContainerdWith.
func StartContainerdWith(t testing.TB, text func(dir string) string) *Containerd {
	t.Helper()
	return Debian.StartContainerdWith(t, text)
}

// StartCRI is Debian.StartCRI.
func StartCRI(t testing.TB, mirror string) *Containerd {
	t.Helper()
	return Debian.StartCRI(t, mirror)
}
