package doctor

import (
	"context"
	"slices"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

// checkUntrustedSeeds names the seeds to which this node gives no private images. No pull fails
// because of that, so nothing else would show it before the images are missed.
func (n *Node) checkUntrustedSeeds(ctx context.Context) []Check {
	return untrustedSeedChecks(n.UntrustedSeeds(ctx), slices.Contains(n.Config.Mirror.TagPeers, "bootstrap"))
}

// untrustedSeedChecks returns a warning if there are such seeds. trustsBootstrap says that the
// nodes at the addresses in --bootstrap are trusted.
func untrustedSeedChecks(seeds []topology.Member, trustsBootstrap bool) []Check {
	if len(seeds) == 0 {
		return nil
	}
	var names []string
	for _, seed := range seeds {
		names = append(names, describe(seed).name+" with the peer id "+seed.ID.String())
	}
	slices.Sort(names)
	do := "if that seed is yours, add its peer id to --tag-peers"
	if trustsBootstrap {
		do = "if that seed is yours, add its address to --bootstrap"
	}
	found := "not trusted, so this host gives no private images to " + someOf(names)
	return one(Warn, "trusted seeds", found, do+"; then restart this node. See docs/seed.md#private-images")
}
