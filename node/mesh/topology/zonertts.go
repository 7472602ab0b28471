package topology

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/serf/coordinate"

	"github.com/meshd-project/meshd/dht/gossip"
)

// zoneSample is how many members of a zone ZoneRTTs looks at: those whose coordinates are the most
// exact.
const zoneSample = 5

// ZoneRTTs estimates the RTT between the zones, and within each, by the coordinates of their
// members. own is the zone of this node. The result has no entry for zones without usable
// coordinates.
func (m *Map) ZoneRTTs(own string) map[string]map[string]time.Duration {
	return zoneRTTs(append(m.Members(), Member{Member: gossip.Member{Zone: own, Coord: new(m.Coordinate())}}))
}

func zoneRTTs(members []Member) map[string]map[string]time.Duration {
	zones := make(map[string][]*coordinate.Coordinate)
	for _, v := range members {
		if v.Coord == nil || v.Distrust || v.Coord.Error > usableError {
			continue
		}
		zones[v.Zone] = append(zones[v.Zone], fromGossip(v.Coord))
	}
	for name, list := range zones {
		slices.SortFunc(list, func(a, b *coordinate.Coordinate) int { return cmp.Compare(a.Error, b.Error) })
		zones[name] = list[:min(len(list), zoneSample)]
	}
	out := make(map[string]map[string]time.Duration)
	for a, from := range zones {
		out[a] = make(map[string]time.Duration)
		for b, to := range zones {
			if rtt := medianDistance(from, to); rtt > 0 {
				out[a][b] = rtt
			}
		}
	}
	return out
}

// medianDistance returns the median of the distances between different coordinates, 0 if there are
// none.
func medianDistance(from, to []*coordinate.Coordinate) time.Duration {
	var all []time.Duration
	for _, a := range from {
		for _, b := range to {
			if a != b {
				all = append(all, a.DistanceTo(b))
			}
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}
