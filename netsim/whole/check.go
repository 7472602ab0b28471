package whole

import (
	"fmt"
	"slices"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Limits of a scenario. They catch files that were written for the simulator, and would fill the memory.
const (
	maxNodes = 1000
	maxBytes = 16 << 30 // on all disks together
)

// refusal names a field that whole nodes cannot run, and says whether the scenario uses it.
type refusal struct {
	applies bool
	field   string
	why     string
}

// Check returns an error if whole nodes cannot run a scenario. The error names the first such
// field, with its line.
func Check(s *spec.Scenario) error {
	for _, r := range slices.Concat(sizeRefusals(s), nodeRefusals(s), networkRefusals(s), pullRefusals(s)) {
		if r.applies {
			return s.FieldError(r.field, "not supported with whole nodes: %s", r.why)
		}
	}
	return nil
}

func sizeRefusals(s *spec.Scenario) []refusal {
	var bytes int64
	for _, size := range layerSizes(s) {
		bytes += size * int64(s.Nodes())
	}
	return []refusal{
		{s.Nodes() > maxNodes, "zones", fmt.Sprintf("%d nodes, at most %d fit a process", s.Nodes(), maxNodes)},
		{bytes > maxBytes, "layers", fmt.Sprintf("all nodes together would hold more than %v", quantity.Bytes(maxBytes))},
	}
}

func nodeRefusals(s *spec.Scenario) []refusal {
	const constants = "the daemon has its own constants, and only mesh.lowered changes them"
	const noTime = "work takes no time on the virtual clock"
	list := []refusal{
		{len(s.Swarm) > 0, "swarm", constants},
		{s.Given("mesh.relays"), "mesh.relays", constants},
		{s.Given("mesh.contacts"), "mesh.contacts", constants},
		{s.Given("mesh.small"), "mesh.small", constants},
		{s.Given("delays"), "delays", "the nodes take these steps themselves"},
		{s.Given("processors"), "processors", noTime},
		{s.Busy > 0, "busy", noTime},
		{len(s.Liars) > 0, "liars", "real nodes do not break the rules"},
		{s.Churn.Rate > 0, "churn", "use faults and arrivals instead"},
	}
	for i, z := range s.Zones {
		at := fmt.Sprintf("zones[%d].", i)
		list = append(list,
			refusal{!gossip.ValidZone(z.Name), at + "name", "a node takes only lower-case letters, digits, '.', '-' and '_'"},
			refusal{z.Limits != spec.Limits{}, at + "limits", "the nodes run without rate limits"},
			refusal{z.Limit > 0, at + "zone_limit", "the nodes run without rate limits"},
			refusal{z.SeedLimits != spec.Limits{}, at + "seed_limits", "the nodes run without rate limits"},
		)
	}
	for i, f := range s.Faults {
		at := fmt.Sprintf("faults[%d].", i)
		list = append(list,
			refusal{f.Stop > 0, at + "stop", "a node cannot be halted within the process"},
			refusal{f.StopSeeds > 0, at + "stop_seeds", "a node cannot be halted within the process"},
		)
	}
	return list
}

func networkRefusals(s *spec.Scenario) []refusal {
	const noRate = "a link must carry something, or no mesh forms"
	list := []refusal{
		{s.Given("network"), "network", "the network in memory has fixed windows, and neither jitter, loss nor headers"},
		{s.Origin.Crawling > 0, "origin.crawling", "only links have rates"},
		{s.Origin.PerConnection > 0, "origin.per_connection", "only links have rates"},
	}
	for i, p := range s.WAN.Pairs {
		list = append(list, refusal{p.Rate > 0, fmt.Sprintf("wan.pairs[%d].rate", i), "only the zones have pipes"})
	}
	for i, z := range s.Zones {
		at := fmt.Sprintf("zones[%d].", i)
		list = append(list,
			refusal{z.Unreachable > 0, at + "unreachable", "the network in memory has no NAT"},
			refusal{z.Hosts > 0 && z.Host.Up == 0, at + "host.up", noRate},
			refusal{z.Seeds > 0 && z.SeedHost.Up == 0, at + "seed_host.up", noRate},
			refusal{z.In == 0, at + "in", noRate},
			refusal{z.Out == 0, at + "out", noRate},
		)
	}
	return list
}

func pullRefusals(s *spec.Scenario) []refusal {
	const emptyDisks = "disks are empty at the start; let some hosts arrive earlier instead"
	list := []refusal{
		{len(s.Rollouts) > 0, "rollouts", emptyDisks},
		{len(s.Warm) > 0, "warm", emptyDisks},
		{s.EarlierPulls > 0, "earlier_pulls", "each host pulls once"},
		{s.Pull.Retry > 0, "pull.retry", "each host pulls once"},
		{s.Pull.Unsized, "pull.unsized", "clients read the manifest, which has the sizes"},
		{s.Pull.Shards, "pull.shards", "clients pull images, not models"},
		{s.Origin.NoRange, "origin.no_range", "the registry supports ranges"},
	}
	for i, l := range s.Layers {
		at := fmt.Sprintf("layers[%d].", i)
		list = append(list,
			refusal{len(l.PresentIn) > 0, at + "present_in", emptyDisks},
			refusal{len(l.Cached) > 0, at + "cached", emptyDisks},
		)
	}
	return list
}
