package lab

import (
	"slices"
	"testing"

	"github.com/meshd-project/meshd/netsim/vnet"
)

func TestHostsShareTheProxiesOfTheirZone(t *testing.T) {
	hostA, seedA := vnet.Node{Zone: 0}, vnet.Node{Zone: 0, Seed: true}
	hostB, seedB := vnet.Node{Zone: 1}, vnet.Node{Zone: 1, Seed: true}
	for _, row := range []struct {
		name  string
		nodes []vnet.Node
		want  []int
	}{
		{"a seed in each zone", []vnet.Node{hostA, hostA, seedA, hostB, seedB}, []int{2, 2, 2, 4, 4}},
		{"two seeds take turns", []vnet.Node{hostA, hostA, hostA, hostA, seedA, seedA}, []int{4, 5, 4, 5, 4, 5}},
		{"a zone without a seed", []vnet.Node{hostA, seedA, hostB, hostB}, []int{1, 1, 2, 2}},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := proxiesOf(row.nodes); !slices.Equal(got, row.want) {
				t.Errorf("proxies = %v, want %v", got, row.want)
			}
		})
	}
}
