package spec

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/netsim/quantity"
)

// defaults returns the default scenario. Zones and layers are missing.
func defaults() Scenario {
	return Scenario{
		Seed:     1,
		Limit:    quantity.Duration(time.Hour),
		Host:     Link{Up: 250e6, Down: 250e6},
		SeedHost: Link{Up: 250e6, Down: 250e6},
		WAN:      WAN{RTT: quantity.Duration(30 * time.Millisecond), Out: 1.25e9, In: 1.25e9},
		Origin:   Origin{Zone: firstZone, Egress: 500e6, RTT: quantity.Duration(20 * time.Millisecond)},
		Pull:     Pull{Parallel: 3},
		Mesh:     Mesh{Relays: 4, Contacts: 8, Small: 256},
		Network:  Network{Jitter: 0.1, Window: 3 << 20, InitialWindow: 14600, Tolerance: 0.001},
		Delays: Delays{
			Process: quantity.Duration(100 * time.Microsecond), Store: 2e9, Open: quantity.Duration(2 * time.Millisecond),
			Verify: quantity.Duration(20 * time.Millisecond), Gossip: quantity.Duration(10 * time.Millisecond),
			ZoneDHT: quantity.Duration(20 * time.Millisecond), DHT: quantity.Duration(150 * time.Millisecond),
			Detect: quantity.Duration(15 * time.Second),
		},
		Processors: Processors{Rate: 40e6},
		Baseline:   Baseline{Tie: "random", PieceSize: 4 << 20, Start: quantity.Duration(1400 * time.Millisecond)},
	}
}

// firstZone is the value of Origin.Zone if the file does not set it. When the zones are known, it
// is replaced by the name of the first one.
const firstZone = "\x00first"

// complete fills in the defaults that depend on other fields and validates the scenario.
func (s *Scenario) complete() error {
	if s.Name == "" {
		return s.FieldError("name", "is missing")
	}
	if len(s.Zones) == 0 {
		return s.FieldError("zones", "is missing")
	}
	if len(s.Layers) == 0 {
		return s.FieldError("layers", "is missing: nothing to pull")
	}
	for i := range s.Zones {
		z, at := &s.Zones[i], fmt.Sprintf("zones[%d].", i)
		setDefault(&z.Count, 1)
		s.inheritRate(at+"host.up", &z.Host.Up, s.Host.Up)
		s.inheritRate(at+"host.down", &z.Host.Down, s.Host.Down)
		s.inheritRate(at+"seed_host.up", &z.SeedHost.Up, s.SeedHost.Up)
		s.inheritRate(at+"seed_host.down", &z.SeedHost.Down, s.SeedHost.Down)
		s.inheritRate(at+"out", &z.Out, s.WAN.Out)
		s.inheritRate(at+"in", &z.In, s.WAN.In)
		if !s.Given(at + "rtt") {
			z.RTT = quantity.Duration(500 * time.Microsecond)
		}
	}
	if err := s.checkNumbers(); err != nil {
		return err
	}
	s.expandZones()
	for i := range s.Layers {
		setDefault(&s.Layers[i].Count, 1)
	}
	if len(s.Arrivals) == 0 {
		s.Arrivals = []Arrival{{Kind: "at_once"}}
	}
	for i := range s.Warm {
		setDefault(&s.Warm[i].Part, 1)
	}
	for i := range s.Faults {
		if !s.Given(fmt.Sprintf("faults[%d].factor", i)) {
			s.Faults[i].Factor = 0.1
		}
	}
	if s.Origin.Zone == firstZone {
		s.Origin.Zone = s.Zones[0].Name
	}
	if s.Mesh.Lowered {
		s.LowerSizes()
	}
	if err := s.addMatrix(); err != nil {
		return err
	}
	return s.validate()
}

func setDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

// inheritRate sets a rate to its default, unless the file sets it. Unlike setDefault, it keeps a 0
// from the file.
func (s *Scenario) inheritRate(field string, v *quantity.Rate, d quantity.Rate) {
	if !s.Given(field) {
		*v = d
	}
}

// expandZones replaces each zone by as many zones as its Count says, with a number appended to the
// name if there are several.
func (s *Scenario) expandZones() {
	entries := s.zoneLines()
	var all []Zone
	for i, z := range s.Zones {
		for k := range z.Count {
			one := z
			one.Count = 1
			if z.Count > 1 {
				one.Name = z.Name + strconv.Itoa(k+1)
			}
			at := fmt.Sprintf("zones[%d]", len(all))
			for field, line := range entries[i] {
				s.lines[at+field] = line
				if k > 0 {
					s.size += len(field)
				}
			}
			if k > 0 {
				s.size += len(one.Name)
			}
			all = append(all, one)
		}
	}
	s.Zones = all
}

// zoneLines returns for each entry of zones the lines of its fields, by names such as ".host.up".
func (s *Scenario) zoneLines() map[int]map[string]int {
	entries := map[int]map[string]int{}
	for field, line := range s.lines {
		rest, ok := strings.CutPrefix(field, "zones[")
		if !ok {
			continue
		}
		index, rest, _ := strings.Cut(rest, "]")
		i, _ := strconv.Atoi(index) // the decoder has written it
		if entries[i] == nil {
			entries[i] = map[string]int{}
		}
		entries[i][rest] = line
	}
	return entries
}
