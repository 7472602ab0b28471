package p2p

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/multiformats/go-multiaddr"
)

func TestAddressesThatANodeTells(t *testing.T) {
	outside := []netip.Addr{netip.MustParseAddr("203.0.113.7")}
	for _, row := range []struct {
		name, advertised string
		outside          []netip.Addr
		unreachable      bool
		want             []string
	}{
		{"of the interface", "", nil, false, []string{"/ip4/192.0.2.5/tcp/1"}},
		{"reached from outside", "", outside, false, []string{"/ip4/192.0.2.5/tcp/1", "/ip4/203.0.113.7/tcp/1"}},
		{"unreachable", "", nil, true, []string{"/ip4/192.0.2.5/tcp/1", "/p2p-circuit"}},
		{"set", "198.51.100.1", outside, false, []string{"/ip4/198.51.100.1/tcp/1"}},
		{"set with a port", "[2001:db8::1]:7", nil, false, []string{"/ip6/2001:db8::1/tcp/7"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			listen := parseAddrs("/ip4/0.0.0.0/tcp/1")
			advertised, err := ParseAdvertised(row.advertised)
			if err != nil {
				t.Fatal(err)
			}
			o := NewOwnAddrs(NewAddrFilter(listen), advertised, nil)
			o.interfaces = func() ([]multiaddr.Multiaddr, error) { return parseAddrs("/ip4/127.0.0.1", "/ip4/192.0.2.5"), nil }
			o.readInterfaces()
			o.SetReach(row.outside, row.unreachable)
			if got := toStrings(o.list(listen)); !slices.Equal(got, row.want) {
				t.Errorf("got %v, want %v", got, row.want)
			}
		})
	}
}

func TestAdvertisedAddressHasToBeOneHost(t *testing.T) {
	for _, s := range []string{"0.0.0.0", "[::]:1", "example.org", "224.0.0.1", "fe80::1%eth0", "10.0.0.1:70000"} {
		if a, err := ParseAdvertised(s); err == nil {
			t.Errorf("%s is accepted as %s", s, a)
		}
	}
}
