package vnet

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/spec"
)

// NodeSpec is a host, a seed, or both.
type NodeSpec struct {
	ID       swarm.PeerID
	Name     string
	Zone     int32
	Seed     bool
	Host     bool // it pulls the image; a host may be a seed too
	Relay    bool
	slow     bool // of a slow class: not judged
	Lie      Lie
	Up, Down float64
	// OriginLimit is the highest rate at which it reads from the registry; 0: any.
	OriginLimit float64

	Unreachable bool // no other node can dial it
}

// Topology is the nodes of a run and the delays between them. It does not change during the run.
type Topology struct {
	Scenario   *spec.Scenario
	Nodes      []NodeSpec
	Zones      [][]int32 // nodes of each zone, hosts before seeds
	Hosts      []int32   // including those that are seeds too
	Seeds      []int32
	Refs       []swarm.MemberRef // by node
	ZoneOf     []int32           // by node: the same as Nodes[i].Zone, in less memory
	knownToAll []int32           // seeds and relays

	ZoneDelay   [][]time.Duration // one way, from zone to zone
	originDelay []time.Duration   // one way, from each zone to the registry
	OriginZone  int32             // zone of the registry, -1 if it is outside all zones
	Salt        uint64            // for Mix, from the scenario's seed
	fullMesh    bool              // all nodes know each other
}

const (
	peerIDPrefix = "\x00\x24\x08\x01\x12\x20"
	peerIDSize   = len(peerIDPrefix) + 32
)

// PeerID returns the id of the node with index i. It has the form and length of an ed25519 peer
// id. Sorted by id, the nodes are in a random order. The id ends with the index, so that IndexOf
// can find it.
func PeerID(salt uint64, i int) swarm.PeerID {
	raw := make([]byte, 0, peerIDSize)
	raw = append(raw, peerIDPrefix...)
	for k := range uint64(3) {
		raw = binary.BigEndian.AppendUint64(raw, Mix(salt+Mix(uint64(i)<<2|k)))
	}
	raw = binary.BigEndian.AppendUint64(raw, uint64(i))
	return swarm.PeerID(raw)
}

// IndexOf returns the index of the node with an id that PeerID made, -1 for any other id.
func (t *Topology) IndexOf(id swarm.PeerID) int32 {
	if len(id) != peerIDSize {
		return -1
	}
	i := int32(id[34])<<24 | int32(id[35])<<16 | int32(id[36])<<8 | int32(id[37])
	if i < 0 || int(i) >= len(t.Nodes) {
		return -1
	}
	return i
}

// NewTopology returns the nodes of a scenario. It draws everything random from the scenario's
// seed.
func NewTopology(s *spec.Scenario) *Topology {
	t := &Topology{Scenario: s, Salt: Mix(s.Seed), Zones: make([][]int32, len(s.Zones))}
	for zi, z := range s.Zones {
		for i := range z.Hosts {
			seed := i >= z.OrdinaryHosts()
			t.add(zi, NodeSpec{
				Name: fmt.Sprintf("%s-%d", z.Name, i+1), Host: true, Seed: seed, Relay: seed || i < s.Mesh.Relays,
				Up: float64(z.Host.Up), Down: float64(z.Host.Down),
			})
		}
		for i := range z.Seeds {
			t.add(zi, NodeSpec{Name: fmt.Sprintf("%s-seed-%d", z.Name, i+1), Seed: true, Relay: true, Up: float64(z.SeedHost.Up), Down: float64(z.SeedHost.Down)})
		}
	}
	t.fullMesh = len(t.Nodes) <= s.Mesh.Small
	for i, n := range t.Nodes {
		if n.Seed {
			t.Seeds = append(t.Seeds, int32(i))
		}
		if n.Host {
			t.Hosts = append(t.Hosts, int32(i))
		}
		if n.Seed || n.Relay {
			t.knownToAll = append(t.knownToAll, int32(i))
		}
	}
	t.setDelays()
	t.applyClasses()
	t.applyLimits()
	t.assignLies()
	t.drawUnreachable()
	return t
}

func (t *Topology) add(zone int, n NodeSpec) {
	i := len(t.Nodes)
	n.ID, n.Zone = PeerID(t.Salt, i), int32(zone)
	t.Nodes = append(t.Nodes, n)
	t.Zones[zone] = append(t.Zones[zone], int32(i))
	t.ZoneOf = append(t.ZoneOf, int32(zone))
	t.Refs = append(t.Refs, swarm.MemberRef{ID: n.ID, Zone: t.Scenario.Zones[zone].Name})
}

