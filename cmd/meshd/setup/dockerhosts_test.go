package setup

import (
	"io"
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
		onlyMeshd               = "{\n  \"registry-mirrors\": [\"http://127.0.0.1:65001\"]\n}\n"
		cache, both             = `{"registry-mirrors": ["https://cache"]}`, `{"registry-mirrors": ["http://127.0.0.1:65001", "https://cache"]}`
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
			out:    tree{daemonFile: onlyMeshd, defaultFile: strings.Replace(hostsBlock, `"resolve"`, `"resolve", "referrers"`, 1)},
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
			c := dockerCommand{common: common{Root: t.TempDir(), MirrorAddr: "127.0.0.1:65001"}}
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
