package fleet

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// usable is the filter of a node that has an address other than loopback.
var usable = p2p.NewAddrFilter([]multiaddr.Multiaddr{multiaddr.StringCast("/ip4/192.0.2.1/tcp/1")}).Others

func newCensus(h host.Host, zone string, hosts []topology.Member) *Census {
	return &Census{
		Host: h, Zone: zone, AddrFilter: usable, Admits: func(peer.ID) bool { return true },
		Hosts: func() []topology.Member { return slices.Clone(hosts) },
	}
}

func inWest(id peer.ID) topology.Member {
	return topology.Member{Member: gossip.Member{ID: id, Zone: "west"}, LastSeen: time.Now()}
}

func TestCensusFindsAZoneOrNamesIt(t *testing.T) {
	for _, row := range []struct {
		name                      string
		zone                      string // of the node that asks
		known, responding, hidden int    // members in the west
		want                      string
	}{
		{"another zone", "east", 4, 4, 5000, "5004 []"},
		{"a new node's own zone", "west", 4, 4, 10, "14 []"},
		{"one node responds", "east", 8, 1, 10, "18 []"},
		{"none responds", "east", 4, 0, 10, "4 [west]"},
		{"none responds in a small zone", "east", 3, 0, 0, "3 []"},
		{"none responds in the own zone", "west", 4, 0, 0, "4 []"},
	} {
		t.Run(row.name, func(t *testing.T) {
			net, err := mocknet.FullMeshConnected(1 + row.known)
			if err != nil {
				t.Fatal(err)
			}
			defer net.Close()
			asker, contacts := net.Hosts()[0], net.Hosts()[1:]
			var west []topology.Member
			for _, h := range contacts {
				west = append(west, inWest(h.ID()))
			}
			for range row.hidden {
				west = append(west, inWest(test.RandPeerIDFatal(t)))
			}
			for _, h := range contacts[:row.responding] {
				defer newCensus(h, "west", west).Serve()()
			}
			census := newCensus(asker, row.zone, west[:row.known])
			members, incomplete := census.Take(t.Context())
			if got := fmt.Sprint(len(members), incomplete); got != row.want {
				t.Errorf("got %s, want %s", got, row.want)
			}
			if row.hidden > 100 {
				return // a slow machine may take longer for that list than Count waits
			}
			want := len(members) + 1
			if len(incomplete) > 0 {
				want = 0
			}
			if got := census.Count(t.Context()); got != want {
				t.Errorf("counted %d hosts, want %d", got, want)
			}
		})
	}
}

type namedSelf struct{ host.Host }

func (namedSelf) ID() peer.ID { return "self" }

func TestListDoesNotOverruleWhatTheNodeKnows(t *testing.T) {
	c := Census{Host: namedSelf{}, Admits: func(id peer.ID) bool { return id != "revoked" }}
	now := time.Now()
	byID := map[peer.ID]topology.Member{
		"known": {}, "just left": {Gone: true, LastSeen: now}, "out of sight": {Gone: true, LastSeen: now.Add(-time.Hour)},
	}
	for id, taken := range map[peer.ID]bool{"new": true, "out of sight": true, "known": false, "just left": false, "self": false, "revoked": false} {
		m := inWest(id)
		m.LastSeen = now
		if c.merge(byID, []topology.Member{m}); (byID[id].Zone == "west") != taken {
			t.Errorf("%s: got %+v", string(id), byID[id])
		}
	}
}

func TestListKeepsOnlyUsableAddresses(t *testing.T) {
	line := fmt.Sprintf(`{"peer_id":"%s","data_addr":"127.0.0.1:2","addrs":["/ip4/127.0.0.1/tcp/1","/dns/a.test/tcp/1","x","/ip4/192.0.2.2/tcp/1"]}`, test.RandPeerIDFatal(t))
	got, err := readList(strings.NewReader(line+"\n{}\n"), "west", usable)
	if err != nil || fmt.Sprint(got[0].Addrs) != "[/ip4/192.0.2.2/tcp/1]" || got[0].DataAddr != "" {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := readList(strings.NewReader(line+"\n"), "west", usable); err == nil {
		t.Error("a list that breaks off counts as complete")
	}
}

func FuzzReadList(f *testing.F) {
	m := inWest(test.RandPeerIDFatal(f))
	m.Addrs, m.DataAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/192.0.2.2/tcp/1"), p2p.ViaMember}, "192.0.2.2:2"
	var list bytes.Buffer
	if err := writeList(&list, []topology.Member{m}); err != nil {
		f.Fatal(err)
	}
	f.Add(list.Bytes())
	f.Fuzz(func(t *testing.T, text []byte) {
		members, _ := readList(bytes.NewReader(text), "west", usable)
		for _, m := range members {
			if m.ID == "" || len(m.Addrs) > maxAddrs || len(usable(m.Addrs)) != len(m.Addrs) {
				t.Errorf("got %+v", m)
			}
		}
	})
}
