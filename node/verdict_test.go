package node

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/mesh/reach"
)

func (n *testNode) checkedStatus(t *testing.T) (s api.Status) {
	t.Helper()
	if code, body := get(t, n.adminURL("/v1/status?check=true")); code != 200 || json.Unmarshal(body, &s) != nil {
		t.Fatalf("%d %s", code, body)
	}
	return s
}

// launchPeers starts a mesh of a first node and some others.
func launchPeers(t *testing.T, count int) (first *testNode, others []*testNode) {
	key := newKey(t)
	first = launch(t, testConfig(t, key), nil)
	for range count {
		c := testConfig(t, key)
		c.P2P.Bootstrap = []string{first.peerAddr(t)}
		others = append(others, launch(t, c, nil))
	}
	eventually(t, "all nodes to connect", func() bool { return first.mesh.topology.Connected() == count })
	return first, others
}

func TestStatusNamesAMemberThatHasDied(t *testing.T) {
	first, others := launchPeers(t, 2)
	if v := first.checkedStatus(t).Verdict; v.Hosts != 3 || len(v.Trouble) > 0 {
		t.Fatalf("healthy mesh: %+v", v)
	}
	others[0].mesh.host.Network().Close() // without a goodbye
	eventually(t, "the connection to end", func() bool { return first.mesh.topology.Connected() == 1 })
	if v := first.checkedStatus(t).Verdict; len(v.Trouble) != 1 || !strings.HasPrefix(v.Trouble[0], "no working connection to ") {
		t.Errorf("got %+v", v)
	}
}

func TestStatusSaysWhyTheLastPeerIsGoneDuringTheCheck(t *testing.T) {
	first, others := launchPeers(t, 1)
	peer := others[0].mesh.host
	peer.SetStreamHandler(reach.Protocol, func(network.Stream) { go peer.Network().Close() })
	// The node may notice the end of the connection only after the check.
	if s := first.checkedStatus(t); s.Peers == 0 && (s.Verdict.Alone == nil || s.Verdict.Alone.Level != doctor.Fail) {
		t.Errorf("got %+v", s.Verdict)
	}
}
