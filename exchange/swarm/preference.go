package swarm

import (
	"cmp"
	"slices"
)

// neighbourOrder returns the order in which a node takes n peers as neighbours, as indexes. key returns
// the hash of a peer's id.
//
// In a small zone all nodes are connected anyway, and a new order for each blob spreads the load. In a
// large zone each neighbour costs a connection, so the order is the same for all blobs. Two nodes give
// each other the same weight, so it matters little which of them joins a swarm first.
func (e *env) neighbourOrder(node PeerID, zone string, n int, key func(int) uint64) []int {
	if !e.members.isLarge(zone) {
		return e.rng.Perm(n)
	}
	own := hash64(string(node))
	order := make([]int, n)
	weights := make([]uint64, n)
	for i := range order {
		order[i] = i
		weights[i] = mix(own ^ key(i))
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(weights[b], weights[a]) })
	return order
}
