package setup

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantCertificates checks that all files exist which the hosts.toml in dir names, and that they have
// these contents.
func wantCertificates(t *testing.T, dir string, want ...string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, hostsFile))
	check(t, err)
	var got []string
	for _, line := range regexp.MustCompile(certificateLine).FindAllString(string(text), -1) {
		for _, name := range regexp.MustCompile(`"([^"]+)"`).FindAllStringSubmatch(line, -1) {
			content, err := os.ReadFile(filepath.Join(dir, name[1]))
			check(t, err)
			got = append(got, string(content))
		}
	}
	if !slices.Equal(sortedSet(got), sortedSet(want)) || !strings.Contains(string(text), onLoopback) {
		t.Fatalf("got %q, want %q and the mirror, in:\n%s", got, want, text)
	}
}

func TestHostsFileOutlastsItsCertificates(t *testing.T) {
	const containerdDir = "etc/containerd/certs.d/harbor.test/"
	for name, row := range map[string]struct {
		command, source, dir string
		pair                 bool // the folder also has a client's certificate and key
	}{
		"containerd":                  {"containerd", containerdDir, containerdDir, false},
		"docker":                      {"docker", harborDir, harborDir, false},
		"docker's folder for nerdctl": {"containerd", harborDir, containerdDir, false},
		"a named registry":            {"docker --registry harbor.test", harborDir, harborDir, true},
		"_default":                    {"containerd", "etc/containerd/certs.d/_default/", "etc/containerd/certs.d/_default/", true},
	} {
		t.Run(name, func(t *testing.T) {
			files := tree{"usr/bin/nerdctl": "", row.source + "ca.crt": "first"}
			var pair []string
			if row.pair {
				maps.Copy(files, tree{row.source + "me.cert": "client", row.source + "me.key": "geheim"})
				pair = []string{"client", "geheim"}
			}
			root := t.TempDir()
			files.write(t, root)
			source, dir := filepath.Join(root, row.source), filepath.Join(root, row.dir)
			if said := mustSetUp(t, root, row.command); strings.Contains(said, "geheim") {
				t.Errorf("setup prints the key:\n%s", said)
			}
			if said := mustSetUp(t, root, "certificates"); said != "" {
				t.Errorf("the update after setup said:\n%s", said)
			}

			check(t, os.Rename(source+"/ca.crt", source+"/renamed.crt"))
			wantCertificates(t, dir, append(pair, "first")...)
			mustSetUp(t, root, "certificates")
			wantCertificates(t, dir, append(pair, "first")...)

			check(t, writeFile(source+"/renamed.crt", []byte("second"), nil))
			mustSetUp(t, root, "certificates")
			wantCertificates(t, dir, append(pair, "second")...)

			for _, file := range []string{"renamed.crt", "me.cert", "me.key"} {
				check(t, removeFile(filepath.Join(source, file)))
			}
			wantCertificates(t, dir, append(pair, "second")...)
			mustSetUp(t, root, "certificates")
			wantCertificates(t, dir)
			if left, _ := filepath.Glob(dir + "/*.copy"); len(left) > 0 {
				t.Errorf("the update leaves %v", left)
			}

			tree{"new.crt": "third"}.write(t, source)
			mustSetUp(t, root, "certificates")
			wantCertificates(t, dir, "third")
			mustSetUp(t, root, strings.Fields(row.command)[0]+" --undo")
			tree{"usr/bin/nerdctl": "", row.source + "new.crt": "third"}.check(t, "after undo", root)
		})
	}
}

func TestOverwrittenCertificateCountsAtOnce(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{harborDir + "ca.crt": "first"})
	h.setup("")
	check(t, writeFile(filepath.Join(h.root, harborDir, "ca.crt"), []byte("first"), nil)) // a new inode
	mustSetUp(t, h.root, "certificates")
	tree{harborDir + "ca.crt": "second"}.write(t, h.root)
	wantCertificates(t, filepath.Join(h.root, harborDir), "second")
}

func TestDoctorWarnsOfAnOutdatedCopy(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{harborDir + "ca.crt": "first"})
	h.setup("")
	check(t, writeFile(filepath.Join(h.root, harborDir, "ca.crt"), []byte("second"), nil))
	if c := h.route("harbor.test").Check(); !strings.Contains(c.Found, "have changed") {
		t.Errorf("got %+v", c)
	}
}

func TestCopyOfAKeyInAClosedFolderIsPrivate(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{harborDir + "me.cert": "client", "private/key": "geheim"})
	key := filepath.Join(h.root, "private/key")
	check(t, os.Chmod(key, 0o644))
	check(t, os.Chmod(filepath.Dir(key), 0o700))
	check(t, os.Symlink(key, filepath.Join(h.root, harborDir, "me.key")))
	h.setup("--registry harbor.test")
	if got := h.files()[harborDir+"meshd-me.key.copy"]; got != "-rw------- geheim" {
		t.Errorf("got %q", got)
	}
}

func TestMoveReplacesTheNamesOfCertificates(t *testing.T) {
	const earlier = blockBegin + `
ca = ["ca.crt", "gone.crt"]
[host."http://127.0.0.1:65001"]
  capabilities = ["pull", "resolve"]
[host."https://cache"]
  capabilities = ["pull", "resolve"]
ca = ["ca.crt", "gone.crt"]
` + blockEnd + "\n"
	for name, added := range map[string]string{"setup's file": "", "with the user's comment": "# mine\n"} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			dir := filepath.Join(root, harborDir)
			tree{"ca.crt": "first", hostsFile: earlier + added}.write(t, dir)
			mustSetUp(t, root, "move")
			if said := mustSetUp(t, root, "move"); said != "nothing to change\n" {
				t.Errorf("the second move said:\n%s", said)
			}
			check(t, os.Remove(dir+"/ca.crt"))
			wantCertificates(t, dir, "first")
		})
	}
}

func TestTableForBuildsFollowsTheUsersOwnSettings(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{harborDir + "a.pem": "first", harborDir + hostsFile: "ca = \"a.pem\"\nskip_verify = false\n"})
	h.setup("--registry harbor.test")
	if said := mustSetUp(t, h.root, "certificates"); said != "" {
		t.Errorf("the update after setup said:\n%s", said)
	}
	dir := filepath.Join(h.root, harborDir)
	text, err := os.ReadFile(filepath.Join(dir, hostsFile))
	check(t, err)
	check(t, os.Rename(dir+"/a.pem", dir+"/b.pem"))
	tree{hostsFile: strings.Replace(string(text), "a.pem", "b.pem", 1)}.write(t, dir)
	mustSetUp(t, h.root, "certificates")
	wantCertificates(t, dir, "first")
}
