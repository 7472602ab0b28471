package node

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

// copyHost returns the configuration of a host that is a copy of the one where c ran, with another
// machine id unless sameMachine is set.
func copyHost(t *testing.T, c config.Config, sameMachine bool) config.Config {
	t.Helper()
	from := c.DataDir
	c.DataDir = t.TempDir()
	if err := os.CopyFS(c.DataDir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(c.DataDir, config.IdentityFile), 0o600); err != nil {
		t.Fatal(err)
	}
	if !sameMachine {
		if err := os.WriteFile(filepath.Join(c.DataDir, config.MachineFile), []byte("the original\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// statusNow returns the status of a node that may restart. It is empty if the restart has cut off
// the request.
func (n *testNode) statusNow(t *testing.T) (s api.Status) {
	t.Helper()
	resp, err := http.Get(n.adminURL("/v1/status"))
	if err != nil {
		return api.Status{}
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		t.Fatalf("status %d: %v", resp.StatusCode, err)
	}
	return s
}

// A copy of a host gets an identity of its own when it meets the original, directly or through
// another member, and joins the mesh with it.
func TestCopiedHostGetsItsOwnIdentity(t *testing.T) {
	key := newKey(t)
	c := testConfig(t, key)
	c.Zone = "z1"
	first := launch(t, c, nil)
	first.stop()
	copied := copyHost(t, c, false)
	original := launch(t, c, nil)
	third := testConfig(t, key)
	third.Zone, third.P2P.Bootstrap = "z1", []string{original.peerAddr(t)}
	member := launch(t, third, nil)
	eventually(t, "the member to join", func() bool { return member.mesh.topology.Connected() == 1 })
	for _, row := range []struct{ name, bootstrap string }{
		{"meets the original", original.peerAddr(t)},
		{"meets a member that knows the original", member.peerAddr(t)},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := copyHost(t, copied, false)
			c.P2P.Bootstrap = []string{strings.Split(row.bootstrap, "/p2p/")[0]}
			n := launchWithRestarts(t, c)
			eventually(t, "another identity, and both others", func() bool {
				s := n.statusNow(t)
				return s.PeerID != original.mesh.host.ID().String() && s.Peers == 2
			})
			n.stop()
			now, err := os.ReadFile(filepath.Join(c.DataDir, config.MachineFile))
			if err != nil || strings.TrimSpace(string(now)) != machine() {
				t.Errorf("the new identity is not noted as that of this machine: %q, %v", now, err)
			}
		})
	}
	if got := original.twins.found(); got != "" {
		t.Errorf("the original takes %s for a copy", got)
	}
}

// A host that changes its machine id, or is restored to other hardware, keeps its identity while no
// other host has it. Its own address in --bootstrap is no other host.
func TestHostKeepsItsIdentity(t *testing.T) {
	c := testConfig(t, newKey(t))
	first := launch(t, c, nil)
	id := first.mesh.host.ID()
	first.stop()
	c = copyHost(t, c, false)
	var own string
	n := launch(t, c, func(n *node) { own = n.mesh.host.Network().ListenAddresses()[0].String() })
	if n.twins.isTwin(t.Context(), strings.Replace(strings.TrimPrefix(own, "/ip4/"), "/tcp/", ":", 1)) {
		t.Error("a node takes itself for its copy")
	}
	if got := n.mesh.host.ID(); got != id || !n.identity.copied {
		t.Errorf("identity %s, was %s; copied %t", got, id, n.identity.copied)
	}
}

// The first start of this version notes the machine of an identity that an older version made.
func TestIdentityOfAnOlderVersion(t *testing.T) {
	c := testConfig(t, "")
	first := launch(t, c, nil)
	first.stop()
	path := filepath.Join(c.DataDir, config.MachineFile)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	n := launch(t, c, nil)
	if n.mesh.host.ID() != first.mesh.host.ID() || n.identity.copied {
		t.Errorf("identity %s, was %s; copied %t", n.mesh.host.ID(), first.mesh.host.ID(), n.identity.copied)
	}
	if text, err := os.ReadFile(path); err != nil || strings.TrimSpace(string(text)) != machine() {
		t.Errorf("noted %q, %v", text, err)
	}
}

// If nothing tells which of two hosts is the copy, both keep their identity, and doctor names it.
func TestTwoHostsWithOneIdentity(t *testing.T) {
	t.Parallel()
	c := testConfig(t, newKey(t))
	first := launch(t, c, nil)
	first.stop()
	twin := copyHost(t, c, true)
	original := launch(t, c, nil)
	twin.P2P.Bootstrap = []string{strings.Split(original.peerAddr(t), "/p2p/")[0]}
	n := launch(t, twin, nil)
	eventually(t, "the other host to be found", func() bool { return n.api.Twin() != "" })
	if n.mesh.host.ID() != original.mesh.host.ID() {
		t.Error("the identity has changed")
	}
}
