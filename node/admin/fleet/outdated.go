package fleet

import (
	"cmp"
	"slices"
)

// maxOutdated keeps an answer below maxAnswer.
const maxOutdated = 64

// Outdated is a host that speaks another protocol, so that it is no member and cannot be asked.
type Outdated struct {
	PeerID  string `json:"peer_id"`
	Host    string `json:"host"`
	Version string `json:"version"`
	// Zone and Seed are known only to nodes that have had the host as a member.
	Zone string `json:"zone,omitempty"`
	Seed bool   `json:"seed,omitempty"`
}

// listOutdated returns the connected hosts that speak another protocol.
func (w *Watch) listOutdated() (out []Outdated) {
	former := w.Memory.Absent()
	for _, p := range w.Outdated() {
		o := Outdated{PeerID: p.ID.String(), Host: p.Host, Version: p.Version}
		for _, m := range former {
			if m.ID == p.ID {
				o.Zone, o.Seed = m.Zone, m.Seed
			}
		}
		out = append(out, o)
	}
	return out
}

// addOutdated adds a Host for each outdated host to which this node or one of hosts is connected.
func (w *Watch) addOutdated(hosts []Host) []Host {
	all := w.listOutdated()
	listed := make(map[string]bool)
	for i := range hosts {
		all = append(all, hosts[i].Outdated...)
		hosts[i].Outdated = nil
		listed[hosts[i].PeerID] = true
	}
	slices.SortStableFunc(all, func(a, b Outdated) int { return cmp.Compare(b.Zone, a.Zone) }) // known zones first
	for _, o := range all {
		if !listed[o.PeerID] {
			listed[o.PeerID] = true
			hosts = append(hosts, o.asHost())
		}
	}
	return hosts
}

func (o Outdated) asHost() Host {
	return Host{
		PeerID: o.PeerID, Answer: Answer{Host: o.Host, Version: o.Version, Zone: o.Zone, Seed: o.Seed},
		Silent: "speaks another protocol, and shares nothing with this host",
	}
}
