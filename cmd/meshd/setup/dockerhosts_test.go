package setup

import (
	"io"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
)

func TestDockerKeepsItsOwnSettings(t *testing.T) {
	const (
		daemonFile, defaultFile = "etc/docker/daemon.json", "etc/docker/certs.d/_default/hosts.toml"
		hubFile, caFile         = "etc/docker/certs.d/docker.io/hosts.toml", "etc/docker/certs.d/_default/ca.crt"
		onlyMeshd               = "{\n  \"registry-mirrors\": [\"http://127.0.0.1:16\"]\n}\n"
		cache, both             = `{"registry-mirrors": ["https://cache"]}`, `{"registry-mirrors": ["http://127.0.0.1:16", "https://cache"]}`
	)
	withCache := func(more string) string {
		return strings.Replace(hostsBlock, blockEnd, "[host.\"https://cache\"]\n  capabilities = [\"pull\", \"resolve\"]\n"+more+blockEnd, 1)
	}
	flags := func(line string) daemons.Docker { return daemons.Docker{Args: strings.Fields(line)} }
	for name, row := range map[string]struct {
		daemon  daemons.Docker
		in, out tree
		earlier tree // what an earlier setup has written
	}{
		"version 29.1": {
			daemon: daemons.Docker{Version: "29.1.3"},
			out:    tree{defaultFile: strings.Replace(hostsBlock, `"resolve"`, `"resolve", "referrers"`, 1)},
		},
		"an insecure network": {daemon: daemons.Docker{Insecure: []string{"10.0.0.0/8"}}, earlier: tree{defaultFile: hostsBlock}, out: tree{daemonFile: onlyMeshd}},
		"a mirror as a flag": {
			daemon: flags("--registry-mirror=https://cache"), earlier: tree{daemonFile: onlyMeshd, daemonFile + backupSuffix: ""},
			out: tree{defaultFile: hostsBlock, hubFile: withCache("")},
		},
		"an insecure mirror as a flag": {
			daemon: flags("--registry-mirror https://cache --insecure-registry cache"), out: tree{defaultFile: hostsBlock, hubFile: withCache("  skip_verify = true\n[host.\"http://cache\"]\n  capabilities = [\"pull\", \"resolve\"]\n")},
		},
		"another file": {
			daemon: daemons.Docker{Args: daemons.Args{"--config-file=/other.json"}, Mirrors: []string{"https://cache/"}},
			out:    tree{defaultFile: hostsBlock, hubFile: withCache("")},
		},
		"a mirror and certificates in _default": {in: tree{daemonFile: cache, caFile: "x"}, out: tree{daemonFile: both, caFile: "x"}},
		"the user's file for Docker Hub": {
			in: tree{daemonFile: cache, hubFile: "# mine"}, out: tree{daemonFile: both, hubFile: "# mine", defaultFile: hostsBlock},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := dockerCommand{common: common{Root: t.TempDir(), MirrorAddr: "127.0.0.1:16"}}
			h, _ := c.host()
			row.in.write(t, c.Root)
			row.earlier.write(t, c.Root)
			for _, when := range []string{"after setup", "after the second setup"} {
				if err := c.setUp(t.Context(), cli.Streams{Out: io.Discard}, h, row.daemon); err != nil {
					t.Fatal(err)
				}
				row.out.check(t, when, c.Root)
			}
			said, err := setUp(t, c.Root, "docker", "--undo") // without an answer of the daemon
			if err != nil || strings.Contains(said, "systemctl restart docker") != (row.out[daemonFile] != "") {
				t.Errorf("undo: %v\n%s", err, said)
			}
			row.in.check(t, "after undo", c.Root)
			if exists(h.path(filepath.Dir(hubFile))) != (row.in[hubFile] != "") {
				t.Error("undo does not restore the folder of Docker Hub")
			}
		})
	}
}

func TestDaemonJSONChangesOnlyIfDockerNeedsIt(t *testing.T) {
	const cache, hubDir = `{"registry-mirrors": ["https://cache.test"]}`, "etc/docker/certs.d/docker.io/"
	current := daemons.Docker{Version: "29.8.0"}
	for name, row := range map[string]struct {
		daemon daemons.Docker
		files  tree
		needed bool
	}{
		"containerd's store":        {daemon: current, files: tree{daemonJSON: "{}"}},
		"the user's mirror":         {daemon: current, files: tree{daemonJSON: cache}, needed: true},
		"an insecure network":       {daemon: current, files: tree{daemonJSON: `{"insecure-registries": ["10.0.0.0/8"]}`}},
		"the user's folder":         {daemon: current, files: tree{daemonJSON: "{}", hubDir + "ca.crt": "x"}, needed: true},
		"a mirror, and CAs for all": {daemon: current, files: tree{daemonJSON: cache, "etc/docker/certs.d/_default/ca.crt": "x"}, needed: true},
		"the classic store":         {daemon: daemons.Docker{Version: "29.8.0", ClassicStore: true}, needed: true},
		"version 27":                {daemon: daemons.Docker{Version: "27.5.1"}, needed: true},
		"no response":               {daemon: daemons.Docker{Installed: "29.8.0"}, needed: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newDockerHost(t, row.daemon, row.files)
			before := h.files()
			said := h.setup("")
			if changed := h.files()[daemonJSON] != before[daemonJSON]; changed != row.needed || strings.Contains(said, "then: ") != row.needed {
				t.Errorf("setup said:\n%s", said)
			}
			if r := h.route("docker.io"); !row.needed && r.PublicWay.MissesMesh() {
				t.Error(r)
			}
			if again := h.setup(""); !strings.HasSuffix(again, "nothing to change\n") {
				t.Errorf("the second setup said:\n%s", again)
			}
			if h.setup("--undo"); !maps.Equal(before, h.files()) {
				t.Errorf("after undo: %q", h.files())
			}
		})
	}
}

func TestEarlierEntryInDaemonJSONStaysUntilUndo(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{Installed: "29.8.0"}, tree{daemonJSON: `{"registry-mirrors": ["https://cache.test"]}`})
	before := h.files()
	h.setup("")
	h.daemon.Version = "29.8.0"
	if said := h.setup(""); !strings.HasSuffix(said, "nothing to change\n") {
		t.Errorf("setup said:\n%s", said)
	}
	if h.setup("--undo"); !maps.Equal(before, h.files()) {
		t.Errorf("after undo: %q", h.files())
	}
}

func TestSetupSaysWhenBuildsNeedARestart(t *testing.T) {
	for history, hasBuilt := range map[string]bool{"_version": false, "_records_version": true} {
		data := t.TempDir()
		tree{"buildkit/history_c8d.db": history}.write(t, data)
		h := newDockerHost(t, daemons.Docker{Version: "29.8.0", DataDir: data}, nil)
		for _, step := range []struct {
			flags string
			note  bool
		}{{"", hasBuilt}, {"", false}, {harborLogin, hasBuilt}, {"--undo", hasBuilt}, {harborProxy, false}} {
			said := h.setup(step.flags)
			if strings.Contains(said, "note: builds need a restart") != step.note || step.note && strings.Contains(said, "then: ") {
				t.Errorf("%s, setup %s:\n%s", history, step.flags, said)
			}
		}
	}
}
