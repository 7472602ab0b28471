package lab

import (
	"github.com/meshd-project/meshd/netsim/vnet"
)

// proxiesOf returns, for each node, the index of the node whose caching proxy it pulls through.
// Each seed runs a proxy, and the other nodes of its zone are dealt out among the seeds. In a zone
// without a seed, the first host runs the proxy. A node that runs a proxy uses its own.
func proxiesOf(nodes []vnet.Node) []int {
	servers := map[int][]int{} // by zone
	for i, n := range nodes {
		if n.Seed {
			servers[n.Zone] = append(servers[n.Zone], i)
		}
	}
	proxies := make([]int, len(nodes))
	dealt := map[int]int{} // by zone
	for i, n := range nodes {
		if n.Seed {
			proxies[i] = i
			continue
		}
		if len(servers[n.Zone]) == 0 {
			servers[n.Zone] = []int{i}
		}
		near := servers[n.Zone]
		proxies[i] = near[dealt[n.Zone]%len(near)]
		dealt[n.Zone]++
	}
	return proxies
}
