package bootstrap

import (
	"net/netip"
	"testing"
	"testing/synctest"
)

func TestListingTellsWhomALargeNameLeavesOut(t *testing.T) {
	for name, row := range map[string]struct {
		pods int
		many bool
	}{
		"small cluster":       {999, false},
		"limit of kube-dns":   {1000, true},
		"more than responses": {5000, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newPodsName("127.1.0.1", row.pods)
				leftOut := s.pods[0].Prev()
				l, many := s.node(t).Listing(t.Context(), func(ip netip.Addr) bool { return ip == leftOut })
				if many != row.many || l.Name != "pods.test" || l.Count != row.pods {
					t.Errorf("%q has %d addresses; many: %v", l.Name, l.Count, many)
				}
				if l.IPs[leftOut] || !l.IPs[s.pods[0]] {
					t.Error("the addresses are not those of the name")
				}
			})
		})
	}
}
