package plan

import "cmp"

// traffic is what a host says about its last hour: see fleet.Traffic.
type traffic struct {
	StepS            int64 `json:"step_seconds"`
	Steps            []step
	Near, Far        float64
	Download, Upload float64
}

type step struct {
	At, Zone, Origin, Out int64
	OtherZone             int64 `json:"other_zone"`
}

// Rates that a plan assumes where the mesh has shown none, in bytes a second.
const (
	assumedLink   = 250e6
	assumedLine   = 1.25e9
	assumedEgress = 500e6
)

// leastBytes is how many bytes it takes to tell a rate. Fewer tell only the round trip.
const leastBytes = 2 << 20

// speeds returns the rates of the fastest peers in the host's zone and in others, or 0 where too few
// bytes have come.
func (t *traffic) speeds() (near, far float64) {
	for _, s := range t.Steps {
		if s.Zone >= leastBytes {
			near = t.Near
		}
		if s.OtherZone >= leastBytes {
			far = t.Far
		}
	}
	return near, far
}

// rate is a number of bytes a second, and where it comes from.
type rate struct {
	perSecond float64
	source    string
}

// seenOr returns a rate that the mesh has reached, or an assumed one if seen is 0.
func seenOr(seen, otherwise float64) rate {
	if seen > 0 {
		return rate{seen, atLeast}
	}
	return rate{otherwise, assumed}
}

// peak returns the highest rate of some bytes on all hosts together. Only steps in the middle of a
// transfer count, because the others are partly idle. It returns 0 if there is no such step.
func peak(hosts []host, bytes func(host, step) int64) float64 {
	sums, length := map[int64]int64{}, int64(1)
	for _, h := range hosts {
		length = max(length, h.Traffic.StepS)
		for _, s := range h.Traffic.Steps {
			sums[s.At] += bytes(h, s)
		}
	}
	full := func(at int64) bool { return sums[at-length] > 0 && sums[at] >= leastBytes && sums[at+length] > 0 }
	var one, two float64 // the mean of two steps is more exact
	for at, n := range sums {
		if full(at) {
			one = max(one, float64(n))
			if full(at + length) {
				two = max(two, float64(n+sums[at+length])/2)
			}
		}
	}
	return cmp.Or(two, one) / float64(length)
}

// link returns the rates of a zone's hosts: the best that one of them has reached, or the limit
// that all of them have.
func (s *survey) link(zone string) (up, down rate) {
	var seen float64
	var ups, downs []float64
	for _, h := range s.Hosts {
		if h.Zone != zone {
			continue
		}
		in := peak([]host{h}, func(_ host, s step) int64 { return s.Zone + s.OtherZone + s.Origin })
		out := peak([]host{h}, func(_ host, s step) int64 { return s.Out })
		near, far := h.Traffic.speeds()
		seen = max(seen, in, out, near, far)
		if !h.Seed {
			ups, downs = append(ups, h.Traffic.Upload), append(downs, h.Traffic.Download)
		}
	}
	r := seenOr(seen, assumedLink)
	return r.limited(ups), r.limited(downs)
}

// limited returns the highest of some limits if that is below r. A limit of 0 is none.
func (r rate) limited(limits []float64) rate {
	var highest float64
	for _, l := range limits {
		if l == 0 {
			return r
		}
		highest = max(highest, l)
	}
	if highest > 0 && highest < r.perSecond {
		return rate{highest, measured + ": the limit of the nodes"}
	}
	return r
}

// line returns the rate of a zone's line to all others. That of the registry's zone is known only by
// what it has sent to all others.
func (s *survey) line(zone string) rate {
	home := s.home()
	behind := func(h host) bool { return h.Zone != home && (h.Zone == zone || zone == home) }
	seen := peak(s.Hosts, func(h host, s step) int64 {
		if !behind(h) {
			return 0
		}
		return s.OtherZone + s.Origin
	})
	if seen == 0 { // only short transfers
		for _, h := range s.Hosts {
			if _, far := h.Traffic.speeds(); behind(h) && zone != home {
				seen = max(seen, far)
			}
		}
	}
	return seenOr(seen, assumedLine)
}

// egress returns the rate at which the registry sends.
func (s *survey) egress() rate {
	return seenOr(peak(s.Hosts, func(_ host, s step) int64 { return s.Origin }), assumedEgress)
}
