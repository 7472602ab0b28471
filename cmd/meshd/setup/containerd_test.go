package setup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
)

const (
	hostsBlock = "# begin: meshd setup\n[host.\"http://127.0.0.1:16\"]\n  capabilities = [\"pull\", \"resolve\"]\n# end: meshd setup\n"
	newConfig  = "# begin: meshd setup\nversion = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\n" +
		"  config_path = \"/etc/containerd/certs.d\"\n# end: meshd setup\n"
)

// A file that setup has created stays valid when the user adds something, also after undo.
func TestContainerdFileWithLaterAdditions(t *testing.T) {
	for name, c := range map[string]struct {
		edited, undone string
	}{
		"table below":   {newConfig + "\n[debug]\n  level = \"info\"\n", "version = 2\n\n[debug]\n  level = \"info\"\n"},
		"key above":     {"root = \"/srv\"\n" + newConfig, "version = 2\nroot = \"/srv\"\n"},
		"comment above": {"# ours\n" + newConfig, "version = 2\n# ours\n"},
		"blank line":    {newConfig + "\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			path := filepath.Join(root, "etc/containerd/config.toml")
			if _, err := setUp(t, root, "containerd"); err != nil {
				t.Fatal(err)
			}
			tree{"etc/containerd/config.toml": c.edited}.write(t, root)
			said, err := setUp(t, root, "containerd")
			if err != nil || !strings.HasSuffix(said, "nothing to change\n") {
				t.Fatalf("the second run: %v\n%s", err, said)
			}
			if _, err := setUp(t, root, "containerd", "--undo"); err != nil {
				t.Fatal(err)
			}
			got, err := os.ReadFile(path)
			if string(got) != c.undone || os.IsNotExist(err) != (c.undone == "") {
				t.Errorf("after undo: %q, %v, want %q", got, err, c.undone)
			}
		})
	}
}

// containerd 1 ignores a mirror with an IPv6 address. Setup says so, and does not claim that it works.
func TestIPv6MirrorForContainerd(t *testing.T) {
	root := t.TempDir()
	said, err := setUp(t, root, "containerd", "--mirror-addr", "[::1]:65001")
	if err != nil || !strings.Contains(said, "containerd 1 cannot read the address [::1]:65001") {
		t.Errorf("%v\n%s", err, said)
	}
}

// In a hosts.toml with other settings, an IPv6 address would make containerd 1 ignore these too.
func TestIPv6MirrorKeepsOtherSettings(t *testing.T) {
	files := tree{"etc/containerd/certs.d/_default/hosts.toml": "[host.\"https://cache.example\"]\n"}
	root := t.TempDir()
	files.write(t, root)
	if _, err := setUp(t, root, "containerd", "--mirror-addr", "[::1]:65001"); err == nil || !strings.Contains(err.Error(), "would lose the other settings") {
		t.Errorf("%v", err)
	}
	files.check(t, "after undo", root)
}

// A byte-order mark at the start of any file stays there, as the clients skip it.
func TestByteOrderMark(t *testing.T) {
	const mark = "\uFEFF"
	files := tree{
		"etc/containerd/config.toml":                  mark + "version = 2\n",
		"etc/containerd/certs.d/_default/hosts.toml":  mark + "server = \"https://a.example\"\n",
		"etc/containers/registries.conf.d/meshd.conf": mark + "# ours\n",
	}
	root := t.TempDir()
	files.write(t, root)
	for _, client := range []string{"containerd", "podman"} {
		if _, err := setUp(t, root, client); err != nil {
			t.Fatal(err)
		}
		if said, err := setUp(t, root, client); err != nil || !strings.HasSuffix(said, "nothing to change\n") {
			t.Errorf("the second time: %v\n%s", err, said)
		}
	}
	for path := range files {
		data, err := os.ReadFile(filepath.Join(root, path))
		if err != nil || !strings.HasPrefix(string(data), mark) || !strings.Contains(string(data), blockBegin) || strings.Count(string(data), mark) != 1 {
			t.Errorf("%s: %v\n%q", path, err, data)
		}
	}
	for _, client := range []string{"containerd", "podman"} {
		if _, err := setUp(t, root, client, "--undo"); err != nil {
			t.Fatal(err)
		}
	}
	files.check(t, "after undo", root)
}

