package setup

import (
	"io"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
)

const (
	onLoopback     = "127.0.0.1:16"
	onHostLoopback = "10.0.2.2:16"
)

func TestSetupFindsTheAddressForRootlessDocker(t *testing.T) {
	for name, row := range map[string]struct {
		daemon           daemons.Docker
		given, want, err string
	}{
		"the host's network":            {daemons.Docker{Network: daemons.HostNetwork}, onLoopback, onLoopback, ""},
		"the host's network, 10.0.2.2":  {daemons.Docker{Network: daemons.HostNetwork}, onHostLoopback, onLoopback, ""},
		"its own network":               {daemons.Docker{Network: daemons.OwnNetwork}, "localhost:7000", "10.0.2.2:7000", ""},
		"its own network, IPv6":         {daemons.Docker{Network: daemons.OwnNetwork}, "[::1]:16", onHostLoopback, ""},
		"its own network, another host": {daemons.Docker{Network: daemons.OwnNetwork}, "192.0.2.7:65001", "192.0.2.7:65001", ""},
		"a closed network":              {daemons.Docker{Network: daemons.ClosedNetwork}, onLoopback, "", "DISABLE_HOST_LOOPBACK=false"},
		"a closed network, 10.0.2.2":    {daemons.Docker{Network: daemons.ClosedNetwork}, onHostLoopback, onHostLoopback, ""},
		"no rootless docker":            {daemons.Docker{Installed: "28.0.0"}, onLoopback, "", "with sudo"},
		"stopped, version 28":           {daemons.Docker{Installed: "28.0.0"}, onHostLoopback, onHostLoopback, ""},
		"stopped, version 29.5":         {daemons.Docker{Installed: "29.5.0"}, onHostLoopback, "", "start it first"},
	} {
		h := host{root: "/", addr: row.given, local: row.given}
		err := h.checkRootless(row.daemon, io.Discard)
		h = h.forRootless(row.daemon.Network)
		switch {
		case row.err != "":
			if err == nil || !strings.Contains(err.Error(), row.err) {
				t.Errorf("%s: %v, want %q", name, err, row.err)
			}
		case err != nil || h.addr != row.want || h.local != strings.Replace(row.given, hostLoopback, "127.0.0.1", 1):
			t.Errorf("%s: %+v, %v", name, h, err)
		}
	}
}

func TestRootlessSetupReplacesTheAddressOfTheOtherNetwork(t *testing.T) {
	root := t.TempDir()
	users := tree{daemonJSON: `{"debug": true}`}
	users.write(t, root)
	run := func(network daemons.Network, undo bool) {
		h := host{root: root, addr: onLoopback, local: onLoopback}.forRootless(network)
		install := dockerInstalls(h, 0)[0]
		install.rootless = true
		edits, err := (&common{Undo: undo}).edits(newDockerSetup(h, install, daemons.Docker{}).mirrorParts(record{}, record{}, layer{}, io.Discard))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range edits {
			if err := e.write(); err != nil {
				t.Fatal(err)
			}
		}
	}
	run(daemons.OwnNetwork, false)
	run(daemons.HostNetwork, false)
	tree{
		daemonJSON:                               `{"debug": true,"registry-mirrors": ["http://127.0.0.1:16"]}`,
		"etc/docker/certs.d/_default/hosts.toml": hostsBlock,
	}.check(t, "after the upgrade", root)
	run(daemons.OwnNetwork, true)
	users.check(t, "after undo", root)
}
