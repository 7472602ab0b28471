package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/fileperm/permtest"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/config"
)

// runDoctor returns the results of /v1/doctor by their field What. If several results have the
// same What, it returns the worst.
func (n *testNode) runDoctor(t *testing.T) map[string]doctor.Check {
	t.Helper()
	code, body := get(t, n.adminURL("/v1/doctor"))
	var list []doctor.Check
	if err := json.Unmarshal(body, &list); code != 200 || err != nil {
		t.Fatalf("%d %s", code, body)
	}
	out := make(map[string]doctor.Check)
	for _, c := range list {
		if bad := c.Level == doctor.Warn || c.Level == doctor.Fail; bad != (c.Do != "") || c.Found == "" {
			t.Errorf("want Do with a warning or failure, and only there: %+v", c)
		}
		if out[c.What].Level != doctor.Fail {
			out[c.What] = c
		}
	}
	return out
}

func levels(checks map[string]doctor.Check) map[string]doctor.Level {
	out := make(map[string]doctor.Level)
	for what, c := range checks {
		out[what] = c.Level
	}
	return out
}

// expectLevels compares the levels of checks. A check that is not in want must be OK or Skipped.
func expectLevels(t *testing.T, checks map[string]doctor.Check, want map[string]doctor.Level) {
	t.Helper()
	for what, c := range checks {
		w := want[what]
		if c.Level != w && (w != "" || c.Level != doctor.OK && c.Level != doctor.Skipped) {
			t.Errorf("%s: %+v, want %q", what, c, w)
		}
	}
	for what := range want {
		if checks[what].What == "" {
			t.Errorf("%s was not checked: %v", what, levels(checks))
		}
	}
}

func TestDoctorOnHealthyNodes(t *testing.T) {
	reg := origintest.Start(t)
	key := newKey(t)
	config := func() config.Config {
		c := testConfig(t, key)
		if err := os.Chmod(c.DataDir, 0o700); err != nil {
			t.Fatal(err)
		}
		c.Mirror.DefaultRegistry = "registry.test"
		c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
		c.Zone = "fra1"
		return c
	}
	c := config()
	c.Seed = true
	a := launch(t, c, nil)
	c = config()
	c.P2P.Bootstrap = []string{a.peerAddr(t)}
	b := launch(t, c, nil)
	eventually(t, "both nodes to connect", func() bool { return a.mesh.topology.Connected() == 1 && b.mesh.topology.Connected() == 1 })
	expectLevels(t, a.runDoctor(t), map[string]doctor.Level{"ports from outside": doctor.OK})
	checks := b.runDoctor(t)
	expectLevels(t, checks, map[string]doctor.Level{
		"node": doctor.OK, "mesh key": doctor.OK, "peers": doctor.OK, "bootstrap": doctor.OK, "ports": doctor.OK, "disk": doctor.OK, "data dir": doctor.OK,
		"zone": doctor.OK, "seeds": doctor.OK, "registry registry.test": doctor.OK, "ports from outside": doctor.OK,
	})
	if got := checks["seeds"].Found; !strings.Contains(got, "1 in fra1") {
		t.Errorf("seeds: %q", got)
	}
}

func TestDoctorOnAMisconfiguredNode(t *testing.T) {
	t.Parallel()
	unused := testkit.ClosedPort(t)
	c := testConfig(t, newKey(t))
	keyDir := permtest.SharedDir(t)
	if err := os.Rename(c.P2P.MeshKey, filepath.Join(keyDir, "mesh.key")); err != nil {
		t.Fatal(err)
	}
	c.P2P.MeshKey, c.DataDir = filepath.Join(keyDir, "mesh.key"), filepath.Join(keyDir, "data")
	if err := os.Mkdir(c.DataDir, 0o700); err != nil {
		t.Fatal(err)
	}
	c.P2P.Bootstrap = []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", unused.Port)}
	c.Mirror.DefaultRegistry = "registry.test"
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: "http://" + unused.String()}}
	c.ZoneFrom = "file:" + filepath.Join(c.DataDir, "none")
	if err := os.WriteFile(filepath.Join(c.DataDir, config.ZoneFile), []byte("fra1\n"), 0o600); err != nil {
		t.Fatal(err) // with a known zone the node starts without waiting for the mesh
	}
	n := launch(t, c, nil)
	if err := errors.Join(os.Chmod(c.P2P.MeshKey, 0o644), os.Chmod(c.DataDir, 0o777)); err != nil {
		t.Fatal(err)
	}
	checks := n.runDoctor(t)
	expectLevels(t, checks, map[string]doctor.Level{
		"mesh key": doctor.Fail, "data dir": doctor.Warn, "zone source": doctor.Warn, "registry registry.test": doctor.Fail,
	})
	if err := os.Remove(n.path(config.IdentityFile)); err != nil {
		t.Fatal(err)
	}
	if got := n.runDoctor(t)["data dir"]; got.Level != doctor.Fail {
		t.Errorf("without an identity: %+v", got)
	}
}

// closedPort is a socket that others look for at a port where nothing listens, as behind a firewall.
type closedPort struct {
	sockets.Socket
	addr net.Addr
}

func (c closedPort) Addr() net.Addr { return c.addr }

func TestDoctorFindsClosedPorts(t *testing.T) {
	key := newKey(t)
	open := launch(t, testConfig(t, key), nil)
	c := testConfig(t, key)
	c.P2P.Bootstrap = []string{open.peerAddr(t)}
	p := newProcess(c)
	p.listenFor(t, "data-addr")
	nobody, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody.Close()
	p.sockets["data-addr"] = closedPort{p.sockets["data-addr"], nobody.Addr()}
	closed := launchProcess(t, p, nil)
	eventually(t, "both nodes to connect", func() bool { return open.mesh.topology.Connected() == 1 && closed.mesh.topology.Connected() == 1 })
	port := fmt.Sprint("TCP port ", nobody.Addr().(*net.TCPAddr).Port)
	if got := closed.runDoctor(t)["ports from outside"]; got.Level != doctor.Fail || !strings.Contains(got.Found, port+" of this host closed") || !strings.Contains(got.Do, port) {
		t.Errorf("behind the firewall: %+v", got)
	}
	if got := open.runDoctor(t)["ports of others"]; got.Level != doctor.Warn || !strings.Contains(got.Found, port+" closed on") {
		t.Errorf("another host: %+v", got)
	}
	for name, n := range map[string]*testNode{"behind the firewall": closed, "another host": open} {
		var r fleet.Report
		if code, body := get(t, n.adminURL("/v1/fleet")); code != 200 || json.Unmarshal(body, &r) != nil || len(r.Hosts) != 2 {
			t.Fatalf("%d %s", code, body)
		}
		// The host in trouble comes first, whoever is asked.
		if h := r.Hosts[0]; h.PeerID != closed.mesh.host.ID().String() || !strings.Contains(strings.Join(h.Trouble, ""), port+" cannot be reached") || len(r.Hosts[1].Trouble) > 0 {
			t.Errorf("fleet, %s: %+v", name, r.Hosts)
		}
	}
}