// containerd reads no UTF-16, so setup leaves such a file alone and says so.
func TestUTF16IsRefusedForContainerd(t *testing.T) {
	files := tree{"etc/containerd/certs.d/_default/hosts.toml": "\xFF\xFE#\x00\n\x00"}
	root := t.TempDir()
	files.write(t, root)
	if said, err := setUp(t, root, "containerd"); err == nil || !strings.Contains(err.Error(), "hosts.toml:1: ") {
		t.Errorf("%v\n%s", err, said)
	}
	files.check(t, "after undo", root)
}

// If config.toml imports other files, setup sets config_path in the last of all these files that
// has a table of the plugin.
func TestContainerdDropIns(t *testing.T) {
	const (
		main   = "version = 2\nimports = [\"/etc/containerd/conf.d/*.toml\"]\n"
		main3  = "version = 3\nimports = [\"conf.d/*.toml\"]\n"
		nvidia = "[plugins.\"io.containerd.grpc.v1.cri\".containerd]\ndefault_runtime_name = \"nvidia\"\n"
	)
	set := func(dir string) string { return "config_path = \"" + dir + "\"" }
	for name, c := range map[string]struct {
		in    tree // below etc/containerd
		path  string
		value string
	}{
		"no table":         {tree{"config.toml": main, "conf.d/a.toml": "version = 2\n[debug]\nlevel = \"info\"\n"}, "config.toml", "/etc/containerd/certs.d"},
		"a table":          {tree{"config.toml": main, "conf.d/a.toml": "version = 2\n" + nvidia}, "conf.d/a.toml", "/etc/containerd/certs.d"},
		"without version":  {tree{"config.toml": main, "conf.d/a.toml": nvidia}, "conf.d/a.toml", "/etc/containerd/certs.d"},
		"two tables":       {tree{"config.toml": main, "conf.d/a.toml": nvidia, "conf.d/b.toml": nvidia}, "conf.d/b.toml", "/etc/containerd/certs.d"},
		"older version":    {tree{"config.toml": main3, "conf.d/a.toml": "version = 2\n" + nvidia}, "conf.d/a.toml", "/etc/containerd/certs.d"},
		"every file":       {tree{"config.toml": "version = 2\nimports = [\"conf.d/*\"]\n", "conf.d/a.toml": nvidia}, "conf.d/a.toml", "/etc/containerd/certs.d"},
		"another plugin":   {tree{"config.toml": main3, "conf.d/a.toml": "version = 3\n[plugins.'io.containerd.cri.v1.runtime']\nenable_cdi = true\n"}, "config.toml", "/etc/containerd/certs.d"},
		"nested import":    {tree{"config.toml": main, "conf.d/a.toml": "imports = [\"../more.toml\"]\n", "more.toml": nvidia}, "more.toml", "/etc/containerd/certs.d"},
		"hidden directory": {tree{"config.toml": main + "[plugins.\"io.containerd.grpc.v1.cri\".registry]\n" + set("/srv/hosts") + "\n", "conf.d/a.toml": nvidia}, "conf.d/a.toml", "/srv/hosts"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			in := tree{}
			for path, data := range c.in {
				in["etc/containerd/"+path] = data
			}
			in.write(t, root)
			if _, err := setUp(t, root, "containerd"); err != nil {
				t.Fatal(err)
			}
			for path, before := range in {
				data, err := os.ReadFile(filepath.Join(root, path))
				if err != nil {
					t.Fatal(err)
				}
				if path == "etc/containerd/"+c.path {
					doc, err := decodeTOML(path, data)
					if err != nil || lookup(doc, containerdFile{doc: doc}.configPathKeys()...) != c.value {
						t.Errorf("%s lacks %s: %v\n%s", path, c.value, err, data)
					}
				} else if string(data) != before {
					t.Errorf("%s has changed:\n%s", path, data)
				}
			}
			if _, err := os.Stat(filepath.Join(root, c.value, "_default/hosts.toml")); err != nil {
				t.Error(err)
			}
			if said, err := setUp(t, root, "containerd"); err != nil || !strings.HasSuffix(said, "nothing to change\n") {
				t.Errorf("the second run: %v\n%s", err, said)
			}
			if _, err := setUp(t, root, "containerd", "--undo"); err != nil {
				t.Fatal(err)
			}
			in.check(t, "after undo", root)
		})
	}
}

