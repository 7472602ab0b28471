package netsim

import (
	"time"

	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// Measured is what can be seen from outside of a run with real processes. Into is indexed like
// Scenario.Zones, and the other slices like Script.Nodes.
type Measured struct {
	System string
	// Took is the time from the arrival of each host to its last byte; -1: it did not finish, or
	// has no client.
	Took   []time.Duration
	First  []time.Duration // the same until the first byte of a layer
	Killed []bool
	Image  int64 // bytes of all blobs, as pushed to the registry

	OriginBytes, OriginRequests int64
	Into                        []int64 // bytes that came into each zone
	BySource                    map[string]int64
	Duplicates                  int64 // bytes that nodes had already
	Quarantines                 int64
	WrongBytes                  int64
	Wall                        time.Duration
}

// Result returns what was measured in the form of a simulated run's result. Control messages,
// piece requests and the load of links stay 0: they cannot be seen from outside.
func (m *Measured) Result(s *spec.Scenario, p *vnet.Script) *report.Result {
	r := &report.Result{
		Scenario: s.Name, System: m.System, Seed: s.Seed, Nodes: len(p.Nodes), Zones: len(s.Zones), Bytes: m.Image,
		OriginRequests: m.OriginRequests, BySource: m.BySource, Quarantines: m.Quarantines, WrongBytes: m.WrongBytes, WallS: m.Wall.Seconds(),
	}
	r.Caption = s.Caption()
	var outcomes []report.Outcome
	for i, n := range p.Nodes {
		if n.Arrives >= 0 {
			outcomes = append(outcomes, report.Outcome{
				Name: n.Name, Zone: s.Zones[n.Zone].Name, Arrival: n.Arrives,
				Judged: n.Judged, Done: m.Took[i] >= 0, Killed: m.Killed[i],
				Took: m.Took[i], First: m.First[i], End: n.Arrives + m.Took[i],
			})
		}
	}
	report.SetOutcomes(r, outcomes)
	report.SetBound(r, p.Bound)
	report.SetCopies(r, s.ZoneNames(), p.Home, m.OriginBytes, m.Into)
	var moved int64
	for _, n := range m.BySource {
		moved += n
	}
	if moved > 0 {
		r.Duplicates = float64(m.Duplicates) / float64(moved)
	}
	return r
}
