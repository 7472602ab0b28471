package netsim

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// world is all hosts of a run and the state that they share.
type world struct {
	*vnet.Engine
	layers    *layers
	cfg       swarm.Config
	hosts     []*host
	byID      []int32 // nodes sorted by id
	discovery *discovery

	cutUntil        []swarm.Time // by zone: off the network until then
	originDownUntil swarm.Time   // the registry is unreachable until then
	arrivals        []swarm.Time // by node: start of the pull; vnet.Never for seeds

	openPulls int // pulls that have not ended

	recorder *recorder   // nil: nothing is recorded
	violated atomic.Bool // some host broke a rule
}

func newWorld(s *spec.Scenario) (*world, error) {
	cfg, err := s.SwarmConfig()
	if err != nil {
		return nil, err
	}
	t := vnet.NewTopology(s)
	w := &world{Engine: vnet.NewEngine(t), layers: newLayers(s), cfg: cfg, cutUntil: make([]swarm.Time, len(s.Zones))}
	w.discovery = newDiscovery(t, len(w.layers.list))
	w.Apply = w.applyUpdate
	for i := range t.Nodes {
		w.byID = append(w.byID, int32(i))
	}
	slices.SortFunc(w.byID, func(a, b int32) int { return cmp.Compare(t.Nodes[a].ID, t.Nodes[b].ID) })
	for i := range t.Nodes {
		h := newHost(w, int32(i))
		w.hosts = append(w.hosts, h)
		w.Agents[i] = h
		w.Events.Put(vnet.Event{Node: int32(i), Kind: vnet.EventNodeUp})
	}
	w.fillDisks()
	w.scheduleArrivals()
	w.scheduleFaults()
	return w, nil
}

// fillDisks puts the layers of Scenario.Warm on the disks, and those that are present or cached in a
// zone.
func (w *world) fillDisks() {
	for b, l := range w.layers.list {
		for _, zone := range l.presentIn {
			for _, i := range w.Topo.Zones[w.Topo.Scenario.ZoneIndex(zone)] {
				w.fillDisk(i, int32(b), 1)
			}
		}
		for _, c := range l.cached {
			w.fillCaches(int32(b), c)
		}
	}
	for k, warm := range w.Topo.Scenario.Warm {
		nodes := w.Topo.DrawHosts(warm.Share, uint64(vnet.KeyWarm+k)<<32)
		if warm.Seeds {
			nodes = w.Topo.Seeds
		}
		for _, i := range nodes {
			if z := warm.Zone; z != "" && w.Topo.Scenario.ZoneIndex(z) != int(w.Topo.Nodes[i].Zone) {
				continue
			}
			for b := range w.layers.list {
				w.fillDisk(i, int32(b), warm.Part)
			}
		}
	}
}

// fillCaches puts a layer on the disks of some nodes of a zone, which have announced it.
func (w *world) fillCaches(b int32, c spec.Cached) {
	for n, i := range w.Topo.Zones[w.Topo.Scenario.ZoneIndex(c.Zone)] {
		node := &w.Topo.Nodes[i]
		asSeed := node.Seed && c.Seeds
		asHost := node.Host && n < c.Hosts
		if asSeed || asHost {
			w.fillDisk(i, b, 1)
			w.discovery.announce(vnet.Update{Kind: updateHoldingGlobal, Node: i, Blob: b})
		}
	}
}

// fillDisk puts a random share of a layer's pieces on a disk.
func (w *world) fillDisk(node, b int32, part quantity.Share) {
	p := &w.hosts[node].pulls[b]
	for i := range p.have.Len() {
		key := uint64(vnet.KeyPart)<<40 ^ uint64(node)<<20 ^ uint64(i)
		if part >= 1 || vnet.Uniform(vnet.Mix(w.Topo.Salt^vnet.Mix(key^uint64(b)<<48))) < float64(part) {
			p.store(swarm.PieceIndex(i), -1, false)
		}
	}
	p.whole = p.complete()
}

// sourceOf returns how to count bytes that one node (from) sends to another (to): as
// vnet.SourceZone if both are in the same zone, else as vnet.SourceOtherZone.
func (w *world) sourceOf(from, to int32) int {
	if w.Topo.ZoneOf[from] == w.Topo.ZoneOf[to] {
		return vnet.SourceZone
	}
	return vnet.SourceOtherZone
}

// attesterID returns the id of node i, which signed the hash of a piece. It returns "" for -1: the
// piece was on the host's disk at the start.
func (w *world) attesterID(i int32) swarm.PeerID {
	if i < 0 {
		return ""
	}
	return w.Topo.Nodes[i].ID
}

// cutBetween returns when the last cut between two nodes ends or ended: until then nothing passes.
// It returns 0 if there was no cut.
func (w *world) cutBetween(a, b int32) swarm.Time {
	za, zb := w.Topo.ZoneOf[a], w.Topo.ZoneOf[b]
	if za == zb {
		return 0
	}
	return max(w.cutUntil[za], w.cutUntil[zb])
}

// originError returns the error with which a node's request to the registry would fail now, 0 if
// it would succeed.
func (w *world) originError(node int32, now swarm.Time) swarm.OriginErrorKind {
	z := w.Topo.Nodes[node].Zone
	away := w.Topo.Scenario.Origin.Down || now < w.originDownUntil
	if home := w.Topo.OriginZone; home != z {
		away = away || now < w.cutUntil[z] || home >= 0 && now < w.cutUntil[home]
	}
	if away {
		return swarm.OriginUnreachable
	}
	return 0
}

// Updates that hosts make to the state of the world.
const (
	updateSearch        vnet.UpdateKind = iota // search for providers of a blob
	updateFetching                             // announce that the node is fetching a blob
	updateHolding                              // announce that the node has a blob, in its zone
	updateHoldingGlobal                        // announce that the node has a blob, in all zones
	updatePullEnded                            // the node's pull ended, well or not
	updateRecord                               // the node's journal has records for the recorder
)

func (w *world) applyUpdate(s vnet.Update) {
	switch s.Kind {
	case updateSearch:
		w.discovery.find(s, w.Now, func(ev vnet.Event) { w.Events.Put(ev) })
	case updateRecord:
		w.recorder.collect(w.hosts[s.Node].journal)
	case updatePullEnded:
		w.checkPullEnd(s.Node)
		w.openPulls--
	default:
		w.discovery.announce(s)
	}
}
