package plan

import (
	"cmp"
	"slices"
)

// traffic is what a host says about its last hour: see fleet.Traffic. Rates are in bytes a second.
type traffic struct {
	StepS     int64 `json:"step_seconds"`
	Steps     []step
	Near, Far float64
	limits
	ZoneLimit    float64 `json:"zone_limit"`
	KeepInZone   bool    `json:"keep_in_zone"`
	WaitForPeers bool    `json:"wait_for_peers"`
}

// limits are the rate limits of a node. 0 is no limit.
type limits struct{ Download, Upload, Origin float64 }

type step struct {
	At, Out int64
	flow
	// Steady is the part of the step in which the host waited for bytes without a break.
	Steady struct {
		Millis int64 `json:"ms"`
		flow
	}
}

// flow is the bytes that came to a host, by their source.
type flow struct {
	Zone, Origin int64
	OtherZone    int64 `json:"other_zone"`
}

func (f flow) all() int64       { return f.Zone + f.imported() }
func (f flow) imported() int64  { return f.OtherZone + f.Origin }
func (f flow) otherZone() int64 { return f.OtherZone }
func (f flow) origin() int64    { return f.Origin }

// A rate can be measured only from at least this many bytes and seconds. With fewer, the result
// shows only the round trip.
const (
	leastBytes   = 2 << 20
	leastSeconds = 3
)

// atLimit is the share of a node's rate limit above which the limit may have set the rate.
const atLimit = 0.7

func (t *traffic) stepSeconds() float64 { return float64(max(t.StepS, 1)) }

// step returns the step that begins at a time. It is empty if nothing came then.
func (t *traffic) step(at int64) step {
	if i, ok := slices.BinarySearchFunc(t.Steps, at, func(s step, at int64) int { return cmp.Compare(s.At, at) }); ok {
		return t.Steps[i]
	}
	return step{}
}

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

// hosts is a group of hosts whose traffic is added up. Its methods take a function that picks the
// bytes to count, and name a step by the time at which it begins.
type hosts []host

// times returns the steps in which a host had traffic.
func (hs hosts) times() map[int64]bool {
	all := map[int64]bool{}
	for _, h := range hs {
		for _, s := range h.Traffic.Steps {
			all[s.At] = true
		}
	}
	return all
}

// steady returns the rate of the unbroken transfers in a step, and how long the longest one lasted.
func (hs hosts) steady(at int64, pick func(flow) int64) (rate, seconds float64) {
	var bytes, millis int64
	for _, h := range hs {
		if s := h.Traffic.step(at).Steady; pick(s.flow) > 0 {
			bytes, millis = bytes+pick(s.flow), max(millis, s.Millis)
		}
	}
	seconds = float64(millis) / 1000
	return float64(bytes) / max(seconds, 1), seconds
}

// carried returns a rate that the hosts have reached in a step, and the bytes of that step.
func (hs hosts) carried(at int64, pick func(flow) int64) (rate float64, bytes int64) {
	for _, h := range hs {
		n := pick(h.Traffic.step(at).flow)
		rate, bytes = rate+float64(n)/h.Traffic.stepSeconds(), bytes+n
	}
	steady, _ := hs.steady(at, pick)
	return max(rate, steady), bytes
}

// seen returns the highest rate that the hosts have reached, 0 if too few bytes have come.
func (hs hosts) seen(pick func(flow) int64) (highest float64) {
	for at := range hs.times() {
		if rate, bytes := hs.carried(at, pick); bytes >= leastBytes {
			highest = max(highest, rate)
		}
	}
	return highest
}

// full returns the rate of the fastest unbroken transfer for which counts returns true, 0 if there
// is none. Long transfers measure a rate more exactly, so it ignores transfers that are much
// shorter than the others.
func (hs hosts) full(pick func(flow) int64, counts func(at int64, rate float64) bool) (highest float64) {
	var rates, lengths []float64
	for at := range hs.times() {
		if rate, seconds := hs.steady(at, pick); seconds >= leastSeconds && rate*seconds >= leastBytes && counts(at, rate) {
			rates, lengths = append(rates, rate), append(lengths, seconds)
		}
	}
	for i, rate := range rates {
		if clearly*lengths[i] >= slices.Max(lengths) {
			highest = max(highest, rate)
		}
	}
	return highest
}

// heldBack reports whether a host received as fast in a step as one of its limits allows, or its
// zone as fast as the zone's limit allows.
func (hs hosts) heldBack(at int64) bool {
	return slices.ContainsFunc(hs, func(h host) bool {
		all, _ := hosts{h}.steady(at, flow.all)
		origin, _ := hosts{h}.steady(at, flow.origin)
		return reaches(all, h.Traffic.Download) || reaches(origin, h.Traffic.Origin)
	}) || hs.reachZoneLimit(at)
}

// reachZoneLimit reports whether the hosts of some zone together imported as fast in a step as its
// limit allows.
func (hs hosts) reachZoneLimit(at int64) bool {
	limited := map[string]hosts{}
	for _, h := range hs {
		if h.Traffic.ZoneLimit > 0 {
			limited[h.Zone] = append(limited[h.Zone], h)
		}
	}
	for _, inside := range limited {
		if imported, _ := inside.steady(at, flow.imported); reaches(imported, inside[0].Traffic.ZoneLimit) {
			return true
		}
	}
	return false
}

// uploadHeldBack reports whether a host's upload limit may have set a rate in a step. A sender does
// not report how long it was busy, so uploadHeldBack assumes the shortest transfer that counts,
// leastSeconds.
func (hs hosts) uploadHeldBack(at int64) bool {
	return slices.ContainsFunc(hs, func(h host) bool {
		return reaches(float64(h.Traffic.step(at).Out)/leastSeconds, h.Traffic.Upload)
	})
}

func reaches(rate, limit float64) bool { return limit > 0 && rate >= atLimit*limit }

// busyWithPeers reports whether a host received clearly faster in a step than new bytes reached the
// hosts. Then it waited for its peers, not for those bytes.
func (hs hosts) busyWithPeers(at int64, newBytes float64) bool {
	return slices.ContainsFunc(hs, func(h host) bool {
		all, seconds := hosts{h}.steady(at, flow.all)
		return seconds >= leastSeconds && all > clearly*newBytes
	})
}
