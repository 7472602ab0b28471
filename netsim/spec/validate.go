package spec

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/quantity"
)

// Limits of a scenario. They catch typing errors that would fill the memory.
const (
	maxHosts  = 200_000
	maxZones  = 1000
	maxLayers = 10_000
	maxPieces = 200_000_000 // of all layers, on all nodes
	maxRuns   = 10_000
	maxSwept  = 100     // fields of all sweeps
	maxSweep  = 8 << 20 // bytes of all runs of a file, see Scenario.size
	maxName   = 255     // bytes of a zone's name, which each of its hosts has in its own
)

// maxEarlierPulls is the highest Scenario.EarlierPulls.
const maxEarlierPulls = 100

// validate checks a complete scenario. Each check names the field that fails it.
func (s *Scenario) validate() error {
	for _, check := range []func() error{
		s.checkZones, s.checkPull, s.checkArrivals, s.checkFaults, s.checkLiars, s.checkWarm, s.checkClasses, s.checkConnections,
		s.checkImages, s.checkRollouts, s.checkLimits, s.checkSweep, s.checkSwarm, s.checkGoals, s.checkReach,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// checkNumbers refuses too many zones, nodes and layers before any are made.
func (s *Scenario) checkNumbers() error {
	zones, nodes, pullers := 0, 0, 0
	for i, z := range s.Zones {
		zones += z.Count
		nodes += z.Count * (z.Hosts + z.Seeds)
		pullers += z.Count * z.Hosts
		switch {
		case len(z.Name) > maxName:
			return s.FieldError(fmt.Sprintf("zones[%d].name", i), "%d bytes, at most %d", len(z.Name), maxName)
		case zones > maxZones:
			return s.FieldError("zones", "%d zones, at most %d", zones, maxZones)
		case nodes > maxHosts:
			return s.FieldError("zones", "%d nodes, at most %d", nodes, maxHosts)
		}
	}
	if pullers == 0 {
		return s.FieldError("zones", "there is no host: nobody pulls")
	}
	layers, pieces := 0, 0
	for i, l := range s.Layers {
		if l.Size > swarm.MaxBlobSize {
			return s.FieldError(fmt.Sprintf("layers[%d].size", i), "is larger than a blob can be")
		}
		layers += max(l.Count, 1)
		pieces += max(l.Count, 1) * swarm.LayoutOf(int64(l.Size)).Pieces()
		switch {
		case layers > maxLayers:
			return s.FieldError("layers", "%d layers, at most %d", layers, maxLayers)
		case pieces*nodes > maxPieces:
			return s.FieldError("layers", "%d pieces on %d nodes, at most %d in all", pieces, nodes, maxPieces)
		}
	}
	return nil
}

func (s *Scenario) checkZones() error {
	zones := s.zoneIndices()
	for i, z := range s.Zones {
		at := fmt.Sprintf("zones[%d]", i)
		switch {
		case z.Name == "":
			return s.FieldError(at+".name", "is missing")
		case zones.of(z.Name) != i:
			return s.FieldError(at+".name", "there are two zones %q", z.Name)
		case z.Hosts+z.Seeds == 0:
			return s.FieldError(at, "has neither hosts nor seeds")
		case z.SeedsAmongHosts > z.Hosts:
			return s.FieldError(at+".seeds_among_hosts", "is more than the %d hosts of the zone", z.Hosts)
		}
	}
	if !slices.ContainsFunc(s.Zones, func(z Zone) bool { return !z.Closed() }) {
		return s.FieldError("zones[0].unreachable", "no node can be reached, so no mesh can form")
	}
	for i, p := range s.WAN.Pairs {
		at := fmt.Sprintf("wan.pairs[%d]", i)
		if zones.of(p.A) < 0 {
			return s.FieldError(at+".a", "there is no zone %q", p.A)
		}
		if zones.of(p.B) < 0 || p.A == p.B {
			return s.FieldError(at+".b", "there is no other zone %q", p.B)
		}
	}
	if z := s.Origin.Zone; z != "" && zones.of(z) < 0 {
		return s.FieldError("origin.zone", "there is no zone %q", z)
	}
	return nil
}

// ZoneIndex returns the index of a zone, -1 if there is none with that name.
func (s *Scenario) ZoneIndex(name string) int {
	return slices.IndexFunc(s.Zones, func(z Zone) bool { return z.Name == name })
}

func (s *Scenario) checkPull() error {
	if n := s.Pull.Parallel; n < 1 || n > maxLayers {
		return s.FieldError("pull.parallel", "must be from 1 to %d", maxLayers)
	}
	if time.Duration(s.Pull.Retry) > time.Minute {
		return s.FieldError("pull.retry", "is more than a minute")
	}
	return nil
}

func (s *Scenario) checkArrivals() error {
	sum, open := quantity.Share(0), -1
	for i, a := range s.Arrivals {
		at := fmt.Sprintf("arrivals[%d]", i)
		switch a.Kind {
		case "at_once":
		case "poisson":
			if a.Rate < minArrivals {
				return s.FieldError(at+".rate", "must be more than 0 hosts per second, at least %v", minArrivals)
			}
		case "rolling", "uniform":
			if a.Over <= 0 {
				return s.FieldError(at+".over", "must be more than 0")
			}
		default:
			return s.FieldError(at+".kind", "%q is none of at_once, poisson, rolling, uniform", a.Kind)
		}
		if a.At >= s.Limit {
			return s.FieldError(at+".at", "is not before the limit of %v", time.Duration(s.Limit))
		}
		if a.Seeds && a.Share > 0 {
			return s.FieldError(at, "must not have both share and seeds")
		}
		if a.Share == 0 && !a.Seeds {
			if open >= 0 {
				return s.FieldError(at+".share", "is missing: only one entry may leave it out, and takes all remaining hosts")
			}
			open = i
		}
		sum += a.Share
	}
	if sum > 1.0001 {
		return s.FieldError("arrivals", "the shares add up to more than all hosts")
	}
	return nil
}

// minArrivals is the lowest Arrival.Rate, in hosts per second. At a much lower rate, the time of
// the last arrival would overflow.
const minArrivals = 1e-3

func (s *Scenario) checkFaults() error {
	zones := s.zoneIndices()
	for i, f := range s.Faults {
		at := fmt.Sprintf("faults[%d]", i)
		n := 0
		for _, set := range []bool{f.Kill > 0, f.KillSeeds > 0, f.KillHosts > 0, f.KillRelays > 0, f.Restart > 0, f.Stop > 0, f.StopSeeds > 0, f.Slow > 0, f.Cut != "", f.Pipe != "", f.Origin} {
			if set {
				n++
			}
		}
		if n != 1 {
			return s.FieldError(at, "must have one of kill, kill_seeds, kill_hosts, kill_relays, restart, stop, stop_seeds, slow, cut, pipe, origin; has %d", n)
		}
		switch {
		case f.Cut != "" && zones.of(f.Cut) < 0:
			return s.FieldError(at+".cut", "there is no zone %q", f.Cut)
		case f.Pipe != "" && zones.of(f.Pipe) < 0:
			return s.FieldError(at+".pipe", "there is no zone %q", f.Pipe)
		case f.Cut != "" && f.For == 0:
			return s.FieldError(at+".for", "is missing: a zone that stays cut off can never finish")
		case f.Factor <= 0 && (f.Slow > 0 || f.Pipe != ""):
			return s.FieldError(at+".factor", "must be more than 0")
		}
	}
	return nil
}

// lieKinds are the values of Liars.How.
var lieKinds = []string{"corrupt", "forge", "stall", "boast"}

func (s *Scenario) checkLiars() error {
	for i, l := range s.Liars {
		at := fmt.Sprintf("liars[%d]", i)
		if !slices.Contains(lieKinds, l.How) {
			return s.FieldError(at+".how", "%q is none of %s", l.How, strings.Join(lieKinds, ", "))
		}
		if (l.Share > 0) == (l.Seeds > 0) {
			return s.FieldError(at, "must have either share or seeds")
		}
	}
	return nil
}

func (s *Scenario) checkWarm() error {
	zones := s.zoneIndices()
	for i, w := range s.Warm {
		if w.Zone != "" && zones.of(w.Zone) < 0 {
			return s.FieldError(fmt.Sprintf("warm[%d].zone", i), "there is no zone %q", w.Zone)
		}
	}
	return nil
}

func (s *Scenario) checkClasses() error {
	for i, c := range s.Classes {
		at := fmt.Sprintf("classes[%d]", i)
		if c.Share == 0 {
			return s.FieldError(at+".share", "is missing")
		}
		if s.Given(at+".host.up") && c.Host.Up == 0 {
			return s.FieldError(at+".host.up", "must be more than 0; leave it out to keep the zone's rate")
		}
		if s.Given(at+".host.down") && c.Host.Down == 0 {
			return s.FieldError(at+".host.down", "must be more than 0; leave it out to keep the zone's rate")
		}
	}
	return nil
}

// checkConnections refuses a limit of connections anywhere but in the field host.
func (s *Scenario) checkConnections() error {
	links := []string{"seed_host"}
	for i := range s.Zones {
		links = append(links, fmt.Sprintf("zones[%d].host", i), fmt.Sprintf("zones[%d].seed_host", i))
	}
	for i := range s.Classes {
		links = append(links, fmt.Sprintf("classes[%d].host", i))
	}
	for _, link := range links {
		if field := link + ".connections"; s.Given(field) {
			return s.FieldError(field, "cannot be set here: host.connections sets the limit of all ordinary hosts")
		}
	}
	return nil
}

// checkLimits checks all fields that no other function checks. Most of these checks are for values
// out of range.
func (s *Scenario) checkLimits() error {
	for i, z := range s.Zones {
		if z.Limit > 0 && z.Limit < swarm.MinBudget {
			return s.FieldError(fmt.Sprintf("zones[%d].zone_limit", i), "must be at least %v a second", quantity.Bytes(swarm.MinBudget))
		}
	}
	switch {
	case s.Network.Loss >= 1:
		return s.FieldError("network.loss", "must be less than 100%%: nothing would arrive")
	case s.Baseline.Tie != "same" && s.Baseline.Tie != "random":
		return s.FieldError("baseline.tie", "%q is none of same, random", s.Baseline.Tie)
	case s.Baseline.PieceSize < 1<<10:
		return s.FieldError("baseline.piece_size", "must be at least 1KiB")
	case s.Churn.Rate > maxChurn:
		return s.FieldError("churn.rate", "must be at most %d hosts per second", maxChurn)
	case s.Mesh.Contacts > maxZones:
		return s.FieldError("mesh.contacts", "must be at most %d", maxZones)
	case s.Churn.Rate > 0 && s.Churn.Until <= s.Churn.From:
		return s.FieldError("churn.until", "must be after from")
	case s.EarlierPulls > maxEarlierPulls:
		return s.FieldError("earlier_pulls", "must be at most %d", maxEarlierPulls)
	case s.Busy > maxBusy:
		return s.FieldError("busy", "must be at most %d processors", maxBusy)
	case s.Processors.Wait > 0 && s.Processors.Turn < minTurn:
		return s.FieldError("processors.turn", "must be at least %v if nodes wait", time.Duration(minTurn))
	}
	return nil
}

// minTurn is the least Processors.Turn of nodes that wait.
const minTurn = quantity.Duration(time.Millisecond)

// maxBusy is the highest Scenario.Busy.
const maxBusy = 64

// maxChurn is the highest Churn.Rate, in hosts per second. It is more than any scenario needs.
const maxChurn = 1_000_000

func (s *Scenario) checkSweep() error {
	runs, fields := max(len(s.Rollouts), 1), 0
	for i, w := range s.Sweep {
		at := fmt.Sprintf("sweep[%d]", i)
		switch {
		case w.Field == "":
			return s.FieldError(at+".field", "is missing")
		case len(w.Values) == 0:
			return s.FieldError(at+".values", "is missing")
		}
		if runs *= len(w.Values); runs > maxRuns {
			return s.FieldError("sweep", "%d runs, at most %d", runs, maxRuns)
		}
		if fields += 1 + len(w.With); fields > maxSwept {
			return s.FieldError("sweep", "%d fields, at most %d", fields, maxSwept)
		}
		for k, v := range w.With {
			at := fmt.Sprintf("%s.with[%d]", at, k)
			switch {
			case v.Field == "":
				return s.FieldError(at+".field", "is missing")
			case len(v.Values) != len(w.Values):
				return s.FieldError(at+".values", "has %d values, but the sweep has %d", len(v.Values), len(w.Values))
			}
		}
	}
	return nil
}

// checkSwarm checks the overrides of the policy's configuration.
func (s *Scenario) checkSwarm() error {
	_, err := s.SwarmConfig()
	return err
}

func (s *Scenario) checkGoals() error {
	if g := s.Goals.LastOverBound; g > 0 && g < 1 {
		return s.FieldError("goals.last_over_bound", "must be at least 1: no system beats the bound")
	}
	return nil
}

// checkReach refuses a scenario in which some host can never get the image: because the host
// receives nothing, or because only the registry has the layers and nothing gets from there to the
// host.
func (s *Scenario) checkReach() error {
	for i, z := range s.Zones {
		at := fmt.Sprintf("zones[%d]", i)
		switch {
		case z.Hosts > 0 && z.Host.Down == 0:
			return s.FieldError(s.where(at+".host.down", "host.down"), "the hosts of zone %q cannot receive", z.Name)
		case z.Seeds > 0 && z.SeedHost.Down == 0:
			return s.FieldError(s.where(at+".seed_host.down", "seed_host.down"), "the seeds of zone %q cannot receive", z.Name)
		}
	}
	var warm bool
	for _, w := range s.Warm {
		warm = warm || w.Part >= 1 && (w.Share > 0 || w.Seeds)
	}
	if warm {
		return nil
	}
	switch {
	case s.Origin.Down:
		return s.FieldError("origin.down", "no node has the layers, and the registry cannot be reached")
	case s.Origin.Egress == 0:
		return s.FieldError("origin.egress", "no node has the layers, and the registry sends nothing")
	}
	home := s.ZoneIndex(s.Origin.Zone)
	for i, z := range s.Zones {
		switch at := fmt.Sprintf("zones[%d]", i); {
		case i == home || z.Hosts == 0:
		case z.In == 0:
			return s.FieldError(s.where(at+".in", "wan.in"), "nothing comes into zone %q", z.Name)
		case home >= 0 && s.Zones[home].Out == 0:
			return s.FieldError(s.where(fmt.Sprintf("zones[%d].out", home), "wan.out"), "nothing leaves the zone of the registry")
		}
	}
	return nil
}

// where returns the name of the field that gave a value, for an error about that value. It is
// special (such as a field of one zone) if the file sets that, else general (the field for all
// zones).
func (s *Scenario) where(special, general string) string {
	if s.Given(special) {
		return special
	}
	return general
}
