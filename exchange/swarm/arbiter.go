package swarm

import "slices"

// arbiterSet caches the arbiters of a blob for one scope. They are computed anew when the members
// of the mesh (epoch) or the number of ignored peers have changed.
type arbiterSet struct {
	epoch   uint64
	ignored int
	set     []*member
}

// maxSeedArbiters is the number of seeds, at most, that grant leases on a blob's stripes.
const maxSeedArbiters = 8

// arbiters returns the arbiters of a blob for a scope: the nodes that grant its leases and name
// members of its swarm. This node may be among them. For a zone they are the arbiterCount nodes
// of the zone that rank first for the digest. For the origin they are the seeds. If there are no
// seeds, they are arbiterCount of all nodes in a small mesh, and of the relays in a large one.
func (ds *discovery) arbiters(s Scope) []*member {
	cache := &ds.arbiterSets[s-1]
	if cache.epoch == ds.members.epoch && cache.ignored == len(ds.ignored) {
		return cache.set
	}
	var set []*member
	if s == ScopeZone {
		set = ds.firstRanked(arbiterCount, func(m *member) bool { return m.Zone == ds.cfg.Zone })
	} else {
		set = ds.chooseOriginArbiters()
	}
	*cache = arbiterSet{epoch: ds.members.epoch, ignored: len(ds.ignored), set: set}
	return set
}

// chooseOriginArbiters computes the arbiters for ScopeOrigin, as arbiters describes them.
func (ds *discovery) chooseOriginArbiters() []*member {
	seeds := ds.firstRanked(maxSeedArbiters, func(m *member) bool { return m.Seed })
	if len(seeds) > 0 {
		return seeds
	}
	relays := ds.firstRanked(arbiterCount, func(m *member) bool { return m.Relay })
	if len(relays) > 0 && len(ds.members.all) > ds.cfg.SmallMesh {
		return relays
	}
	return ds.firstRanked(arbiterCount, func(*member) bool { return true })
}

// forgetArbiters makes arbiters compute its answers anew.
func (ds *discovery) forgetArbiters() { ds.arbiterSets = [2]arbiterSet{{ignored: -1}, {ignored: -1}} }

// firstRanked returns the n members that rank highest for the blob, among those that satisfy ok. It
// takes unreachable members only if no reachable one qualifies.
func (ds *discovery) firstRanked(n int, ok func(*member) bool) []*member {
	if set := ds.firstOf(n, ds.b.key, func(m *member) bool { return !m.Unreachable && ok(m) }); len(set) > 0 {
		return set
	}
	return ds.firstOf(n, ds.b.key, ok)
}

// firstOf returns the n members that rank highest for a key, among those that satisfy ok,
// are not isolated, have not left a question about the blob unanswered, and are not rejected (see
// trust).
func (ds *discovery) firstOf(n int, key uint64, ok func(*member) bool) []*member {
	set := make([]*member, 0, n+1)
	for _, m := range ds.members.all {
		if !ok(m) {
			continue
		}
		ranksTooLow := len(set) == n && outranks(key, set[n-1], m)
		if ranksTooLow || ds.isolated(m) {
			continue
		}
		if slices.Contains(ds.ignored, m.ID) || slices.Contains(ds.b.trust.rejected, m.ID) || ds.excludes(m) {
			continue
		}
		i := len(set)
		for i > 0 && outranks(key, m, set[i-1]) {
			i--
		}
		set = slices.Insert(set, i, m)
		set = set[:min(n, len(set))]
	}
	return set
}

// arbiterOf returns the arbiter that grants the lease on a unit.
func (ds *discovery) arbiterOf(s Scope, unit uint32) PeerID {
	if m := topRanked(ds.b.key^unitKey(s, unit), ds.arbiters(s)); m != nil {
		return m.ID
	}
	return ds.cfg.Self
}

// isZoneArbiter reports whether this node is an arbiter of the blob for its zone. Of the nodes
// that have the blob, only these arbiters and the seeds announce it under the DHT key that all
// zones share.
func (ds *discovery) isZoneArbiter() bool {
	return slices.Contains(ds.arbiters(ScopeZone), ds.me)
}

// outranks reports whether member a ranks before member b for a key, in the order of highest
// random weight (Thaler and Ravishankar 1998). Every node that knows the same members computes the
// same order. When a member comes or goes, the order of the others stays the same.
func outranks(key uint64, a, b *member) bool {
	wa, wb := mix(key^a.key), mix(key^b.key)
	return wa > wb || wa == wb && a.ID < b.ID
}

// topRanked returns the member that ranks first for a key, nil if there is none.
func topRanked(key uint64, ms []*member) *member {
	var best *member
	var high uint64
	for _, m := range ms {
		w := mix(key ^ m.key)
		winsTie := best != nil && w == high && m.ID < best.ID
		if best == nil || w > high || winsTie {
			best, high = m, w
		}
	}
	return best
}

// unitKey returns a hash of a unit. XORed with the key of a blob, it is the key by which nodes are
// ranked for that unit. It is never 0, so this key differs from the blob's own.
func unitKey(s Scope, unit uint32) uint64 { return mix(uint64(s)<<32 | uint64(unit) + 1) }

// hash64 returns a hash of s: FNV-1a with a final mix, so that ids that differ in one bit rank
// independently.
func hash64(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}

// mix scrambles the bits of x, so that similar numbers give unrelated ones. It is the finaliser of
// SplitMix64 (Steele, Lea, Flood 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
