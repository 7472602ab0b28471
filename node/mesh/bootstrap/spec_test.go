package bootstrap

import (
	"strings"
	"testing"

	"github.com/multiformats/go-multiaddr"
)

func TestParse(t *testing.T) {
	const id = "/p2p/12D3KooWJQ93Np88KkHdRM5ZRTHPnDvugjf5LvaP6HAgJ8CHLU2X"
	for _, row := range []struct {
		text string
		kind kind // 0: an error
	}{
		{"/ip4/10.0.0.1/tcp/65003", kindAddr},
		{"/ip4/10.0.0.1/tcp/65003" + id, kindAddr},
		{"/ip6/::1/tcp/1" + id, kindAddr},
		{"/dns4/mesh.example/tcp/65003", kindAddr},
		{"/dnsaddr/mesh.example", kindAddr},
		{"dns:meshd.default.svc", kindAddr},
		{"dns:meshd.default.svc:65103", kindAddr},
		{"file:/etc/meshd/peers", kindFile},
		{"mdns", kindMDNS},
		{"10.0.0.1:65003", kindAddr},
		{"10.0.0.1", kindAddr},
		{"[fd00::1]:65003", kindAddr},
		{"fd00::1", kindAddr},
		{"seed1.example:65003", kindAddr},
		{"10.0.0.1:port", 0},
		{":65003", 0},
		{"https://seed1.example:65003", 0},
		{"", 0},
		{"mesh.example", kindAddr},
		{"mesh.example.", kindAddr},
		{"seed_1", kindAddr},
		{"10-0-0-1.pods.example", kindAddr},
		{"3f2a9c", kindAddr},
		{"mDNS", 0},
		{"none", 0},
		{"file", 0},
		{"10.0.0", 0},
		{"10.0.0.256", 0},
		{"10.0.0.1.65003", 0},
		{"65003", 0},
		{"seed1 seed2", 0},
		{"seed1,seed2", 0},
		{"seed1..example", 0},
		{"seed1:", 0},
		{"-seed1", 0},
		{"./peers", 0},
		{"dns:", 0},
		{"dns:a/b", 0},
		{"dns:a:port", 0},
		{"dns:a:0", 0},
		{"file:", 0},
		{"/ip4/10.0.0.1", 0},
		{"/ip4/10.0.0.1/udp/1/quic-v1", 0},
		{id, 0},
		{"/nonsense", 0},
	} {
		spec, err := Parse(row.text)
		if (err != nil) != (row.kind == 0) || spec.kind != row.kind {
			t.Errorf("%q: kind %d, %v, want %d", row.text, spec.kind, err, row.kind)
		}
		if strings.HasSuffix(row.text, id) && err == nil && spec.id.String() != strings.TrimPrefix(id, "/p2p/") {
			t.Errorf("%q: id %s", row.text, spec.id)
		}
	}
	for _, text := range []string{"dns:a", "a"} {
		if spec, _ := Parse(text); spec.addr.String() != "/dns/a/tcp/65003" {
			t.Errorf("%s is %s", text, spec.addr)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{
		"mdns", "seeds.example", "10.0.0", "file:", "file:/x", "dns:seeds.example", "dns:seeds.example:65003", "dns:[::1]:1", "dns::1", "dns:x:0", "/ip4/192.0.2.1/tcp/65003", "/ip6/::1/tcp/1",
		"/dnsaddr/seeds.example", "/dns4/a/tcp/1/p2p/12D3KooWJQ93Np88KkHdRM5ZRTHPnDvugjf5LvaP6HAgJ8CHLU2X", "/ip4/192.0.2.1/udp/1/quic-v1", "/unix/a", "/p2p-circuit",
		"/ip4/192.0.2.1/tcp/1/p2p/x", "/ip6zone/a/ip6/fe80::1/tcp/1", "/", "",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		spec, err := Parse(s)
		if err != nil {
			return
		}
		switch spec.kind {
		case kindAddr:
			if p := spec.addr.Protocols(); len(p) > 2 || len(p) == 2 && p[1].Code != multiaddr.P_TCP {
				t.Fatalf("%q: %v", s, spec.addr)
			}
			if err := spec.id.Validate(); spec.id != "" && err != nil {
				t.Fatalf("%q: id: %v", s, err)
			}
		case kindFile:
			if spec.path == "" {
				t.Fatalf("%q: no path", s)
			}
		case kindMDNS:
		default:
			t.Fatalf("%q: kind %d", s, spec.kind)
		}
	})
}
