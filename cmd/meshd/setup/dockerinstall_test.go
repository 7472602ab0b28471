package setup

import (
	"slices"
	"testing"
)

func TestDockerInstalls(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", "/home/me/.config")
	root := t.TempDir()
	tree{"var/snap/docker/current/config/daemon.json": "{}", "etc/docker/daemon.json": "{}"}.write(t, root)
	for _, row := range []struct {
		name string
		h    host
		uid  int
		want []string
	}{
		{"root", host{root: t.TempDir()}, 0, []string{"systemctl reload docker"}},
		{"root, with a snap", host{root: root}, 0, []string{"snap restart docker", "systemctl reload docker"}},
		{"a user", host{root: "/"}, 1000, []string{"systemctl --user restart docker"}},
		{"a user, for another root directory", host{root: t.TempDir()}, 1000, []string{"systemctl reload docker"}},
	} {
		var got []string
		for _, d := range dockerInstalls(row.h, row.uid) {
			got = append(got, d.reload)
			if row.h.root == "/" && d.daemon != "/home/me/.config/docker/daemon.json" {
				t.Errorf("%s: %s", row.name, d.daemon)
			}
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: %v, want %v", row.name, got, row.want)
		}
	}
}
