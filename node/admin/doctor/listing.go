package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// checkListing reports a name server that lists only a part of a large cluster. The nodes that it
// leaves out are not trusted with tags, and nothing else shows that before an outage.
func (n *Node) checkListing(ctx context.Context) []Check {
	trusted := n.Config.Mirror.TagPeers
	if !slices.Contains(trusted, "bootstrap") {
		return nil
	}
	own := n.Host.Addrs()
	isOwn := func(ip netip.Addr) bool {
		return n.Own.IsLocal(ip) || slices.ContainsFunc(own, func(a multiaddr.Multiaddr) bool { return p2p.IPOf(a) == ip })
	}
	listing, large := n.Bootstrap.Listing(ctx, isOwn)
	if !large {
		return nil
	}
	selfTrusted := slices.Contains(trusted, n.Host.ID().String())
	for ip := range listing.IPs {
		selfTrusted = selfTrusted || isOwn(ip)
	}
	others := slices.DeleteFunc(n.Topology.Members(), func(m topology.Member) bool { return slices.Contains(trusted, m.ID.String()) })
	return listingChecks(listing, selfTrusted, others)
}

// listingChecks says which hosts a listing leaves out. Dead members stay known for a while,
// although no name lists them. So missing members count only if the name has exactly as many
// addresses as kube-dns returns at most.
func listingChecks(l bootstrap.Listing, selfTrusted bool, members []topology.Member) []Check {
	isListed := func(a multiaddr.Multiaddr) bool { return l.IPs[p2p.IPOf(a)] }
	leftOut := 0
	for _, m := range members {
		if !slices.ContainsFunc(m.Addrs, isListed) {
			leftOut++
		}
	}
	var who string
	switch {
	case !selfTrusted:
		who = "this host"
	case l.Count == bootstrap.ManyAddrs && leftOut > 0:
		who = fmt.Sprintf("%d of the known members", leftOut)
	default:
		return nil
	}
	return one(Warn, "name server",
		fmt.Sprintf("%s has %d addresses, and leaves out %s: tags that were pulled only there may fail on other hosts in an outage", l.Name, l.Count, who),
		"on all nodes, add each registry to --registry (Helm: registries), so that trusted nodes look public tags up themselves; "+
			"or use a name server that lists all pods. See docs/outage.md#name-servers-that-list-only-some-pods")
}
