package setup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const registriesConf = "etc/containers/registries.conf"

// A registry that the user has configured keeps these settings, however they are written. Setup
// says so, and adds the mirror for the others.
func TestConfiguredRegistriesAreSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		conf    string
		skipped []string
	}{
		"only a search list":    {"[registries.search]\nregistries = ['docker.io']\n", nil},
		"v1 block":              {"[registries.block]\nregistries = ['docker.io']\n", []string{"docker.io"}},
		"v1 insecure":           {"[registries.insecure]\nregistries = ['docker.io/', 'a.example']\n", []string{"docker.io"}},
		"location":              {"[[registry]]\nlocation = 'docker.io'\nblocked = true\n", []string{"docker.io"}},
		"empty prefix":          {"[[registry]]\nprefix = ''\nlocation = 'docker.io'\nblocked = true\n", []string{"docker.io"}},
		"slash at the end":      {"[[registry]]\nlocation = 'docker.io//'\nblocked = true\n", []string{"docker.io"}},
		"prefix with a slash":   {"[[registry]]\nprefix = 'docker.io/'\nlocation = 'a.example'\n", []string{"docker.io"}},
		"keys in capitals":      {"[[Registry]]\nLocation = 'docker.io'\nBlocked = true\n", []string{"docker.io"}},
		"byte-order mark":       {"\uFEFF[[registry]]\nlocation = 'docker.io'\nblocked = true\n", []string{"docker.io"}},
		"wildcard":              {"[[registry]]\nprefix = '*.k8s.io'\nblocked = true\n", []string{"registry.k8s.io"}},
		"wildcard of all":       {"[[registry]]\nprefix = '*.io'\ninsecure = true\n", []string{"docker.io", "registry.k8s.io", "lab.io:5000/team"}},
		"wildcard of no domain": {"[[registry]]\nprefix = '*.docker.io'\nblocked = true\n", nil},
		"host without port":     {"[[registry]]\nlocation = 'lab.io'\nblocked = true\n", []string{"lab.io:5000/team"}},
		"host above a path":     {"[[registry]]\nlocation = 'lab.io:5000'\n[[registry.mirror]]\nlocation = 'm.example'\n", []string{"lab.io:5000/team"}},
		"one path":              {"[[registry]]\nlocation = 'docker.io/library'\nblocked = true\n", nil},
		"a longer name":         {"[[registry]]\nlocation = 'docker.io.example'\nblocked = true\n", nil},
		"another prefix":        {"[[registry]]\nprefix = 'a.example'\nlocation = 'docker.io'\n", nil},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			tree{registriesConf: c.conf}.write(t, root)
			said, err := setUp(t, root, "podman", "--registry", "docker.io/,registry.k8s.io,lab.io:5000/team")
			if err != nil {
				t.Fatal(err)
			}
			data, err := os.ReadFile(filepath.Join(root, registriesDir, registriesOwn))
			if err != nil && len(c.skipped) < 3 {
				t.Fatal(err)
			}
			for _, r := range []string{"docker.io", "registry.k8s.io", "lab.io:5000/team"} {
				noted := strings.Contains(said, "already configures "+r+", so setup skips it")
				added := strings.Contains(string(data), "\nlocation = \""+r+"\"\n")
				want := slices.Contains(c.skipped, r)
				if noted != want || added == want {
					t.Errorf("%s: skipped %v, want %v; added %v\n%s", r, noted, want, added, said)
				}
			}
		})
	}
}

// If the user has a registries.conf, setup warns that this user's clients do not read the system's
// files.
func TestUserFileIsReported(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	root := t.TempDir()
	tree{"home/ann/.config/containers/registries.conf": ""}.write(t, root)
	said, err := setUp(t, root, "podman")
	if err != nil || !strings.Contains(said, "home/ann/.config/containers/registries.conf replaces the settings in /etc/containers") {
		t.Errorf("%v:\n%s", err, said)
	}
}

// Setup for podman refuses a mirror with an IPv6 address, because podman would then fail to pull
// any image of the registry.
func TestIPv6MirrorIsRefusedForPodman(t *testing.T) {
	root := t.TempDir()
	if _, err := setUp(t, root, "podman", "--mirror-addr", "[::1]:65001"); err == nil || !strings.Contains(err.Error(), "IPv6") {
		t.Errorf("error %v, want one that names IPv6", err)
	}
	if _, err := os.Stat(filepath.Join(root, registriesDir, registriesOwn)); !os.IsNotExist(err) {
		t.Errorf("there is a configuration: %v", err)
	}
	if _, err := setUp(t, root, "podman", "--mirror-addr", "[::1]:65001", "--undo"); err != nil {
		t.Errorf("undo: %v", err)
	}
}

// A registry with a port gets a mirror whose path has no colon, because podman refuses such a path at
// every pull. Names that cannot have a mirror are refused.
func TestRegistryWithPort(t *testing.T) {
	for name, path := range map[string]string{
		"lab.example:5000":       "lab.example.port-5000",
		"lab.example:5000/team":  "lab.example.port-5000/team",
		"127.0.0.1:5000":         "127.0.0.1.port-5000",
		"lab:5000":               "lab.port-5000",
		"Lab.Example":            "lab.example",
		"localhost/team":         "localhost/team",
		"lab":                    "", // the clients take it for a repository
		"[::1]:5000":             "",
		"*.lab.example":          "",
		"https://lab.example":    "",
		"lab.example/team:v1":    "",
		"lab.example:5000/team/": "lab.example.port-5000/team",
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			_, err := setUp(t, root, "podman", "--registry", name)
			data, _ := os.ReadFile(filepath.Join(root, registriesDir, registriesOwn))
			if path == "" {
				if err == nil || !strings.Contains(err.Error(), "want HOST, HOST:PORT") || data != nil {
					t.Errorf("%v\n%s", err, data)
				}
				return
			}
			if err != nil || !strings.Contains(string(data), "location = \"127.0.0.1:16/"+path+"\"") {
				t.Errorf("%v\n%s", err, data)
			}
		})
	}
}