func (t *Topology) setDelays() {
	for a, za := range t.Scenario.Zones {
		row := make([]time.Duration, len(t.Scenario.Zones))
		for b := range row {
			rtt := t.Scenario.WAN.RTT
			if a == b {
				rtt = za.RTT
			}
			for _, p := range t.Scenario.WAN.Pairs {
				if p.RTT > 0 && (t.Scenario.ZoneIndex(p.A) == a && t.Scenario.ZoneIndex(p.B) == b || t.Scenario.ZoneIndex(p.A) == b && t.Scenario.ZoneIndex(p.B) == a) {
					rtt = p.RTT
				}
			}
			row[b] = time.Duration(rtt) / 2
		}
		t.ZoneDelay = append(t.ZoneDelay, row)
	}
	t.OriginZone = int32(t.Scenario.ZoneIndex(t.Scenario.Origin.Zone))
	t.setOriginDelays()
}

func (t *Topology) applyClasses() {
	for k, c := range t.Scenario.Classes {
		for _, i := range t.DrawHosts(c.Share, uint64(keyClass+k)<<32) {
			n := &t.Nodes[i]
			if c.Host.Up > 0 {
				n.Up = float64(c.Host.Up)
			}
			if c.Host.Down > 0 {
				n.Down = float64(c.Host.Down)
			}
			n.slow = c.Slow
		}
	}
}

// applyLimits slows each node down to the limits of its zone.
func (t *Topology) applyLimits() {
	for i := range t.Nodes {
		n := &t.Nodes[i]
		l := t.Scenario.Zones[n.Zone].Limits
		if n.Seed {
			l = t.Scenario.Zones[n.Zone].SeedLimits
		}
		n.Up, n.Down = min(n.Up, cmp.Or(float64(l.Upload), n.Up)), min(n.Down, cmp.Or(float64(l.Download), n.Down))
		n.OriginLimit = float64(l.Origin)
	}
}

func (t *Topology) assignLies() {
	for k, l := range t.Scenario.Liars {
		who := t.DrawHosts(l.Share, uint64(keyLiar+k)<<32)
		if l.Seeds > 0 {
			who = t.Sample(t.Seeds, l.Seeds, uint64(keyLiar+k)<<32)
		}
		for _, i := range who {
			t.Nodes[i].Lie = Lies[l.How]
		}
	}
}

// Lie is the way in which a node breaks the rules.
type Lie uint8

// The kinds of lies.

const (
	Honest     Lie = iota
	LieCorrupt     // sends wrong bytes
	LieForge       // signs wrong bytes as if they came from the registry
	LieStall       // accepts requests and sends nothing
	LieBoast       // says that it has all pieces
)

// Lies has the kinds of lies by their names in spec.Liars.
var Lies = map[string]Lie{"corrupt": LieCorrupt, "forge": LieForge, "stall": LieStall, "boast": LieBoast}

// MessageDelay returns the time from sending a message to its handling.
func (t *Topology) MessageDelay(a, b int32) time.Duration {
	return t.OneWay(a, b) + time.Duration(t.Scenario.Delays.Process)
}

// OneWay returns the latency between two nodes: that of their zones, plus a random part for each
// pair.
func (t *Topology) OneWay(a, b int32) time.Duration {
	half := t.ZoneDelay[t.ZoneOf[a]][t.ZoneOf[b]]
	if t.Scenario.Network.Jitter == 0 {
		return half
	}
	lo, hi := uint64(min(a, b)), uint64(max(a, b))
	return half + time.Duration(float64(half)*float64(t.Scenario.Network.Jitter)*Uniform(Mix(t.Salt^(lo<<32|hi))))
}

// RTT returns the round-trip time between two nodes.
func (t *Topology) RTT(a, b int32) time.Duration { return 2 * t.OneWay(a, b) }

// windowWidth returns the length of the engine's windows: the least delay between two nodes. In a
// longer window, nodes could affect each other.
func (t *Topology) windowWidth() time.Duration {
	least := slices.Min(t.originDelay)
	for _, row := range t.ZoneDelay {
		for _, d := range row {
			least = min(least, d)
		}
	}
	return max(least+time.Duration(t.Scenario.Delays.Process), minDelay)
}

// minDelay is the least length of a window. Network delays below it are rounded up to it.
const minDelay = 50 * time.Microsecond
