package spec

import (
	"github.com/meshd-project/meshd/netsim/quantity"
)

// Slower returns the same experiment on a network whose rates are all divided by factor, with all
// events later by the same factor. Round trips and sizes stay. Results as multiples of the bound
// hardly change, while a machine that runs the scenario with real processes has less to do in each
// second.
func (s *Scenario) Slower(factor float64) *Scenario {
	one := *s
	slow := func(rates ...*quantity.Rate) {
		for _, r := range rates {
			*r /= quantity.Rate(factor)
		}
	}
	late := func(times ...*quantity.Duration) {
		for _, d := range times {
			*d = quantity.Duration(float64(*d) * factor)
		}
	}
	one.Zones = append([]Zone(nil), s.Zones...)
	for i := range one.Zones {
		z := &one.Zones[i]
		slow(&z.Host.Up, &z.Host.Down, &z.SeedHost.Up, &z.SeedHost.Down, &z.Out, &z.In, &z.Limit)
		for _, l := range []*Limits{&z.Limits, &z.SeedLimits} {
			slow(&l.Download, &l.Upload, &l.Origin)
		}
	}
	one.WAN.Pairs = append([]Pair(nil), s.WAN.Pairs...)
	for i := range one.WAN.Pairs {
		slow(&one.WAN.Pairs[i].Rate)
	}
	slow(&one.Origin.Egress, &one.Origin.PerConnection)
	one.Classes = append([]Class(nil), s.Classes...)
	for i := range one.Classes {
		slow(&one.Classes[i].Host.Up, &one.Classes[i].Host.Down)
	}
	one.Arrivals = append([]Arrival(nil), s.Arrivals...)
	for i := range one.Arrivals {
		late(&one.Arrivals[i].At, &one.Arrivals[i].Over)
		one.Arrivals[i].Rate /= factor
	}
	one.Faults = append([]Fault(nil), s.Faults...)
	for i := range one.Faults {
		late(&one.Faults[i].At, &one.Faults[i].For, &one.Faults[i].Spread)
	}
	late(&one.Churn.From, &one.Churn.Until, &one.Settle)
	one.Churn.Rate /= factor
	return &one
}
