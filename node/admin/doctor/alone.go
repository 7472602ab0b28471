package doctor

import (
	"context"
	"slices"
	"time"
)

// aloneTimeout limits WhyAlone. A wrong key and a refused connection show at once, so only a
// firewall or a name server that drops packets uses it up.
const aloneTimeout = 2 * time.Second

// WhyAlone returns the check that says why no peer is connected, or nil if one is. Its level is OK
// if the node may be alone on purpose. Unlike Examine it is quick enough for `meshd status`.
func (n *Node) WhyAlone(ctx context.Context) *Check {
	if n.Topology.Connected() > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, aloneTimeout)
	defer cancel()
	checks := n.checkMesh(ctx)
	if n.Topology.Connected() > 0 {
		return nil
	}
	cause := n.Reword(causeOfBeingAlone(checks))
	return &cause
}

// causeOfBeingAlone chooses among the results of checkMesh for a node without peers.
func causeOfBeingAlone(checks []Check) Check {
	for _, c := range checks {
		if c.Level == Fail || c.What == upgradeCheck {
			return c
		}
	}
	key := checks[0]
	peers := slices.IndexFunc(checks, func(c Check) bool { return c.What == "peers" })
	if key.Level != OK || peers < 0 {
		return key // other hosts try to join with another key, or the node has none
	}
	// Nothing has failed, so this is the first node of a mesh, or the only one.
	cause := checks[peers]
	cause.Level = OK
	return cause
}
