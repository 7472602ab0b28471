package vnet

import (
	"math"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
)

// Bound returns a lower bound of the time that the slowest judged host needs from its arrival to its
// last byte, if nobody dies. It is the greatest of
//
//	F / d                             the slowest judged host receives all bytes
//	F / u_origin                      every byte leaves the origin at least once
//	F / in(k)                         every byte enters each zone without the origin
//	F / out(home)                     and leaves the origin's zone, if another zone wants it
//	N*F / (u_origin + sum of u)       all that is received was sent by somebody
//	(K-1)*F / sum of out              and left another zone (if the origin is inside one)
//
// after Kumar and Ross (2006), with pipes between zones. F is the size of the image, N the number
// of judged hosts, and K the number of zones. u_origin and u are the rates at which the registry
// and each node can send, d is the lowest rate at which a judged host can receive, and in(k) and
// out are the rates of the zones' pipes, or of all pipes of pairs that lead there if that is less.
// Slow hosts and liars are not judged, but they send.
//
// Where F is what has to leave the origin or enter a zone, bytes that are there at the start do not
// count. All limits but the first are shared between hosts, and count from the first arrival of any
// host. So they are reduced by how much later a judged host arrives. For the origin and the pipes
// of one zone, that is the first judged host (of the zone). For the sums it is the last one.
func (t *Topology) Bound(m *Missing) report.Bound {
	b := report.Bound{By: "nothing to move"}
	raise := func(secs float64, by string) {
		if d := time.Duration(math.Min(secs, 1e9) * 1e9); d > b.Time {
			b = report.Bound{Time: d, By: by}
		}
	}
	sent, out := float64(t.Scenario.Origin.Egress), 0.0
	for _, n := range t.Nodes {
		sent += n.Up
	}
	arrivals := Arrivals(t)
	start, first, last := slices.Min(arrivals), Never, swarm.Time(0)
	total, entered, firstAway := 0.0, 0.0, Never
	for z, zone := range t.Scenario.Zones {
		firstHere := Never
		for _, i := range t.Zones[z] {
			if !t.Judged(i) {
				continue
			}
			raise(float64(m.Node[i])/t.Nodes[i].Down, "host")
			total += float64(m.Node[i])
			firstHere, last = min(firstHere, arrivals[i]), max(last, arrivals[i])
		}
		first = min(first, firstHere)
		out += t.rateOutOf(z)
		if firstHere != Never && int32(z) != t.OriginZone {
			entered, firstAway = entered+float64(m.Zone[z]), min(firstAway, firstHere)
			raise(float64(m.Zone[z])/t.rateInto(z)-firstHere.Sub(start).Seconds(), "pipe into "+zone.Name)
		}
	}
	if first == Never {
		return b
	}
	raise(float64(m.Anywhere)/float64(t.Scenario.Origin.Egress)-first.Sub(start).Seconds(), "origin")
	raise(total/sent-last.Sub(start).Seconds(), "swarm")
	if home := int(t.OriginZone); home >= 0 && firstAway != Never {
		raise(float64(m.Anywhere)/t.rateOutOf(home)-firstAway.Sub(start).Seconds(), "pipe out of "+t.Scenario.Zones[home].Name)
		raise(entered/out-last.Sub(start).Seconds(), "pipes out")
	}
	return b
}

// rateInto returns the highest rate at which bytes can enter a zone.
func (t *Topology) rateInto(zone int) float64 {
	s := t.Scenario
	sum := 0.0
	if t.OriginZone < 0 {
		sum = float64(s.Origin.Egress)
	}
	for from, rate := range t.pairRates(zone) {
		sum += min(rate, float64(s.Zones[from].Out))
	}
	if limit := s.Zones[zone].Limit; limit > 0 {
		sum = min(sum, float64(limit))
	}
	return min(sum, float64(s.Zones[zone].In))
}

// rateOutOf returns the highest rate at which bytes can leave a zone.
func (t *Topology) rateOutOf(zone int) float64 {
	sum := 0.0
	for _, rate := range t.pairRates(zone) {
		sum += rate
	}
	return min(sum, float64(t.Scenario.Zones[zone].Out))
}

// pairRates returns, by zone, the rate of the pipe between that zone and the given one. It is
// infinite for a pair without a pipe of its own, and 0 for the zone itself.
func (t *Topology) pairRates(zone int) []float64 {
	s := t.Scenario
	rates := slices.Repeat([]float64{math.Inf(1)}, len(s.Zones))
	for _, p := range s.WAN.Pairs {
		switch name := s.Zones[zone].Name; {
		case p.Rate == 0:
		case p.A == name:
			rates[s.ZoneIndex(p.B)] = float64(p.Rate)
		case p.B == name:
			rates[s.ZoneIndex(p.A)] = float64(p.Rate)
		}
	}
	rates[zone] = 0
	return rates
}

// Judged reports whether a node counts in the times of a result. It returns false for seeds that are
// not hosts, for hosts of a slow class, for liars, and in zones that do not pull.
func (t *Topology) Judged(i int32) bool {
	n := &t.Nodes[i]
	isOrdinary := !n.slow && n.Lie == Honest
	return n.Host && isOrdinary && t.pulls(i)
}

// Missing is how many bytes of the image are missing at the start.
type Missing struct {
	Node     []int64 // by node
	Zone     []int64 // by zone: bytes that none of its nodes has
	Anywhere int64   // bytes that no node has
}

// Missing returns what is missing if the nodes in full have everything, and the others only the
// layers that are present in their zones.
func (t *Topology) Missing(full ...int32) *Missing {
	m := &Missing{Node: make([]int64, len(t.Nodes)), Zone: make([]int64, len(t.Scenario.Zones))}
	for _, l := range t.Scenario.Layers {
		if len(l.PresentIn) == 0 {
			m.Anywhere += int64(l.Size) * int64(l.Count)
		}
	}
	for z, zone := range t.Scenario.Zones {
		m.Zone[z] = t.Scenario.Lacks(zone.Name)
	}
	for i := range m.Node {
		m.Node[i] = m.Zone[t.ZoneOf[i]]
	}
	for _, i := range full {
		m.Node[i], m.Zone[t.ZoneOf[i]], m.Anywhere = 0, 0, 0
	}
	return m
}
