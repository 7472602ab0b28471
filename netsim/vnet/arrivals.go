package vnet

import (
	"math"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/spec"
)

// PullStart is the start of a scenario: its times count from here. The nodes are up and know each
// other by then.
const PullStart = swarm.Time(10 * time.Millisecond)

// Arrivals returns when the client of each node begins to pull; Never if the node has none.
func Arrivals(t *Topology) []swarm.Time {
	at := make([]swarm.Time, len(t.Nodes))
	for i := range at {
		at[i] = Never
	}
	left := t.pulling(t.Hosts)
	// place sets when some hosts begin to pull, as the entry a says. k is its index in the
	// scenario's arrivals.
	place := func(k int, a spec.Arrival, hosts []int32) {
		next := 0.0
		for n, i := range hosts {
			key := Mix(t.Salt ^ uint64(keyArrival+k)<<32 ^ uint64(i))
			d := 0.0
			switch a.Kind {
			case "poisson":
				next -= math.Log(1-Uniform(key)) / a.Rate
				d = next
			case "rolling":
				d = time.Duration(a.Over).Seconds() * float64(n) / float64(len(hosts))
			case "uniform":
				d = time.Duration(a.Over).Seconds() * Uniform(key)
			}
			at[i] = PullStart.Add(time.Duration(a.At) + time.Duration(d*1e9))
		}
		left = slices.DeleteFunc(left, func(i int32) bool { return at[i] != Never })
	}
	for k, a := range t.Scenario.Arrivals {
		if a.Seeds {
			place(k, a, t.pulling(t.separateSeeds()))
		}
		if a.Share > 0 {
			n := int(float64(a.Share)*float64(len(t.pulling(t.Hosts))) + 0.5)
			place(k, a, t.Sample(left, n, uint64(keyArrival+k)<<32))
		}
	}
	rest := spec.Arrival{Kind: "at_once"}
	for _, a := range t.Scenario.Arrivals {
		if a.Share == 0 && !a.Seeds {
			rest = a
		}
	}
	place(len(t.Scenario.Arrivals), rest, left)
	return at
}

// separateSeeds returns the seeds that are not hosts.
func (t *Topology) separateSeeds() []int32 {
	return slices.DeleteFunc(slices.Clone(t.Seeds), func(i int32) bool { return t.Nodes[i].Host })
}

// pulling returns the given nodes whose zones pull in this run.
func (t *Topology) pulling(nodes []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(nodes), func(i int32) bool { return !t.pulls(i) })
}

func (t *Topology) pulls(i int32) bool { return t.Scenario.Pulls(t.Scenario.Zones[t.ZoneOf[i]].Name) }
