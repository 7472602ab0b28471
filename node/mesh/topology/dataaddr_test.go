package topology

import (
	"fmt"
	"net/netip"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht/gossip"
)

func TestOrderOfDataAddrs(t *testing.T) {
	for _, row := range []struct {
		name, from, entrance string
		announced            []string
		want                 string
	}{
		{"network of the entrance", "10.1.0.2", "10.9.0.1", []string{"10.1.0.2", "10.9.0.2"}, "[10.9.0.2:4 10.1.0.2:4]"},
		{"unrelated entrance", "10.9.0.2", "192.168.0.1", []string{"10.1.0.2", "10.9.0.2"}, "[10.9.0.2:4 10.1.0.2:4]"},
		{"private before public", "10.9.0.2", "203.0.113.1", []string{"10.9.0.2", "203.0.113.2"}, "[10.9.0.2:4 203.0.113.2:4]"},
		{"router last", "10.9.0.101", "10.9.0.1", []string{"192.168.1.10"}, "[192.168.1.10:4 10.9.0.101:4]"},
	} {
		e := entry{known: true, member: gossip.Member{DataPort: 4}, path: path{remote: netip.MustParseAddr(row.from)}}
		for _, ip := range row.announced {
			e.member.Addrs = append(e.member.Addrs, ma.StringCast("/ip4/"+ip+"/tcp/1"))
		}
		if got := fmt.Sprint(e.dataAddrs([]netip.Addr{netip.MustParseAddr(row.entrance)})); got != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}
