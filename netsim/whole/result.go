package whole

import (
	"github.com/meshd-project/meshd/netsim/report"
)

// System is the name of whole nodes in a result.
const System = "whole"

// Result is the outcome of a run. Of report.Result it has the times, the copies, the duplicates and
// the partners, but nothing about messages and links.
type Result struct {
	report.Result
	// MostConnections is the most control connections that an ordinary host had at a time.
	MostConnections int
	// ManifestGets and ManifestHeads are the requests for manifests that the registry has served.
	ManifestGets, ManifestHeads int64
}

// pullOutcome is how the pull of a machine went. It is the zero value for a machine without a client.
type pullOutcome struct {
	report.Outcome
	wrongBytes int64
}

// resultOf returns the figures that are known at the end of the script.
func (r *run) resultOf(pulls []pullOutcome) *Result {
	s := r.scenario
	result := &Result{Result: report.Result{Scenario: s.Name, System: System, Seed: s.Seed, Nodes: s.Nodes(), Zones: len(s.Zones)}}
	result.Caption = s.Caption()
	result.Bytes = r.bytesOfOneCopy(pulls)
	var outcomes []report.Outcome
	var partners []int
	for i, m := range r.machines {
		if m.Arrives >= 0 {
			outcomes = append(outcomes, pulls[i].Outcome)
			result.WrongBytes += pulls[i].wrongBytes
		}
		if !m.Seed {
			partners = append(partners, r.partners.count(m.id))
			result.MostConnections = max(result.MostConnections, m.station.TakeMostConnections(controlPort))
		}
	}
	report.SetOutcomes(&result.Result, outcomes)
	report.SetPartners(&result.Result, partners)
	report.SetBound(&result.Result, r.script.Bound)
	return result
}

// bytesOfOneCopy returns the size of the image. If each host has an image of its own, it returns the size
// of all, except for those of hosts that were killed before they had them.
func (r *run) bytesOfOneCopy(pulls []pullOutcome) (bytes int64) {
	size := r.images[0].size()
	if !r.scenario.Pull.Own {
		return size
	}
	for i, p := range pulls {
		cutShort := p.Killed && !p.Done
		if r.machines[i].Arrives >= 0 && !cutShort {
			bytes += size
		}
	}
	return bytes
}

// addTraffic adds the copies and duplicates to a result. It is called when all nodes have stopped.
func (r *run) addTraffic(result *Result) {
	var zones []string
	for _, z := range r.scenario.Zones {
		zones = append(zones, z.Name)
	}
	into := make([]int64, len(zones))
	var moved, duplicates int64
	for _, m := range r.machines {
		t := m.received()
		into[m.Zone] += t.otherZone
		if m.Zone != r.script.Home {
			into[m.Zone] += t.origin
		}
		moved += t.zone + t.otherZone + t.origin
		duplicates += t.duplicates
	}
	report.SetCopies(&result.Result, zones, r.script.Home, r.registry.blobBytes.Load(), into)
	result.OriginRequests = r.registry.blobRequests.Load()
	result.ManifestGets = r.registry.manifestGets.Load()
	result.ManifestHeads = r.registry.manifestHeads.Load()
	result.Duplicates = float64(duplicates) / float64(max(moved, 1))
}
