package explore

import (
	"fmt"
	"slices"

	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Promise is something that users want of every pull. Only Complete always holds: no policy keeps
// both OneCopy and InTime in all fleets.
type Promise string

// The promises.
const (
	// Complete: every host that lives gets the right bytes, and no node breaks an invariant.
	Complete Promise = "complete"
	// OneCopy: the registry sends the image once.
	OneCopy Promise = "origin"
	// OnceIntoZone: the image enters a zone that needs it once.
	OnceIntoZone Promise = "zone"
	// NothingInVain: no bytes enter a zone that does not need the image. See needsCopy.
	NothingInVain Promise = "in-vain"
	// InTime: no host takes more than a fifth and a second longer than if all pulled directly.
	InTime Promise = "late"
)

var promises = []Promise{Complete, OneCopy, OnceIntoZone, NothingInVain, InTime}

// These are the tolerances of the promises about copies, in copies of the image.
const (
	originSlack = 0.02
	zoneSlack   = 0.05
	// faultSlack comes on top of both if something goes wrong: a dead node takes pieces with it.
	faultSlack = 0.2
	// slackBytes comes on top too, so that two pieces of a small image do not break a promise.
	slackBytes = 1 << 20
)

// By how much a host may be later than with a direct pull.
const (
	lateShare   = 0.2
	lateSeconds = 1.0
	// busyFactor multiplies both if nodes wait for processors, which a simulated direct pull does
	// not.
	busyFactor = 4
)

// Breach is a broken promise.
type Breach struct {
	Promise Promise `json:"promise"`
	Text    string  `json:"text"` // the figures
}

func breaks(list []Breach, p Promise) bool {
	return slices.ContainsFunc(list, func(b Breach) bool { return b.Promise == p })
}

// breaches returns the promises that a run broke, in the order of promises and for zones and hosts
// only the worst case. direct is the same scenario without meshd.
func breaches(s *spec.Scenario, r, direct *report.Result) []Breach {
	var all []Breach
	add := func(p Promise, format string, args ...any) {
		all = append(all, Breach{p, fmt.Sprintf(format, args...)})
	}
	if r.Failed > 0 || r.WrongBytes > 0 {
		add(Complete, "%d hosts failed, %d wrong bytes", r.Failed, r.WrongBytes)
	}
	slack := slackBytes / float64(max(r.Bytes, 1))
	if len(s.Faults) > 0 {
		slack += faultSlack
	}
	if r.OriginCopies > 1+originSlack+slack {
		add(OneCopy, "%.2f copies from the registry", r.OriginCopies)
	}
	if zone, copies := mostInto(s, r, true); copies > 1+zoneSlack+slack {
		add(OnceIntoZone, "%.2f copies into %s", copies, zone)
	}
	if zone, copies := mostInto(s, r, false); copies > zoneSlack+slack {
		add(NothingInVain, "%.2f unneeded copies into %s", copies, zone)
	}
	if host, took, directly := latest(s, r, direct); host != "" {
		add(InTime, "%s took %.2f s, directly %.2f s", host, took, directly)
	}
	return all
}

// mostInto returns the zone that the most copies entered. It looks at the zones that need a copy if
// needed is true, and at the others if not. Hosts that cannot reach each other within their zone
// need a copy each, so their copies count as one.
func mostInto(s *spec.Scenario, r *report.Result, needed bool) (name string, copies float64) {
	for _, z := range s.Zones {
		n := r.IntoZone[z.Name]
		if z.Closed() {
			n /= float64(max(z.Hosts, 1))
		}
		if needsCopy(s, z) == needed && n > copies {
			name, copies = z.Name, n
		}
	}
	return name, copies
}

// needsCopy reports whether the image may enter a zone from outside. In general it may if a host
// pulls there. There are two exceptions. A seed beside the registry keeps what it reads, so nothing
// has to flow back to its zone, unless that seed fails. And if no seed is beside the registry and
// only zones without pulls have seeds, the operator wants those seeds to read.
func needsCopy(s *spec.Scenario, z spec.Zone) bool {
	home := func(z spec.Zone) bool { return z.Name == s.Origin.Zone }
	seedsPull := slices.ContainsFunc(s.Arrivals, func(a spec.Arrival) bool { return a.Seeds })
	switch {
	case home(z) && z.AllSeeds() > 0 && len(s.Faults) == 0:
		return false
	case z.Hosts > 0 || seedsPull:
		return true
	}
	return !slices.ContainsFunc(s.Zones, func(o spec.Zone) bool {
		return o.AllSeeds() > 0 && (o.Hosts > 0 || home(o))
	})
}

// latest returns the host that overran its time most, and how long it took with meshd and directly.
// host is empty if all were in time.
func latest(s *spec.Scenario, r, direct *report.Result) (host string, took, directly float64) {
	factor, most := 1.0, 0.0
	if s.Processors.Wait > 0 {
		factor = busyFactor
	}
	times := map[string]float64{}
	for _, h := range direct.Hosts {
		if h.State == "done" {
			times[h.Name] = h.Took
		}
	}
	for _, h := range r.Hosts {
		d, ok := times[h.Name]
		if over := h.Took - d - factor*(lateShare*d+lateSeconds); ok && over > most {
			host, took, directly, most = h.Name, h.Took, d, over
		}
	}
	return host, took, directly
}
