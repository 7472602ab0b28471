package reach

import (
	"net/netip"
	"slices"
	"testing"
)

func TestVerdictFromAnswers(t *testing.T) {
	own, router := netip.MustParseAddr("192.168.1.10"), netip.MustParseAddr("203.0.113.7")
	open, closed := Answer{From: own, Control: true, Data: true}, Answer{From: own}
	published := Answer{From: router, ControlAtFrom: true, DataAtFrom: true}
	openOutside := Answer{From: router, Control: true, Data: true, ControlAtFrom: true, DataAtFrom: true}
	outside := []netip.Addr{router}
	for _, row := range []struct {
		name    string
		answers []Answer
		before  []netip.Addr
		fixed   bool
		want    verdict
	}{
		{"open", []Answer{open, open}, nil, false, verdict{}},
		{"firewall", []Answer{closed, closed}, nil, false, verdict{unreachable: true}},
		{"data port closed", []Answer{{From: own, Control: true}}, nil, false, verdict{unreachable: true}},
		{"one member cannot dial out", []Answer{open, closed}, nil, false, verdict{}},
		{"NAT with neighbours inside", []Answer{open, open, {From: router}}, nil, false, verdict{unreachable: true}},
		{"published ports", []Answer{published, published}, nil, false, verdict{outside: outside}},
		{"published ports that are told already", []Answer{openOutside}, outside, false, verdict{outside: outside}},
		{"public address that nobody needs", []Answer{openOutside}, nil, false, verdict{}},
		{"only the control port is published", []Answer{{From: router, ControlAtFrom: true}}, nil, false, verdict{outside, true}},
		{"wrong address set", []Answer{published}, nil, true, verdict{unreachable: true}},
	} {
		got := judge(row.answers, row.before, func(ip netip.Addr) bool { return ip == own }, row.fixed)
		if got.unreachable != row.want.unreachable || !slices.Equal(got.outside, row.want.outside) {
			t.Errorf("%s: got %+v, want %+v", row.name, got, row.want)
		}
	}
}
