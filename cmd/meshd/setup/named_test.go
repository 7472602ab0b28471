package setup

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
)

var routeRows = regexp.MustCompile(`(?m)^\S+ +(mesh|bypass) .*`)

// Whatever the order of the commands, --dry-run tells what setup does, a plain setup keeps it, only
// root gets a password, and --undo restores every byte and mode.
func TestAnyOrderOfSetupsCanBeUndone(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			pick := func(values ...string) string { return values[random.IntN(len(values))] }
			files := tree{
				daemonJSON: pick("", "{}\n", `{"insecure-registries": ["lab.test:5000"]}`, `{"registry-mirrors": ["https://cache.test"]}`,
					"\uFEFF{\r\n \"proxies\": { \"https-proxy\": \"http://"+robot+"@proxy.test\" } ,\r\n \"debug\": true\r\n}"),
				harborDir + "ca.crt":                       pick("", "x"),
				harborDir + hostsFile:                      pick("", "", "server = 'https://harbor.test'\n", "[host.'https://harbor.test']\nca = 'ca.crt'\n"),
				"etc/docker/certs.d/lab.test_5000_/ca.crt": pick("", "", "x"),
			}
			maps.DeleteFunc(files, func(_, text string) bool { return text == "" })
			h := newDockerHost(t, daemons.Docker{Installed: pick("20.10.24", "29.8.0")}, files)
			before := h.files()
			private := map[string]bool{}
			for range 4 {
				registry, way := pick("harbor.test", "lab.test:5000", "docker.io"), pick("", "--proxy", "--credentials FILE", "--undo")
				if h.checkStep(before, "--registry "+registry+" "+way) && way != "" {
					private[registry] = way != "--undo"
				}
				for registry, want := range private {
					if got := h.route(registry); got.PrivateWay.MissesMesh() == want {
						t.Fatal(got)
					}
				}
			}
			h.setup("--undo")
			if after := h.files(); !maps.Equal(before, after) {
				t.Errorf("before: %q\nafter:  %q", before, after)
			}
		})
	}
}

// checkStep runs one setup, and reports whether it has succeeded. users are the files before any
// setup.
func (h *dockerHost) checkStep(users tree, flags string) bool {
	t, before := h.t, h.files()
	planned, _ := h.try(flags + " --dry-run")
	if !maps.Equal(before, h.files()) {
		t.Fatal("--dry-run has changed files")
	}
	said, err := h.try(flags)
	t.Log(flags, err)
	if err != nil {
		if !strings.Contains(err.Error(), "decides which CAs") || !maps.Equal(before, h.files()) {
			t.Fatal(err)
		}
		return false
	}
	hasSecret := func(text string) bool { return strings.Contains(text, robot) || strings.Contains(text, encodedRobot) }
	if hasSecret(said) {
		t.Errorf("the output has a password:\n%s", said)
	}
	for path, file := range h.files() {
		isClosed := strings.HasPrefix(file, "-rw------- ") && !strings.HasSuffix(path, backupSuffix)
		if hasSecret(file) && !isClosed && !hasSecret(users[strings.TrimSuffix(path, backupSuffix)]) {
			t.Errorf("%s gives a password away: %s", path, file)
		}
	}
	if strings.Contains(flags, "--undo") {
		return true
	}
	if fmt.Sprint(routeRows.FindAllString(planned, -1)) != fmt.Sprint(routeRows.FindAllString(said, -1)) {
		t.Errorf("--dry-run said:\n%s\nsetup said:\n%s", planned, said)
	}
	if again := h.setup(""); !strings.HasSuffix(again, "nothing to change\n") {
		t.Errorf("a plain setup afterwards:\n%s", again)
	}
	return true
}

