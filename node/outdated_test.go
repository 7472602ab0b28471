package node

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/mirror/origin/logins"
	"github.com/meshd-project/meshd/seed/tunnel"
)

func TestProtocolsHaveTheVersionInTheirIDs(t *testing.T) {
	exempt := []string{tunnel.Protocol, logins.Protocol, "/meshd/revoked/1", "/meshd/swarm/"}
	c := testConfig(t, newKey(t))
	c.Seed, c.Seeds.Tunnel = true, true
	n := launch(t, c, nil)
	versioned := 0
	for _, p := range n.mesh.host.Mux().Protocols() {
		switch id := string(p); {
		case !strings.HasPrefix(id, "/meshd/"), slices.Contains(exempt, id):
		case path.Base(id) == meshproto.Version:
			versioned++
		default:
			t.Errorf("nodes of another version can use %s", id)
		}
	}
	if versioned == 0 {
		t.Error("the node serves no protocol")
	}
}

func TestOutdatedNodeIsTrustedOnlyAfterItsUpgrade(t *testing.T) {
	key := newKey(t)
	first := launch(t, testConfig(t, key), nil)
	c := testConfig(t, key)
	c.P2P.Bootstrap = []string{first.peerAddr(t)}
	m := launch(t, c, nil).mesh
	id, trusted := first.mesh.host.ID(), tagPeers{[]string{tagPeersBootstrap}, m}
	isUsable := func() bool { return slices.Contains(trusted.usable(t.Context()), id) }
	eventually(t, "the node to be trusted", func() bool { return m.topology.Connected() == 1 && isUsable() })

	// A late identify message of the node would overwrite the version, so it is set before each check.
	eventually(t, "the node to be left out", func() bool {
		return m.host.Peerstore().Put(id, "ProtocolVersion", "meshd/9") == nil && !isUsable()
	})

	if err := m.host.Network().ClosePeer(id); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node to be taken back", func() bool { return m.topology.Connected() == 1 && isUsable() })
}