// If config_path has several directories, setup adds the mirror to the one in which it does not
// hide settings in the others.
func TestContainerdWithSeveralDirectories(t *testing.T) {
	config := func(dirs string) string {
		return "version = 3\n[plugins.'io.containerd.cri.v1.images'.registry]\nconfig_path = '" + dirs + "'\n"
	}
	const both = defaultCertsDir + ":" + dockerCertsDir
	for name, c := range map[string]struct {
		dirs   string
		in     tree
		mirror string // the directory with the mirror
		says   string
	}{
		"last":              {"/a:/b", tree{"b/quay.io/hosts.toml": ""}, "b", "config_path has several directories"},
		"a _default before": {"/a:/b", tree{"a/_default/hosts.toml": "server = 'https://a.example'\n"}, "a", ""},
		"certificates":      {"/a:/b", tree{"a/_default/ca.crt": "x"}, "a", ""},
		"an older setup":    {"/a:/b", tree{"a/_default/hosts.toml": hostsBlock}, "b", ""},
		"the default":       {both, nil, "etc/containerd/certs.d", ""},
		"default, in use":   {both, tree{"etc/docker/certs.d/lab.example/ca.crt": "x"}, "etc/docker/certs.d", "lab.example overrides _default"},
		"not set":           {"", tree{"etc/docker/certs.d/lab.example/ca.crt": "x"}, "etc/containerd/certs.d", "containerd does not read"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			tree{"etc/containerd/config.toml": config(c.dirs)}.write(t, root)
			c.in.write(t, root)
			said, err := setUp(t, root, "containerd", "--mirrors-from=/a")
			if err != nil || !strings.Contains(said, c.says) {
				t.Fatalf("%v, want %q:\n%s", err, c.says, said)
			}
			for _, dir := range []string{"a", "b", "etc/containerd/certs.d", "etc/docker/certs.d"} {
				data, _ := os.ReadFile(filepath.Join(root, dir, "_default/hosts.toml"))
				if strings.Contains(string(data), strings.TrimPrefix(hostsBlock, blockBegin)) != (dir == c.mirror) {
					t.Errorf("%s/_default/hosts.toml is %q", dir, data)
				}
				if dir != c.mirror && exists(filepath.Join(root, dir, "_default")) {
					t.Errorf("%s/_default is left", dir)
				}
			}
			if _, err := setUp(t, root, "containerd", "--undo"); err != nil {
				t.Fatal(err)
			}
			if files, err := os.ReadDir(filepath.Join(root, c.mirror, "_default")); err == nil && len(files) == 0 {
				t.Error("undo leaves an empty _default")
			}
		})
	}
}

// podAddr is not the default, at which a pod would look for another program on this machine.
const podAddr = "127.0.0.1:700"

var podBlock = strings.Replace(hostsBlock, onLoopback, podAddr, 1)

