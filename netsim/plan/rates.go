package plan

import (
	"cmp"
	"slices"
)

// A rate that a mesh has seen is a lower bound. It is the speed of a link only if that link was
// full: hosts waited for bytes without a break, no limit of a node held them back, and the links
// before and behind it are known to carry more.

// Rates that a plan assumes for links that were never full, in bytes a second.
const (
	assumedLink     = 250e6
	assumedZoneLink = 1.25e9
	assumedEgress   = 500e6
)

// clearly is the factor by which one rate has to exceed another to count as higher.
const clearly = 1.4

// rate is the speed of a link, in bytes a second.
type rate struct {
	perSecond float64
	seen      float64 // the link carries at least this
	known     bool    // it was full at perSecond
}

// newRate returns the speed of a link that has been seen to carry the rate seen. full is the rate
// of the fastest unbroken transfer that the link may have slowed down, or 0. alone says that no
// other link can have slowed it. otherwise is the rate to assume if the link was never full.
func newRate(seen, full float64, alone bool, otherwise float64) rate {
	if full == 0 || seen > 2*full {
		return rate{perSecond: max(seen, otherwise), seen: seen}
	}
	return rate{perSecond: full, seen: full, known: alone}
}

// hostsIn returns the hosts of a zone, and all others. Both include seeds.
func (s *survey) hostsIn(zone string) (inside, outside hosts) {
	for _, h := range s.Hosts {
		if h.Zone == zone {
			inside = append(inside, h)
		} else {
			outside = append(outside, h)
		}
	}
	return inside, outside
}

// fastestLink returns the highest rate at which one of the hosts has received or sent.
func (hs hosts) fastestLink() (seen float64) {
	for _, h := range hs {
		near, far := h.Traffic.speeds()
		seen = max(seen, near, far, hosts{h}.seen(flow.all))
		for _, s := range h.Traffic.Steps {
			if s.Out >= leastBytes {
				seen = max(seen, float64(s.Out)/h.Traffic.stepSeconds())
			}
		}
	}
	return seen
}

// link returns the speed of the links of a zone's hosts. It is never known, because a transfer
// does not show whether its sender or its receiver was full.
func (s *survey) link(zone string) rate {
	inside, _ := s.hostsIn(zone)
	seen, full := inside.fastestLink(), 0.0
	for _, h := range inside {
		full = max(full, hosts{h}.full(flow.all, func(at int64, r float64) bool {
			imported, _ := inside.carried(at, flow.imported)
			return r > clearly*imported && !inside.heldBack(at) && !inside.uploadHeldBack(at)
		}))
	}
	if full > 0 { // the fastest host shows best what the links carry
		full = seen
	}
	return newRate(seen, full, false, assumedLink)
}

// linkInto returns the speed of the link into each zone.
func (s *survey) linkInto() map[string]rate {
	home, _ := s.home()
	senders, _ := s.hostsIn(home)
	seen, full, fastest := map[string]float64{}, map[string]float64{}, 0.0
	for _, z := range s.Zones {
		inside, outside := s.hostsIn(z.Name)
		if z.Name == home {
			seen[home] = inside.seen(flow.otherZone)
			continue
		}
		seen[z.Name] = inside.seen(flow.imported)
		for _, h := range inside {
			_, far := h.Traffic.speeds()
			seen[z.Name] = max(seen[z.Name], far)
		}
		full[z.Name] = inside.full(flow.imported, func(at int64, r float64) bool {
			supply, _ := outside.steady(at, flow.origin)
			waits := supply > 0 && supply < clearly*r // for the registry
			return !waits && !inside.heldBack(at) && !outside.uploadHeldBack(at) && !inside.busyWithPeers(at, r)
		})
		fastest = max(fastest, cmp.Or(full[z.Name], seen[z.Name]))
	}
	links, sent := map[string]rate{}, senders.fastestLink()
	for _, z := range s.Zones {
		inside, _ := s.hostsIn(z.Name)
		r := full[z.Name]
		// Zones that are equally slow may all have waited for the link of the zone that sends.
		alone := min(inside.fastestLink(), sent) > clearly*r && (len(s.Zones) == 2 || fastest > clearly*r)
		links[z.Name] = newRate(seen[z.Name], r, alone, assumedZoneLink)
	}
	return links
}

// linkOut returns the speed of the link out of a zone. That speed is always assumed. in is the
// speed of the other direction.
func (s *survey) linkOut(zone string, in rate) rate {
	if home, _ := s.home(); zone != home {
		return rate{perSecond: in.perSecond}
	}
	_, outside := s.hostsIn(zone)
	return newRate(outside.seen(flow.imported), 0, false, assumedZoneLink)
}

// egress returns the rate at which the registry sends.
func (s *survey) egress() rate {
	home, _ := s.home()
	readers, _ := s.hostsIn(home)
	full := s.Hosts.full(flow.origin, func(at int64, r float64) bool {
		reading := slices.DeleteFunc(slices.Clone(s.Hosts), func(h host) bool { return h.Traffic.step(at).Steady.Origin == 0 })
		crossed, _ := reading.steady(at, flow.otherZone)
		return crossed < r/10 && !reading.heldBack(at) && !reading.busyWithPeers(at, r)
	})
	return newRate(s.Hosts.seen(flow.origin), full, readers.fastestLink() > clearly*full, assumedEgress)
}

// zoneLimit returns the highest limit for a zone that one of its hosts applies; 0 if none has one.
func (s *survey) zoneLimit(zone string) (limit float64) {
	inside, _ := s.hostsIn(zone)
	for _, h := range inside {
		limit = max(limit, h.Traffic.ZoneLimit)
	}
	return limit
}

// hostLimits returns the rate limits that stand for the hosts of a zone. Seeds among the hosts count
// too, because a plan also tries them as ordinary hosts.
func (s *survey) hostLimits(zone string) limits {
	l := s.withRole(zone, ordinaryHost, pullingSeed, untriedSeed).limits()
	if ordinary := s.withRole(zone, ordinaryHost); len(ordinary) > 0 {
		own := ordinary.limits()
		l.Upload, l.Origin = own.Upload, own.Origin
	}
	return l
}

// limits returns the rate limits that stand for all of these nodes. The last host is the one with the
// lowest download limit. For sending and for reading from the registry, the mesh turns to the nodes
// with the highest limit, or with none.
func (hs hosts) limits() (l limits) {
	var uploads, origins []float64
	for _, h := range hs {
		t := h.Traffic
		uploads, origins = append(uploads, t.Upload), append(origins, t.Origin)
		l.Download = min(cmp.Or(l.Download, t.Download), cmp.Or(t.Download, l.Download))
	}
	highest := func(all []float64) float64 {
		if len(all) == 0 || slices.Contains(all, 0) {
			return 0
		}
		return slices.Max(all)
	}
	l.Upload, l.Origin = highest(uploads), highest(origins)
	return l
}
