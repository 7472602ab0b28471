package setup

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
)

// nerdctlReads returns the folder that nerdctl 2.3 uses for a registry, "" if there is none.
func nerdctlReads(root, registry string) string {
	name, port, _ := strings.Cut(registry, ":")
	folders := []string{name + "_" + port + "_", registry, defaultFolder}
	if port == "" {
		folders = []string{name + "_443_", name + ":443", defaultFolder, name}
	}
	for _, certs := range []string{defaultCertsDir, dockerCertsDir} {
		for _, folder := range folders {
			if dir := filepath.Join(root, certs, folder); exists(dir) {
				return dir
			}
		}
	}
	return ""
}

// settingsIn returns the hosts.toml of a folder and the certificates that a client takes from it.
func settingsIn(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, hostsFile))
	files, _ := filepath.Glob(filepath.Join(dir, "*.c*rt"))
	if text != nil {
		files = nil
		doc, _ := decodeTOML("", text)
		authorities, _ := doc["ca"].([]any)
		for _, name := range authorities {
			files = append(files, filepath.Join(dir, name.(string)))
		}
	}
	for _, file := range files {
		content, _ := os.ReadFile(file)
		text = append(text, content...)
	}
	return string(text)
}

func TestNerdctlKeepsTheSettingsOfARegistry(t *testing.T) {
	for _, clients := range [][]string{{"containerd"}, {"docker"}, {"docker", "containerd"}, {"containerd", "docker"}} {
		for _, certs := range []string{defaultCertsDir, dockerCertsDir} {
			for _, folder := range []string{"corp.test", "corp.test:5000", "corp.test_5000_"} {
				for file, text := range map[string]string{"ca.crt": "the CA", "me.cert": "the client", hostsFile: "skip_verify = true\n"} {
					path := filepath.Join(certs, folder, file)
					t.Run(strings.Join(clients, ",")+path, func(t *testing.T) {
						h := newDockerHost(t, daemons.Docker{}, tree{"usr/local/bin/nerdctl": "", path: text})
						each := func(flags ...string) (said string) {
							for _, client := range clients {
								out, err := setUp(t, h.root, append([]string{client}, flags...)...)
								if err != nil {
									t.Fatal(err)
								}
								said += out
							}
							return said
						}
						before := h.files()
						each()
						got := settingsIn(nerdctlReads(h.root, registryOfFolder(folder)))
						if !strings.Contains(got, text) {
							t.Errorf("nerdctl reads %q", got)
						}
						pulls := host{}.folderInUse([]string{h.root + defaultCertsDir}, registryOfFolder(folder))
						if pulls != "" && !strings.Contains(settingsIn(pulls), text) {
							t.Errorf("containerd reads %q", settingsIn(pulls))
						}
						if file == "ca.crt" && clients[0] == "containerd" && !strings.Contains(got, onLoopback) {
							t.Errorf("nerdctl does not use meshd: %q", got)
						}
						if said := each(); strings.Count(said, "nothing to change") != len(clients) {
							t.Errorf("the second setup said:\n%s", said)
						}
						if each("--undo"); !maps.Equal(before, h.files()) {
							t.Errorf("after undo: %q", h.files())
						}
					})
				}
			}
		}
	}
}

func TestUsersLinkForNerdctlStays(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{"usr/bin/nerdctl": "", harborDir + "me.cert": "x"})
	link := filepath.Join(h.root, dockerCertsDir, "harbor.test:443")
	if err := os.Symlink("harbor.test", link); err != nil {
		t.Fatal(err)
	}
	for _, flags := range []string{"", "--undo"} {
		h.setup(flags)
		if target, err := os.Readlink(link); target != "harbor.test" {
			t.Errorf("after setup %s: %q, %v", flags, target, err)
		}
	}
}

func TestNerdctlsLoginNamesOneRegistry(t *testing.T) {
	got := logins{"corp.test": "", "corp.test:443": "", "lab.test:443": ""}.registries()
	if strings.Join(got, " ") != "corp.test lab.test:443" {
		t.Errorf("got %v", got)
	}
}
