package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Limits of a scenario that one machine can run.
const (
	maxNodes = 100
	maxZones = 200                  // addresses are 10.ZONE.0.0/16
	maxBytes = 64 << 30             // on all disks together, in bytes
	minRate  = 10e3                 // bytes a second
	maxRTT   = 1 * time.Millisecond // within a zone, where the kernel adds the only delay
)

// Check returns an error if the lab cannot run a scenario. The error names the first field that
// the lab does not support, with its line.
func Check(s *spec.Scenario) error {
	bytes := int64(0)
	for _, l := range s.Layers {
		bytes += int64(l.Size) * int64(l.Count)
	}
	for _, c := range []struct {
		bad   bool
		field string
		why   string
	}{
		{s.Nodes() > maxNodes, "zones", fmt.Sprintf("%d nodes, at most %d processes fit a machine", s.Nodes(), maxNodes)},
		{len(s.Zones) > maxZones, "zones", fmt.Sprintf("at most %d zones have addresses", maxZones)},
		{bytes*int64(s.Nodes()) > maxBytes, "layers", fmt.Sprintf("all nodes together would hold more than %v", quantity.Bytes(maxBytes))},
		{s.Pull.Unsized, "pull.unsized", "clients of the lab read the manifest, which has the sizes"},
		{s.Origin.Down, "origin.down", "the image could not be pushed"},
		{s.Origin.NoRange, "origin.no_range", "the lab's registry supports ranges"},
		{s.Origin.Crawling > 0, "origin.crawling", "the router does not tell connections apart"},
		{s.Origin.PerConnection > 0, "origin.per_connection", "the router does not tell connections apart"},
		{s.Network.Loss > 0, "network.loss", "the router loses packets only when a queue is full"},
		{len(s.Liars) > 0, "liars", "real nodes do not break the rules"},
		{len(s.Warm) > 0, "warm", "disks are empty at the start"},
		{slices.ContainsFunc(s.Layers, func(l spec.Layer) bool { return len(l.PresentIn)+len(l.Cached) > 0 }), "layers", "disks are empty at the start"},
		{slices.ContainsFunc(s.Zones, func(z spec.Zone) bool {
			return z.Limits != spec.Limits{} || z.SeedLimits != spec.Limits{} || z.Limit > 0
		}), "zones", "the lab's nodes have no limits"},
		{s.EarlierPulls > 0, "earlier_pulls", "the lab has one image"},
		{s.Churn.Rate > 0, "churn", "use faults and arrivals instead"},
		{len(s.Swarm) > 0, "swarm", "the daemon's constants cannot be set from outside"},
		{s.Mesh.Lowered, "mesh.lowered", "the daemon's constants cannot be set from outside"},
		{s.Host.Connections > 0, "host.connections", "the daemon's constants cannot be set from outside"},
		{s.Pull.Own, "pull.own", "the lab has one image"},
	} {
		if c.bad {
			return refuse(s, c.field, c.why)
		}
	}
	for i, z := range s.Zones {
		if err := checkZone(s, fmt.Sprintf("zones[%d].", i), z); err != nil {
			return err
		}
	}
	for i, f := range s.Faults {
		switch at := fmt.Sprintf("faults[%d].", i); {
		case f.Origin:
			return refuse(s, at+"origin", "the lab's registry is always reachable")
		case f.KillRelays > 0:
			return refuse(s, at+"kill_relays", "the lab does not know which hosts are elected")
		case f.Restart > 0:
			return refuse(s, at+"restart", "the lab starts each node once")
		}
	}
	return nil
}

// checkZone refuses a zone with hosts that cannot be dialled, with a round trip between its hosts
// that is longer than maxRTT, or with a link that is slower than minRate: too slow even for the
// acknowledgements of TCP.
func checkZone(s *spec.Scenario, at string, z spec.Zone) error {
	if z.Unreachable > 0 {
		return refuse(s, at+"unreachable", "its router has no NAT, so every host can be dialled")
	}
	if time.Duration(z.RTT) > maxRTT {
		return refuse(s, at+"rtt", fmt.Sprintf("at most %v: within a zone the kernel adds the only delay", maxRTT))
	}
	for _, c := range []struct {
		field string
		rate  quantity.Rate
		used  bool
	}{
		{"host.up", z.Host.Up, z.Hosts > 0},
		{"host.down", z.Host.Down, z.Hosts > 0},
		{"seed_host.up", z.SeedHost.Up, z.Seeds > 0},
		{"seed_host.down", z.SeedHost.Down, z.Seeds > 0},
		{"out", z.Out, len(s.Zones) > 1},
		{"in", z.In, len(s.Zones) > 1},
	} {
		if c.used && c.rate < minRate {
			return refuse(s, at+c.field, fmt.Sprintf("at least %v a second, or TCP cannot even acknowledge", quantity.Bytes(minRate)))
		}
	}
	return nil
}

func refuse(s *spec.Scenario, field, why string) error {
	return s.FieldError(field, "not supported in the lab: %s", why)
}

// Ready returns the names of the ready-made scenarios for the lab.
func Ready() []string {
	return slices.DeleteFunc(netsim.Ready(), func(name string) bool { return !strings.HasPrefix(name, "lab-") })
}
