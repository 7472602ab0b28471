package doctor

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

func TestNameServerThatLeavesHostsOutIsReported(t *testing.T) {
	at := func(ip string) topology.Member {
		return topology.Member{Member: gossip.Member{Addrs: []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/" + ip + "/tcp/1")}}}
	}
	listed, leftOut := at("192.0.2.1"), at("192.0.2.2")
	for name, row := range map[string]struct {
		count       int
		selfTrusted bool
		members     []topology.Member
		want        string // "" for no warning
	}{
		"exactly 1,000 pods":      {1000, true, []topology.Member{listed}, ""},
		"this host is left out":   {1000, false, []topology.Member{listed}, "leaves out this host"},
		"a member is left out":    {1000, true, []topology.Member{listed, leftOut}, "leaves out 1 of the known members"},
		"a server with its limit": {3500, false, nil, "has 3500 addresses, and leaves out this host"},
		"a member has died":       {3500, true, []topology.Member{listed, leftOut}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := bootstrap.Listing{Name: "pods.test", Count: row.count, IPs: map[netip.Addr]bool{netip.MustParseAddr("192.0.2.1"): true}}
			got := listingChecks(l, row.selfTrusted, row.members)
			if row.want == "" {
				if got != nil {
					t.Errorf("got %+v", got)
				}
				return
			}
			if len(got) != 1 || !strings.Contains(got[0].Found, row.want) || !strings.Contains(got[0].Do, "--registry") {
				t.Errorf("got %+v, want %q with a remedy", got, row.want)
			}
		})
	}
}