func TestUnsafeSetupsAreRefused(t *testing.T) {
	for name, row := range map[string]struct {
		daemon      daemons.Docker
		files       tree
		link        string // to Harbor's folder
		flags, want string
	}{
		"a mirror on another host": {flags: harborLogin + " --mirror-addr 10.0.0.1:65001", want: "only to a loopback address"},
		"a shared folder":          {files: tree{harborDir + "ca.crt": "x"}, link: "other.test", flags: harborLogin, want: "another registry would get the login"},
		"the classic store":        {daemon: daemons.Docker{ClassicStore: true}, flags: harborLogin, want: harborProxy},
		"both ways":                {flags: harborLogin + " --proxy", want: "choose either"},
		"no registry":              {flags: "--credentials FILE", want: "needs --registry"},
		"all registries":           {flags: "--registry _default --credentials FILE", want: "want HOST"},
		"a path":                   {flags: "--registry ../x", want: "want HOST"},
		"CAs in _default":          {files: tree{"etc/docker/certs.d/_default/ca.crt": "x"}, flags: harborLogin, want: "cp -aL"},
		"a proxy in flags":         {daemon: daemons.Docker{Args: daemons.Args{"--https-proxy=http://p"}}, flags: harborProxy, want: "flags for a proxy"},
		"a registry on loopback":   {files: tree{"etc/hosts": "127.0.1.1 a harbor.test\n"}, flags: harborProxy, want: "on this host's loopback"},
		"no restart since an undo": {daemon: daemons.Docker{EnvProxy: clientsetup.Proxy{HTTPS: "127.0.0.1:16"}}, flags: harborProxy, want: "restart docker"},
		"a password as the file":   {flags: "--registry harbor.test --credentials " + robot, want: "not the password itself"},
		"no node":                  {flags: harborProxy + " --data-dir /none", want: "ca.crt does not exist"},
		"no proxy to copy":         {flags: "--copy-proxy", want: "finds no proxy"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newDockerHost(t, row.daemon, row.files)
			if row.link != "" {
				if err := os.Symlink("harbor.test", filepath.Join(h.root, dockerCertsDir, row.link)); err != nil {
					t.Fatal(err)
				}
			}
			before := h.files()
			if _, err := h.try(row.flags); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
			if !maps.Equal(before, h.files()) {
				t.Error("files have changed")
			}
		})
	}
}

func TestNodeTakesOverTheCompanysProxy(t *testing.T) {
	company := clientsetup.Proxy{HTTPS: "http://proxy.example:3128", NoProxy: ".test, .corp"}
	for version, file := range map[string]string{"20.10.24": dropInFile[1:], "29.8.0": daemonJSON} {
		h := newDockerHost(t, daemons.Docker{Installed: version, EnvProxy: company}, nil)
		if said := h.setup(harborProxy); !strings.HasSuffix(said, "systemctl restart docker\n") {
			t.Errorf("%s: %s", version, said)
		}
		h.daemon.EnvProxy = clientsetup.Proxy{HTTPS: "http://127.0.0.1:16"} // as after a restart
		h.setup("--proxy --registry lab.test")
		if got := h.files()[file]; !strings.Contains(got, `localhost,169.254.0.0/16,.corp"`) {
			t.Errorf("%s: %s", file, got)
		}
		got, err := clientsetup.ReadAll(filepath.Join(h.root, clientsetup.DefaultDir))
		if err != nil || got.Proxy != company || fmt.Sprint(got.Proxied) != "[harbor.test lab.test]" {
			t.Errorf("%s: the node gets %+v, %v", version, got, err)
		}
	}
}

func TestCAInstallCountsDespiteSetupsHostsFile(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, tree{harborDir + "ca.crt": "x"})
	h.setup("")
	for _, want := range []int{2, 0} { // for the registry, and for the tokens of builds
		c := caInstall{caDir: caDir{filepath.Join(h.root, "var/lib/meshd")}, Docker: []string{"harbor.test"}, Undo: want == 0, Root: h.root}
		err := c.Run(t.Context(), cli.Streams{Out: io.Discard})
		if got := h.files()[harborDir+hostsFile]; err != nil || strings.Count(got, caName) != want {
			t.Errorf("%v, want the node's CA %d times in:\n%s", err, want, got)
		}
	}
}
