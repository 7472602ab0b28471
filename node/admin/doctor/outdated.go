package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshd-project/meshd/node/mesh/outdated"
)

const upgradeCheck = "upgrade"

// outdatedHosts returns the names and versions of the connected hosts that speak another protocol.
func (n *Node) outdatedHosts() (names []string) {
	for _, p := range outdated.Peers(n.Host) {
		names = append(names, fmt.Sprintf("%s (%s)", cmp.Or(p.Host, p.ID.String()), cmp.Or(p.Version, "unknown version")))
	}
	slices.Sort(names)
	return names
}

func (m *mesh) checkOutdated() []Check {
	if len(m.outdated) == 0 {
		return nil
	}
	return one(Warn, upgradeCheck, "this node shares nothing with hosts that speak another protocol: "+someOf(m.outdated),
		"upgrade all hosts to the same release; `meshd fleet` lists them")
}
