package swarm

import (
	"slices"
	"strings"
)

// rendezvous is the list of members of a blob's swarm that this node keeps as an arbiter, to tell
// them about each other.
type rendezvous struct {
	part
	joiners []joiner // in the order in which they joined
	groups  []group  // the nodes that import the blob into each zone, ordered by zone
}

// joiner is a node that has sent Join to this arbiter, and so is a member of the blob's swarm.
type joiner struct {
	ID   PeerID
	zone string
	key  uint64 // hash of the id
}

// maxJoiners is how many members of a blob's swarm an arbiter remembers. When another one joins,
// the arbiter forgets the member whose last Join is the oldest.
const maxJoiners = 1024

// handleJoin handles a Join: the sender becomes a member of the swarm and is told of others.
func (rv *rendezvous) handleJoin(from PeerID) {
	rv.b.active = rv.now
	zone := rv.zoneOf(from)
	rv.enlist(from, zone)
	msg := Members{Digest: rv.b.digest, Peers: rv.membersFor(from, zone)}
	rv.addJoiner(joiner{ID: from, zone: zone, key: hash64(string(from))})
	rv.send(from, msg)
}

func (rv *rendezvous) addJoiner(j joiner) {
	rv.joiners = slices.DeleteFunc(rv.joiners, func(o joiner) bool { return o.ID == j.ID })
	if len(rv.joiners) >= maxJoiners {
		rv.joiners = slices.Delete(rv.joiners, 0, 1)
	}
	rv.joiners = append(rv.joiners, j)
}

// membersFor chooses members of the swarm for a peer: Config.Neighbours of its zone. If the peer is
// to import the blob into its zone, the list also has the peer itself and the importers of other
// zones.
func (rv *rendezvous) membersFor(asker PeerID, zone string) []MemberRef {
	refs := rv.partners(asker, zone)
	room := rv.cfg.Neighbours
	inSwarm := rv.b.state.wanted() || rv.b.state == held
	askerImports := len(refs) > 0
	if inSwarm && (zone == rv.cfg.Zone || askerImports) {
		room--
		refs = append(refs, MemberRef{ID: rv.cfg.Self, Zone: rv.cfg.Zone})
	}
	add := func(id PeerID, z string) {
		if id != asker && z == zone && room > 0 {
			room--
			refs = append(refs, MemberRef{ID: id, Zone: z})
		}
	}
	key := func(i int) uint64 { return rv.joiners[i].key }
	for _, i := range rv.neighbourOrder(asker, zone, len(rv.joiners), key) {
		if j := rv.joiners[i]; j.ID != rv.cfg.Self {
			add(j.ID, j.zone)
		}
	}
	return refs
}

// group is the import group of a zone, the highest weight first.
type group struct {
	zone  string
	nodes []ranked
}

type ranked struct {
	id     PeerID
	weight uint64
}

func compareGroup(g group, zone string) int { return strings.Compare(g.zone, zone) }

// enlist puts a node that joined into the import group of its zone, if its weight is among the
// Config.Importers highest. If another node has to leave the group for it, that node is told.
func (rv *rendezvous) enlist(id PeerID, zone string) {
	if rv.enlisted(id, zone) {
		return
	}
	i, ok := slices.BinarySearchFunc(rv.groups, zone, compareGroup)
	if !ok {
		rv.groups = slices.Insert(rv.groups, i, group{zone: zone})
	}
	g := &rv.groups[i]
	r := ranked{id: id, weight: mix(rv.b.key ^ hash64(string(id)))}
	at := 0
	for at < len(g.nodes) && g.nodes[at].weight > r.weight {
		at++
	}
	if at >= rv.cfg.Importers {
		return
	}
	g.nodes = slices.Insert(g.nodes, at, r)
	if last := len(g.nodes) - 1; last >= rv.cfg.Importers {
		rv.send(g.nodes[last].id, Members{Digest: rv.b.digest})
		g.nodes = g.nodes[:last]
	}
}

// enlisted reports whether a node is in the import group of its zone.
func (rv *rendezvous) enlisted(id PeerID, zone string) bool {
	i, ok := slices.BinarySearchFunc(rv.groups, zone, compareGroup)
	return ok && slices.ContainsFunc(rv.groups[i].nodes, func(r ranked) bool { return r.id == id })
}

// forgetPeer removes a node from the swarm and from the import groups.
func (rv *rendezvous) forgetPeer(id PeerID) {
	rv.joiners = slices.DeleteFunc(rv.joiners, func(j joiner) bool { return j.ID == id })
	for i := range rv.groups {
		g := &rv.groups[i]
		g.nodes = slices.DeleteFunc(g.nodes, func(r ranked) bool { return r.id == id })
	}
}

// partners returns the nodes that an arbiter names to an importer: the importer itself and those
// of other zones. For a node that is no importer it returns nothing.
func (rv *rendezvous) partners(id PeerID, zone string) []MemberRef {
	if !rv.enlisted(id, zone) {
		return nil
	}
	refs := []MemberRef{{ID: id, Zone: zone}}
	for _, g := range rv.groups {
		if g.zone == zone {
			continue
		}
		for _, r := range g.nodes {
			refs = append(refs, MemberRef{ID: r.id, Zone: g.zone})
		}
	}
	return refs
}
