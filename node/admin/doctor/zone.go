package doctor

import (
	"context"
	"fmt"

	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/node/mesh/zonesource"
)

func (n *Node) checkZone(context.Context) []Check {
	return zoneChecks(n.Zone, n.NextZone(), n.Topology.Zones())
}

// zoneChecks compares a node's zone with its source and with the round-trip times to the zones.
// next is the zone that the node will change to, "" if none.
func zoneChecks(z zonesource.Zone, next string, zones []topology.Zone) []Check {
	var out []Check
	if z.Problem != "" {
		out = append(out, Check{Warn, "zone source", z.Problem, "correct --zone-from, or set --zone; then restart the node"})
	}
	switch warning := z.Warning(zones); {
	case warning != "":
		return append(out, Check{Warn, "zone", warning, "correct --zone (or the label that --zone-from reads) on this node or on the others, and restart it"})
	case next != "":
		return append(out, Check{OK, "zone", fmt.Sprintf("%s; %s once nothing is being pulled", z.Name, next), ""})
	case z.Source == zonesource.None && len(zones) > 0:
		return append(out, Check{OK, "zone", z.Name + ": not inferred yet, which takes a few minutes", ""})
	}
	return append(out, Check{OK, "zone", fmt.Sprintf("%s (from: %s)", z.Name, z.Source), ""})
}

// seedChecks warns if other zones have seeds and this node's own has none.
func seedChecks(own string, isSeed bool, zones []topology.Zone) []Check {
	here, elsewhere := 0, 0
	if isSeed {
		here++
	}
	for _, z := range zones {
		if z.Name == own {
			here += z.Seeds
		} else {
			elsewhere += z.Seeds
		}
	}
	switch {
	case here > 0:
		return one(OK, "seeds", fmt.Sprintf("%d in %s, %d elsewhere", here, own, elsewhere), "")
	case elsewhere > 0:
		return one(Warn, "seeds", fmt.Sprintf("none in %s, %d elsewhere, which fetch what this zone pulls", own, elsewhere), "on one or two nodes of this zone, set --seed")
	}
	return one(OK, "seeds", "none: the nodes agree on who reads from the registry", "")
}
