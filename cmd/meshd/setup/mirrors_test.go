package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestMeshdComesOnlyBeforeMirrorsThatItReadsThrough(t *testing.T) {
	const (
		hosts, elsewhere = "etc/containerd/certs.d/_default/hosts.toml", "certs/_default/hosts.toml"
		cache, daemon    = "[host.'https://cache.test']\n", `{"registry-mirrors": ["https://cache.test"]}`
		first, last      = ":16 cache.test", "cache.test :16"
	)
	for _, row := range []struct{ name, args, file, text, order, says string }{
		{"containerd", "containerd", hosts, cache, first, "meshd reads through https://cache.test"},
		{"another folder", "containerd --certs-dir /certs", elsewhere, cache, last, "--mirrors-from /certs"},
		{"which the node reads", "containerd --certs-dir /certs --mirrors-from /certs/", elsewhere, cache, first, "meshd reads through"},
		{"headers", "containerd", hosts, cache + "header.x = 'y'\n", last, "it needs headers"},
		{"an authority out of sight", "containerd", hosts, cache + "ca = '/pki/ca.pem'\n", last, "does not find /pki/ca.pem"},
		{"a server", "containerd", hosts, "server = 'cache.test'\nclient = 'c.pem'\n", "cache.test", "would bypass the server"},
		{"a registry's own folder", "containerd", "etc/containerd/certs.d/docker.io/hosts.toml", cache, "cache.test", "meshd setup containerd --registry docker.io"},
		{"docker", "docker", "etc/docker/daemon.json", daemon, first, "meshd reads through https://cache.test"},
		{"docker, not read", "docker --mirrors-from /certs", "etc/docker/daemon.json", daemon, last, "--mirrors-from /etc/docker/daemon.json"},
		{"podman, by a wildcard", "podman", registriesDir + "/10-cache.conf", "[[registry]]\nprefix = '*.io'\n[[registry.mirror]]\nlocation = 'cache.test'\n", "cache.test", "--registry docker.io=URL,mirror=URL"},
		{"CRI-O", "crio", registriesConf, "[[registry]]\nlocation = 'quay.io'\n[[registry.mirror]]\nlocation = 'cache.test'\n", "cache.test", "meshd setup crio --override quay.io"},
	} {
		t.Run(row.name, func(t *testing.T) {
			root, before := t.TempDir(), tree{row.file: row.text}
			before.write(t, root)
			for range 2 {
				said, err := setUp(t, root, strings.Fields(row.args)...)
				text, _ := os.ReadFile(filepath.Join(root, row.file))
				order := regexp.MustCompile(`:16|cache\.test`).FindAllString(string(text), -1)
				if strings.Join(order, " ") != row.order || !strings.Contains(fmt.Sprint(said, err), row.says) {
					t.Errorf("the file has\n%s\nsetup says\n%s%v", text, said, err)
				}
			}
			if _, err := setUp(t, root, strings.Fields(row.args+" --undo")...); err != nil {
				t.Fatal(err)
			}
			before.check(t, "after undo", root)
		})
	}
}

func TestNoWarningOfAFolderThatNamesMeshd(t *testing.T) {
	root := t.TempDir()
	tree{"etc/containerd/certs.d/docker.io/hosts.toml": "[host.'http://localhost:65001']\n[host.'https://cache.test']\n"}.write(t, root)
	if said, err := setUp(t, root, "containerd"); err != nil || strings.Contains(said, "overrides _default") {
		t.Errorf("setup says\n%s%v", said, err)
	}
}

func TestServiceHasToEnterTheFoldersOfAList(t *testing.T) {
	for closed, want := range map[string]string{
		"": "", "containerd": "may not enter", "containerd/certs.d": "may not enter",
		"containerd/certs.d/_default": "may not enter", "containerd/certs.d/_default/hosts.toml": "may not read",
	} {
		root := t.TempDir()
		file := filepath.Join(root, "containerd/certs.d/_default/hosts.toml")
		tree{"containerd/certs.d/_default/hosts.toml": ""}.write(t, root)
		for path := file; path != filepath.Dir(root); path = filepath.Dir(path) {
			mode := os.FileMode(0o755)
			if path == filepath.Join(root, closed) {
				mode = 0o750
			}
			if err := os.Chmod(path, mode); err != nil {
				t.Fatal(err)
			}
		}
		if got := closedToService(file, filepath.Join(root, "containerd")); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q is closed: got %q, want %q", closed, got, want)
		}
	}
}
