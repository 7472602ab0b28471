package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The outputs are those of docker 20.10, podman 4.3 and containerd 1.6.
func TestClientIsAsked(t *testing.T) {
	root := t.TempDir()
	if _, err := setUp(t, root, "containerd"); err != nil {
		t.Fatal(err)
	}
	h := host{root: root, addr: "127.0.0.1:65001"}
	for _, row := range []struct {
		name, output string
		client       client
		want         string
	}{
		{"docker", `["http://127.0.0.1:65001/"]`, dockerClient, "docker uses the mirror\n"},
		{"docker before the reload", `null`, dockerClient, "docker does not use the mirror yet"},
		{"docker with another mirror", `["http://127.0.0.1:6500/"]`, dockerClient, "docker does not use the mirror yet"},
		{"podman", `{"docker.io":{"Blocked":false,"Insecure":false,"Location":"docker.io","MirrorByDigestOnly":false,"Mirrors":[{"Location":"127.0.0.1:65001/docker.io","Insecure":true}],"Prefix":"docker.io"}}`, podmanClient, "podman uses the mirror\n"},
		{"podman of a user with a file of their own", `{}`, podmanClient, "podman does not use the mirror yet"},
		{"containerd", "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = \"/etc/containerd/certs.d\"\n", containerdClient, "containerd uses the mirror\n"},
		{"containerd with another directory", "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = \"/srv\"\n", containerdClient, "containerd does not use the mirror yet"},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := t.TempDir()
			script := "#!/bin/sh\ncat <<'END'\n" + row.output + "\nEND\n"
			if err := os.WriteFile(filepath.Join(dir, row.client.command[0]), []byte(script), 0o755); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
			var out bytes.Buffer
			row.client.check(t.Context(), h, &out)
			if !strings.Contains(out.String(), row.want) {
				t.Errorf("got %q, want %q", out.String(), row.want)
			}
		})
	}
}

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