// podman 6 reads more directories than earlier versions. Setup leaves a registry alone that is
// configured in any of them, unless another file of the same name hides that one.
func TestConfiguredInOtherDirectories(t *testing.T) {
	const blocked = "[[registry]]\nlocation = \"quay.io\"\nblocked = true\n"
	for name, c := range map[string]struct {
		files tree
		from  string // the file that configures quay.io; "" if none does
	}{
		"vendor":             {tree{"usr/share/containers/registries.conf": blocked}, "usr/share/containers/registries.conf"},
		"vendor's drop-in":   {tree{"usr/share/containers/registries.conf.d/a.conf": blocked}, "usr/share/containers/registries.conf.d/a.conf"},
		"root":               {tree{"etc/containers/registries.rootful.conf.d/a.conf": blocked}, "etc/containers/registries.rootful.conf.d/a.conf"},
		"other users":        {tree{"etc/containers/registries.rootless.conf.d/a.conf": blocked}, "etc/containers/registries.rootless.conf.d/a.conf"},
		"one user":           {tree{"usr/share/containers/registries.rootless.conf.d/1000/a.conf": blocked}, "usr/share/containers/registries.rootless.conf.d/1000/a.conf"},
		"hidden by the host": {tree{"usr/share/containers/registries.conf": blocked, "etc/containers/registries.conf": ""}, ""},
		"not a drop-in":      {tree{"usr/share/containers/registries.conf.d/a.conf.rpmnew": blocked}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			c.files.write(t, root)
			said, err := setUp(t, root, "podman")
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(said, "quay.io, so setup skips it") != (c.from != "") || !strings.Contains(said, c.from) {
				t.Errorf("want %q to be named:\n%s", c.from, said)
			}
		})
	}
}

// A link to /dev/null switches off a vendor's drop-in of the same name.
func TestMaskedDropIn(t *testing.T) {
	root := t.TempDir()
	tree{"usr/share/containers/registries.conf.d/a.conf": "[[registry]]\nlocation = \"quay.io\"\nblocked = true\n"}.write(t, root)
	dir := filepath.Join(root, registriesDir)
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.Symlink(os.DevNull, filepath.Join(dir, "a.conf"))); err != nil {
		t.Fatal(err)
	}
	if said, err := setUp(t, root, "podman"); err != nil || strings.Contains(said, "skips") {
		t.Errorf("%v\n%s", err, said)
	}
}

func TestUsersSetupKeepsTheUsersOwnMirror(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	const dir = "home/ann/.config/containers/"
	files := tree{dir + "registries.conf": "[[registry]]\nlocation = 'docker.io'\n[[registry.mirror]]\nlocation = 'cache.test'\n"}
	root := t.TempDir()
	files.write(t, root)
	said, err := setUp(t, root, "podman", "--dry-run")
	if want := "--override docker.io --root " + root + " --user"; err != nil || !strings.Contains(said, want) {
		t.Fatalf("%v, want %q in:\n%s", err, want, said)
	}

	if _, err := setUp(t, root, "podman", "--override", "docker.io", "--user"); err != nil {
		t.Fatal(err)
	}
	var mirrors []string
	for _, m := range (host{root: root}).forUser().ownEntries(registriesOverride)["docker.io"].Mirror {
		mirrors = append(mirrors, m.Location)
	}
	if got, want := strings.Join(mirrors, " "), "127.0.0.1:16/cache.test cache.test 127.0.0.1:16/docker.io"; got != want {
		t.Errorf("the mirrors are %s, want %s", got, want)
	}

	if _, err := setUp(t, root, "podman", "--user", "--undo"); err != nil {
		t.Fatal(err)
	}
	files.check(t, "after undo", root)
}

func TestInsecureServerOfAUserStaysKnownUntilUndo(t *testing.T) {
	t.Setenv("HOME", "/home/ann")
	files := tree{"home/ann/.config/containers/registries.conf": "[[registry]]\nlocation = 'harbor.test'\ninsecure = true\n"}
	root := t.TempDir()
	files.write(t, root)
	const command = "meshd setup podman --insecure harbor.test"
	steps := []struct {
		args      []string
		wantsRoot bool
	}{
		{[]string{"--override", "harbor.test", "--user"}, true},
		{[]string{"--insecure", "harbor.test"}, false},
		{nil, false},
		{[]string{"--user"}, false},
		{[]string{"--undo"}, false},
		{[]string{"--user"}, true},
	}
	for _, step := range steps {
		said, err := setUp(t, root, append([]string{"podman"}, step.args...)...)
		if err != nil || strings.Contains(said, command) != step.wantsRoot {
			t.Fatalf("setup podman %q: %v; want %q: %t\n%s", step.args, err, command, step.wantsRoot, said)
		}
	}
}

func TestEntryForAPartOfARegistryIsReported(t *testing.T) {
	root := t.TempDir()
	tree{registriesConf: "[[registry]]\nprefix = 'docker.io/library'\nlocation = 'cache.test/library'\n"}.write(t, root)
	const remedy = "--override docker.io/library"
	if said, err := setUp(t, root, "podman"); err != nil || !strings.Contains(said, remedy) {
		t.Errorf("%v, want %q in:\n%s", err, remedy, said)
	}
	if said, err := setUp(t, root, "podman", "--override", "docker.io/library"); err != nil || strings.Contains(said, remedy) {
		t.Errorf("after the remedy: %v\n%s", err, said)
	}
}
