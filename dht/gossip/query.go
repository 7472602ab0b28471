package gossip

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

// Count returns the number of known members in all zones, including this node.
func (g *Gossip) Count() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.table.members) + 1
}

// IsLarge reports whether this node knows at least Sizes.Large members. It then no longer stays
// connected to all peers that it has talked to.
func (g *Gossip) IsLarge() bool { return g.Count() >= g.cfg.Sizes.Large }

// Relay reports whether this node is on the backbone, as a seed or as a relay of its zone.
func (g *Gossip) Relay() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.relay || g.cfg.Seed
}

// Holders returns the members that have announced lately that they hold or import d. Members of
// this zone come before those of other zones, and within both groups holders before importers.
func (g *Gossip) Holders(d digest.Digest) []peer.ID {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.holdings.holders(blobid.Of(d), time.Now(), func(id peer.ID) (near, known bool) {
		m := g.table.members[id]
		return m != nil && m.Zone == g.cfg.Zone, m != nil && !m.isReported()
	})
}

// InZone reports whether a peer is a known member of this node's zone.
func (g *Gossip) InZone(id peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.inZone(id)
}

// inZone does the work of InZone. mu is held.
func (g *Gossip) inZone(id peer.ID) bool {
	m := g.table.members[id]
	return m != nil && m.Zone == g.cfg.Zone
}

// ZoneRank returns this node's place in a ranking of its zone's members, which differs for each
// blob: how many members rank higher (before), and the size of the zone, including this node (of).
// Nodes that know the same members compute the same ranking.
func (g *Gossip) ZoneRank(d digest.Digest) (before, of int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.zoneRank(blobid.Of(d))
}

// zoneRank does the work of ZoneRank. mu is held.
func (g *Gossip) zoneRank(d digest.Digest) (before, of int) {
	key := weightKey(string(d))
	mine := weight(key, g.self)
	of = 1
	for id, m := range g.table.members {
		if m.Zone == g.cfg.Zone && !m.isReported() {
			of++
			if weight(key, id) > mine {
				before++
			}
		}
	}
	return before, of
}

// Stats returns the traffic counters.
func (g *Gossip) Stats() Stats { return g.traffic.stats() }
