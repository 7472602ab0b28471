package vnet

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Script is a scenario after all random choices are made: the nodes, when they begin to pull, and
// which faults hit them. The simulator and package lab follow the same script, the lab with real
// processes.
type Script struct {
	Nodes []Node
	// OneWay[a][b] is the delay from a node of zone a to a node of zone b, which may be the same
	// zone. ToOrigin[a] is the delay between a node of zone a and the registry, and Origin the least
	// of these.
	OneWay   [][]time.Duration
	ToOrigin []time.Duration
	Origin   time.Duration
	Home     int // zone of the registry, -1 if it is outside all zones
	Strikes  []Strike
	Bound    report.Bound
}

// Node is a host, a seed, or both.
type Node struct {
	Name     string // "a-1", "b-seed-2"
	Zone     int    // index in Scenario.Zones
	Seed     bool
	Host     bool // a host may be a seed too
	Judged   bool // the node counts in the times of a result
	Up, Down quantity.Rate
	// Arrives is when its client begins to pull, from the start of the scenario; -1: it has no
	// client.
	Arrives time.Duration
}

// Harm is the kind of a Strike.
type Harm uint8

// The kinds of harm to a node, a zone and the registry.
const (
	HarmKill    Harm = iota // the node's process ends
	HarmStop                // the node's process stops, with its connections open
	HarmSlow                // Factor scales the node's links
	HarmCut                 // the zone is off the network
	HarmPipe                // Factor scales the zone's pipes
	HarmOrigin              // the registry cannot be reached
	HarmRestart             // the node shuts down, and starts again after the time For
)

// Strike is a fault that hits one node, one zone or the registry.
type Strike struct {
	At     time.Duration // from the start of the scenario
	Harm   Harm
	Fault  int // index in Scenario.Faults
	Node   int // for HarmKill, HarmStop, HarmSlow and HarmRestart
	Zone   int // for HarmCut and HarmPipe
	Factor float64
	Silent bool          // for HarmKill: connections are not reset
	For    time.Duration // duration; 0: for good
}

// NewScript returns a scenario after all its random choices, which depend only on its seed. It
// leaves out churn.
func NewScript(s *spec.Scenario) *Script {
	t := NewTopology(s)
	p := &Script{
		OneWay: t.ZoneDelay, ToOrigin: t.originDelay, Origin: slices.Min(t.originDelay),
		Home: int(t.OriginZone), Strikes: t.Strikes(), Bound: t.Bound(t.Missing()),
	}
	at := Arrivals(t)
	for i, n := range t.Nodes {
		one := Node{Name: n.Name, Zone: int(n.Zone), Seed: n.Seed, Host: n.Host, Judged: t.Judged(int32(i)), Up: quantity.Rate(n.Up), Down: quantity.Rate(n.Down), Arrives: -1}
		if at[i] != Never {
			one.Arrives = at[i].Sub(PullStart)
		}
		p.Nodes = append(p.Nodes, one)
	}
	return p
}

// Strikes draws which nodes the faults hit, and when. It returns the strikes in the order of the
// faults.
func (t *Topology) Strikes() []Strike {
	var all []Strike
	for k, f := range t.Scenario.Faults {
		one := Strike{At: time.Duration(f.At), Fault: k, Factor: f.Factor, Silent: f.Silent, For: time.Duration(f.For)}
		switch {
		case f.Cut != "":
			one.Harm, one.Zone = HarmCut, t.Scenario.ZoneIndex(f.Cut)
		case f.Pipe != "":
			one.Harm, one.Zone = HarmPipe, t.Scenario.ZoneIndex(f.Pipe)
		case f.Origin:
			one.Harm = HarmOrigin
		default:
			key := uint64(KeyFault+k) << 32
			harm, nodes := t.hit(f, key)
			for _, i := range nodes {
				late := time.Duration(float64(f.Spread) * Uniform(Mix(t.Salt^key^Mix(uint64(i)))))
				one.Harm, one.Node, one.At = harm, int(i), time.Duration(f.At)+late
				all = append(all, one)
			}
			continue
		}
		all = append(all, one)
	}
	return all
}

// hit draws the nodes that a fault hits, and says what happens to them. Faults with different keys hit
// nodes independently of each other.
func (t *Topology) hit(f spec.Fault, key uint64) (Harm, []int32) {
	switch {
	case f.KillSeeds > 0:
		return HarmKill, t.Sample(t.Seeds, f.KillSeeds, key)
	case f.StopSeeds > 0:
		return HarmStop, t.Sample(t.Seeds, f.StopSeeds, key)
	case f.KillHosts > 0:
		return HarmKill, t.Sample(t.Hosts, f.KillHosts, key)
	case f.KillRelays > 0:
		relays := slices.DeleteFunc(slices.Clone(t.Hosts), func(i int32) bool { return !t.Nodes[i].Relay })
		return HarmKill, t.Sample(relays, f.KillRelays, key)
	case f.Restart > 0:
		nodes := slices.Concat(t.Hosts, t.separateSeeds())
		return HarmRestart, t.Sample(nodes, int(float64(f.Restart)*float64(len(nodes))+0.5), key)
	case f.Kill > 0:
		return HarmKill, t.DrawHosts(f.Kill, key)
	case f.Stop > 0:
		return HarmStop, t.DrawHosts(f.Stop, key)
	}
	return HarmSlow, t.DrawHosts(f.Slow, key)
}
