package topology

import (
	"cmp"
	"slices"
	"time"
)

// mislabelFactor says when the zone label of a node is suspect: when the other members of its zone
// are this many times as far away as those of another zone, and farther than nearRTT.
const mislabelFactor = 10

// Zone summarises the known members of a zone.
type Zone struct {
	Name     string
	Members  int           // without this node
	Seeds    int           // among them
	Measured int           // members with a measured RTT
	Median   time.Duration // of the measured RTTs, 0 = none
}

// Zones returns the zones of all known members, ordered by name.
func (m *Map) Zones() []Zone {
	rtts := make(map[string][]time.Duration)
	zones := make(map[string]*Zone)
	for _, v := range m.Members() {
		z := zones[v.Zone]
		if z == nil {
			z = &Zone{Name: v.Zone}
			zones[v.Zone] = z
		}
		z.Members++
		if v.Seed {
			z.Seeds++
		}
		if v.RTT > 0 {
			z.Measured++
			rtts[v.Zone] = append(rtts[v.Zone], v.RTT)
		}
	}
	var out []Zone
	for name, z := range zones {
		if list := rtts[name]; len(list) > 0 {
			slices.Sort(list)
			z.Median = list[len(list)/2]
		}
		out = append(out, *z)
	}
	slices.SortFunc(out, func(a, b Zone) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// CheckZone compares this node's own zone with the nearest other zone, and returns both. suspect
// is true if the RTTs contradict the node's zone, because its members are mislabelFactor times as
// far away as those of the other zone. Then the label of this node is wrong, or those of its
// neighbours are.
func CheckZone(own string, zones []Zone) (mine, other Zone, suspect bool) {
	for _, z := range zones {
		switch {
		case z.Measured == 0:
		case z.Name == own:
			mine = z
		case other.Measured == 0 || z.Median < other.Median:
			other = z
		}
	}
	suspect = mine.Measured > 0 && other.Measured > 0 && mine.Median > nearRTT && mine.Median >= mislabelFactor*other.Median
	return mine, other, suspect
}
