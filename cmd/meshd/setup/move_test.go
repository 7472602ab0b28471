package setup

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/mirroraddr"
)

// Both ways to the new port end with the files that a new setup writes, and --undo works before
// and after them.
func TestSetupAtThePlainPortMoves(t *testing.T) {
	for name, row := range map[string]struct {
		args  string
		files tree
	}{
		"docker":                  {args: "docker"},
		"docker with a mirror":    {args: "docker", files: tree{daemonJSON: `{"registry-mirrors": ["https://cache.test"]}`}},
		"docker with empty files": {args: "docker", files: tree{daemonJSON: "{}\n"}},
		"docker with a login":     {args: "docker " + harborLogin},
		"docker with a drop-in":   {args: "docker " + harborProxy},
		"docker with a proxy":     {args: "docker " + harborProxy, files: tree{daemonJSON: `{"proxies": {"https-proxy": "http://company.test:3128"}}`}},
		"containerd with a login": {args: "containerd " + harborLogin, files: tree{"usr/bin/nerdctl": ""}},
		"containerd's own folder": {args: "containerd", files: tree{
			"etc/containerd/config.toml": "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = \"/certs\"\n",
			"certs/_default/hosts.toml":  "# mine",
		}},
		"podman": {args: "podman --registry harbor.test --override quay.io", files: tree{
			registriesConf:                          "[[registry]]\nlocation = \"quay.io\"\ninsecure = true\n",
			"etc/containers/registries.d/mine.yaml": "docker:\n  harbor.test:\n    use-sigstore-attachments: true\n",
		}},
		"a user's podman": {args: "podman --user"},
	} {
		for _, way := range []string{"move", "again", "only undo"} {
			t.Run(name+", "+way, func(t *testing.T) {
				h := newDockerHost(t, daemons.Docker{}, row.files)
				run := func(more string) { mustSetUp(t, h.root, strings.Replace(row.args, "FILE", h.login, 1)+" "+more) }
				before := h.files()
				run("")
				want := h.files()
				run("--undo")
				undone := h.files()

				run("--mirror-addr " + mirroraddr.Plain)
				switch way {
				case "move":
					mustSetUp(t, h.root, "move")
				case "again":
					run("")
				}
				got := h.files()
				maps.DeleteFunc(got, func(path, _ string) bool { return strings.HasSuffix(path, backupSuffix) })
				maps.DeleteFunc(want, func(path, _ string) bool { return strings.HasSuffix(path, backupSuffix) })
				if way != "only undo" && !maps.Equal(got, want) {
					t.Errorf("got %q\nwant %q", got, want)
				}
				if run("--undo"); !maps.Equal(undone, h.files()) {
					t.Errorf("before the setup: %q\nafter the undo: %q", before, h.files())
				}
			})
		}
	}
}

func TestWhatUsersHaveWrittenKeepsThePlainPort(t *testing.T) {
	root := t.TempDir()
	byHand := tree{
		daemonJSON: `{"registry-mirrors": ["http://127.0.0.1:65001"], "proxies": {"https-proxy": "http://127.0.0.1:65001"}}`,
		"etc/containerd/certs.d/_default/hosts.toml": "[host.\"http://127.0.0.1:65001\"]\n",
		"etc/containers/registries.conf.d/mine.conf": "[[registry]]\nlocation = \"a.test\"\n[[registry.mirror]]\nlocation = \"127.0.0.1:65001/a.test\"\n",
	}
	byHand.write(t, root)
	if said := mustSetUp(t, root, "move"); said != "nothing to change\n" {
		t.Errorf("move said:\n%s", said)
	}
	mustSetUp(t, root, "docker")
	mustSetUp(t, root, "containerd")
	for path, want := range byHand {
		if got, err := os.ReadFile(filepath.Join(root, path)); string(got) != want {
			t.Errorf("%s: %s, %v", path, got, err)
		}
	}
}

