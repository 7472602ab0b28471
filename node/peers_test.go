package node

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/meshd-project/meshd/node/admin/api"
)

// peers returns what the node answers to a GET request for /v1/peers with the given query.
func (n *testNode) peers(t *testing.T, query string) []api.Peer {
	t.Helper()
	code, body := get(t, n.adminURL("/v1/peers"+query))
	var list []api.Peer
	if err := json.Unmarshal(body, &list); code != 200 || err != nil {
		t.Fatalf("status %d, %v: %s", code, err, body)
	}
	return list
}

func TestPeersHaveHostNameAndVersion(t *testing.T) {
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	key := newKey(t)
	a := launch(t, testConfig(t, key), nil)
	c := testConfig(t, key)
	c.Version, c.Zone, c.P2P.Bootstrap = "v9.8.7", "west", []string{a.peerAddr(t)}
	b := launch(t, c, nil)
	eventually(t, "the peer with host name and version", func() bool {
		list := a.peers(t, "")
		return len(list) == 1 && list[0].Connected && list[0].Host == hostname && list[0].Version == "v9.8.7"
	})
	eventually(t, "the other direction", func() bool {
		list := b.peers(t, "")
		return len(list) == 1 && list[0].Host == hostname && list[0].Version == "unknown"
	})

	before := time.Now()
	if n := len(a.peers(t, "")); n != 1 {
		t.Fatalf("%d peers before the other node stops", n)
	}
	b.stop()
	eventually(t, "the peer to be gone", func() bool { return len(a.peers(t, "")) == 0 })
	list := a.peers(t, "?gone=true")
	if len(list) != 1 {
		t.Fatalf("%d hosts, want the one that is gone", len(list))
	}
	p := list[0]
	if !p.Gone || p.Connected || p.PeerID != b.mesh.host.ID().String() || p.Host != hostname || p.Version != "v9.8.7" || p.Zone != "west" {
		t.Errorf("the gone host is %+v", p)
	}
	if p.LastSeen.Before(before) || p.LastSeen.After(time.Now()) {
		t.Errorf("last seen %v, was a member at %v", p.LastSeen, before)
	}
}