// A pod keeps the mirror in hosts.toml for as long as it runs.
func TestContainerdUntilStopped(t *testing.T) {
	root := t.TempDir()
	hosts := filepath.Join(root, "etc/containerd/certs.d/_default/hosts.toml")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	c := containerdCommand{common: common{MirrorAddr: podAddr, Root: root}, CertsDir: "/etc/containerd/certs.d", UntilStopped: true}
	reader, writer := io.Pipe()
	go func() {
		ended <- c.Run(ctx, cli.Streams{Out: writer, Err: writer})
		writer.Close()
	}()
	out := bufio.NewScanner(reader)
	for out.Scan() && out.Text() != "no restart needed" { // the last line that setup prints
	}
	if got, err := os.ReadFile(hosts); err != nil || string(got) != podBlock {
		t.Errorf("while it runs: %v\n%s", err, got)
	}
	stop()
	for out.Scan() {
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Dir(hosts)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after it has stopped: %v", err)
	}
}

// Some systems remove files of others from containerd's directory. The pod writes its own again.
func TestContainerdSetupComesBack(t *testing.T) {
	root := t.TempDir()
	hosts := filepath.Join(root, "etc/containerd/certs.d/_default/hosts.toml")
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		c := containerdCommand{common: common{MirrorAddr: podAddr, Root: root}, CertsDir: "/etc/containerd/certs.d", UntilStopped: true}
		ended := make(chan error)
		go func() { ended <- c.Run(ctx, cli.Streams{Out: io.Discard, Err: io.Discard}) }()
		synctest.Wait()
		if err := os.RemoveAll(filepath.Dir(hosts)); err != nil {
			t.Error(err)
		}
		time.Sleep(keepInterval)
		synctest.Wait()
		if got, err := os.ReadFile(hosts); err != nil || string(got) != podBlock {
			t.Errorf("after it was removed: %v\n%s", err, got)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestConfigOfTheRunningContainerd(t *testing.T) {
	for line, want := range map[string]string{
		"containerd":                    defaultContainerdConfig,
		"containerd -c /etc/other.toml": "/etc/other.toml",
		"containerd --config /var/run/docker/containerd/containerd.toml": defaultContainerdConfig,
	} {
		if got := configInUse([]daemons.Args{strings.Fields(line)}, defaultContainerdConfig); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestPodKeepsTheLoginOfItsHost(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{"etc/containerd/certs.d/lab.test/ca.crt": "x"})
	if _, err := setUp(t, h.root, "containerd", "--registry", "harbor.test", "--credentials", h.login); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	c := containerdCommand{common: common{MirrorAddr: podAddr, Root: h.root}, CertsDir: defaultCertsDir, UntilStopped: true}
	if err := c.Run(ctx, cli.Streams{Out: io.Discard, Err: io.Discard}); err != nil {
		t.Fatal(err)
	}
	for registry, want := range map[string]bool{"harbor.test": true, "lab.test": false, defaultFolder: false} {
		if got := exists(filepath.Join(h.root, defaultCertsDir, registry, hostsFile)); got != want {
			t.Errorf("%s has a hosts.toml: %v, want %v", registry, got, want)
		}
	}
}

func TestPodFollowsARenamedCertificate(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, defaultCertsDir, "lab.test")
	tree{"ca.crt": "x"}.write(t, dir)
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		c := containerdCommand{common: common{MirrorAddr: podAddr, Root: root}, CertsDir: defaultCertsDir, UntilStopped: true}
		ended := make(chan error)
		go func() { ended <- c.Run(ctx, cli.Streams{Out: io.Discard, Err: io.Discard}) }()
		synctest.Wait()
		if err := os.Rename(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "new.crt")); err != nil {
			t.Error(err)
		}
		time.Sleep(keepInterval)
		synctest.Wait()
		got, err := os.ReadFile(filepath.Join(dir, hostsFile))
		if !strings.Contains(string(got), `ca = ["meshd-new.crt.copy"]`) || !strings.Contains(string(got), podAddr) {
			t.Errorf("after the renaming: %v\n%s", err, got)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