func TestPodmansLoginsFollowTheMirror(t *testing.T) {
	const old = `{"auths": {"127.0.0.1:65001/quay.io": {"auth": "c2VjcmV0"}, "quay.io": {"auth": "b3du"}}}`
	want := logins{"127.0.0.1:65001/quay.io": "Basic c2VjcmV0", "127.0.0.1:16/quay.io": "Basic c2VjcmV0", "quay.io": "Basic b3du"}
	files := []string{
		"run/containers/0/auth.json", "run/user/1000/containers/auth.json", "root/.docker/config.json", "etc/crio/auth.json",
		"home/ann/.config/containers/auth.json", "home/ann/.apptainer/docker-config.json", "srv/runner/.docker/config.json",
	}
	for _, command := range []string{"move", "podman", "crio"} {
		t.Run(command, func(t *testing.T) {
			root := t.TempDir()
			in := tree{"etc/passwd": "runner:x:9:9::/srv/runner:/bin/sh\n", "etc/crio/crio.conf": "[crio.image]\nglobal_auth_file = \"/etc/crio/auth.json\"\n"}
			for _, file := range files {
				in[file] = old
			}
			in.write(t, root)
			anns := filepath.Join(root, files[4])
			if os.Geteuid() == 0 {
				if err := os.Chown(anns, 12, 34); err != nil {
					t.Fatal(err)
				}
			}
			before := *accessOf(anns)
			mustSetUp(t, root, "podman --mirror-addr "+mirroraddr.Plain)

			if said := mustSetUp(t, root, command); strings.Contains(said, "c2VjcmV0") {
				t.Errorf("the output has the login:\n%s", said)
			}
			for _, file := range files {
				if got := readLogins(filepath.Join(root, file)); !maps.Equal(got, want) {
					t.Errorf("%s: %v", file, got)
				}
			}
			if after := *accessOf(anns); after != before {
				t.Errorf("the access was %v, and is %v", before, after)
			}

			tree{files[0]: old}.write(t, root) // a logout
			mustSetUp(t, root, command)
			if got := readLogins(filepath.Join(root, files[0])); len(got) != 2 {
				t.Errorf("the login is back: %v", got)
			}
		})
	}
}

func TestLoginsAreNotCopiedThroughALinkOutOfAHome(t *testing.T) {
	root := t.TempDir()
	const text = `{"auths": {"127.0.0.1:65001": {"auth": "eA=="}}}`
	tree{"elsewhere/config.json": text, "home/ann/.profile": ""}.write(t, root)
	if err := os.Symlink("../../elsewhere", filepath.Join(root, "home/ann/.docker")); err != nil {
		t.Fatal(err)
	}
	said := mustSetUp(t, root, "podman")
	got, _ := os.ReadFile(filepath.Join(root, "elsewhere/config.json"))
	if string(got) != text || !strings.Contains(said, "cannot copy the logins") {
		t.Errorf("the file has %s, and setup said:\n%s", got, said)
	}
}

func TestLoginFileThatIsALinkStaysOne(t *testing.T) {
	const file = "home/ann/dotfiles/docker.json"
	for _, kind := range []string{"relative", "absolute"} {
		t.Run(kind, func(t *testing.T) {
			root := t.TempDir()
			tree{file: `{"auths": {"127.0.0.1:65001": {"auth": "eA=="}}}`, "home/ann/.docker/other": ""}.write(t, root)
			link := filepath.Join(root, "home/ann/.docker/config.json")
			to := map[string]string{"relative": "../dotfiles/docker.json", "absolute": filepath.Join(root, file)}[kind]
			if err := os.Symlink(to, link); err != nil {
				t.Fatal(err)
			}
			mustSetUp(t, root, "podman")
			if got, err := os.Readlink(link); got != to {
				t.Errorf("the link leads to %q: %v", got, err)
			}
			if got := readLogins(filepath.Join(root, file)); len(got) != 2 {
				t.Errorf("the file has the logins %v", got)
			}
		})
	}
}

func TestLoginOfACredentialHelperIsReported(t *testing.T) {
	for _, old := range []string{`{"auths": {"127.0.0.1:65001": {}}}`, `{"credHelpers": {"127.0.0.1:65001": "pass"}}`} {
		if text, err := withCopiedLogins([]byte(old), mirroraddr.Plain, mirroraddr.Privileged); string(text) != old || err == nil {
			t.Errorf("%s: got %s, %v", old, text, err)
		}
	}
}

// The copy keeps a valid file valid, and a second one adds nothing.
func FuzzCopiedLogins(f *testing.F) {
	for _, seed := range []string{
		`{"auths": {"127.0.0.1:65001": {"auth": "a"}, "127.0.0.1:16": {"auth": "b"}}}`, `{"auths": null}`, "[]", "null",
		"{\n\t\"auths\": {\n\t\t\"http://127.0.0.1:65001/v2/\": {\n\t\t\t\"auth\": \"a\"\n\t\t}\n\t}\n}",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, old []byte) {
		once, _ := withCopiedLogins(old, mirroraddr.Plain, mirroraddr.Privileged)
		twice, _ := withCopiedLogins(once, mirroraddr.Plain, mirroraddr.Privileged)
		if json.Valid(old) != json.Valid(once) || !bytes.Equal(once, twice) {
			t.Errorf("%q became %q, and then %q", old, once, twice)
		}
	})
}
