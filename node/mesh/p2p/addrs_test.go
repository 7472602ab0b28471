package p2p

import (
	"net"
	"slices"
	"testing"

	"github.com/multiformats/go-multiaddr"
)

func parseAddrs(s ...string) (out []multiaddr.Multiaddr) {
	for _, a := range s {
		out = append(out, multiaddr.StringCast(a))
	}
	return out
}

func toStrings(list []multiaddr.Multiaddr) (out []string) {
	for _, a := range list {
		out = append(out, a.String())
	}
	return out
}

func TestLoopbackOnly(t *testing.T) {
	got := toStrings(LoopbackOnly(parseAddrs("/ip4/0.0.0.0/tcp/1", "/ip6/::/tcp/2", "/ip4/127.0.0.3/tcp/3")))
	if want := []string{"/ip4/127.0.0.1/tcp/1", "/ip6/::1/tcp/2", "/ip4/127.0.0.3/tcp/3"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for in, want := range map[string]string{
		"0.0.0.0:1": "127.0.0.1:1", "[::]:1": "[::1]:1", ":1": "127.0.0.1:1", "127.0.0.2:1": "127.0.0.2:1",
	} {
		if got := LoopbackOnlyHostPort(in); got != want {
			t.Errorf("%s: %s, want %s", in, got, want)
		}
	}
}

func TestAddrFilter(t *testing.T) {
	for _, row := range []struct {
		name                    string
		listen, own, advertised []string // addresses to listen on, of the host, and that it advertises
		received, kept          []string // addresses of other nodes, and those to keep
	}{
		{
			"loopback only",
			[]string{"/ip4/127.0.0.2/tcp/1"},
			[]string{"/ip4/127.0.0.2/tcp/1"},
			[]string{"/ip4/127.0.0.2/tcp/1"},
			[]string{"/ip4/127.0.0.3/tcp/1", "/ip4/10.0.0.1/tcp/1"},
			[]string{"/ip4/127.0.0.3/tcp/1", "/ip4/10.0.0.1/tcp/1"},
		},
		{
			"loopback and a routable address",
			[]string{"/ip4/0.0.0.0/tcp/1"},
			[]string{"/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.5/tcp/1"},
			[]string{"/ip4/10.0.0.5/tcp/1"},
			[]string{"/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.1/tcp/1"},
			[]string{"/ip4/10.0.0.1/tcp/1"},
		},
		{
			"bridge and link-local",
			[]string{"/ip4/0.0.0.0/tcp/1"},
			[]string{"/ip4/172.17.0.1/tcp/1", "/ip4/10.0.0.5/tcp/1", "/ip6/fe80::1/tcp/1"},
			[]string{"/ip4/10.0.0.5/tcp/1"},
			[]string{"/ip6/fe80::2/tcp/1", "/ip4/0.0.0.0/tcp/1", "/ip4/10.0.0.1/udp/1/quic-v1"},
			nil,
		},
		{
			"bridge and loopback only",
			[]string{"/ip4/0.0.0.0/tcp/1"},
			[]string{"/ip4/127.0.0.1/tcp/1", "/ip4/172.17.0.1/tcp/1"},
			[]string{"/ip4/172.17.0.1/tcp/1", "/ip4/127.0.0.1/tcp/1"},
			[]string{"/ip4/127.0.0.1/tcp/9"},
			[]string{"/ip4/127.0.0.1/tcp/9"},
		},
		{
			"listening on a bridge address",
			[]string{"/ip4/172.17.0.1/tcp/1"},
			[]string{"/ip4/172.17.0.1/tcp/1"},
			[]string{"/ip4/172.17.0.1/tcp/1"},
			nil, nil,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := NewAddrFilter(parseAddrs(row.listen...))
			f.Own(nil) // reads the interfaces of this machine
			f.bridges = map[string]bool{net.IPv4(172, 17, 0, 1).String(): true}
			if got := toStrings(f.Own(parseAddrs(row.own...))); !slices.Equal(got, row.advertised) {
				t.Errorf("advertises %v, want %v", got, row.advertised)
			}
			if got := toStrings(f.Others(parseAddrs(row.received...))); !slices.Equal(got, row.kept) {
				t.Errorf("keeps %v, want %v", got, row.kept)
			}
		})
	}
}

func TestIsBridge(t *testing.T) {
	for name, want := range map[string]bool{
		"docker0": true, "kube-ipvs0": true, "br-0123456789ab": true, "docker_gwbridge": true, "veth12": true, "cni0": true, "vboxnet0": true,
		"eth0": false, "bond0": false, "lo": false, "br0": false, "br-ex": false, "br-mgmt": false, "br-int": false, "br-0123456789abc": false,
	} {
		if isBridge(name) != want {
			t.Errorf("isBridge(%s) = %t", name, !want)
		}
	}
}
