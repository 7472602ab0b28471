package fleet

import (
	"maps"
	"slices"

	"github.com/meshd-project/meshd/node/admin/history"
)

// ZoneBytes says how many bytes entered a zone, and how many meshd saved there. It sums up the
// hosts that answered. Bytes stay with the zone that their host was in at the time.
type ZoneBytes struct {
	Zone string `json:"zone"`
	// Hosts is how many hosts are known to be in the zone now. It is 0 if all have moved to others.
	Hosts int `json:"hosts"`
	// Incomplete means that a host of the zone did not answer, is lost, or may not be listed.
	Incomplete bool   `json:"incomplete"`
	Day        Saving `json:"day"`   // the last 24 hours
	Month      Saving `json:"month"` // the last 30 days
	// Limits are the different rate limits for the zone that its hosts apply, in bytes a second and
	// in rising order. 0 is no limit. If the hosts agree, there is one. If none has a limit, there is none.
	Limits []int64 `json:"limits,omitempty"`
}

// Saving compares the bytes that entered a zone in some time with those that its clients got.
type Saving struct {
	history.ZoneBytes
	Entered int64 `json:"entered"` // OtherZone and Origin
	// Saved is 1 - Entered/Served, which is negative if more has entered than was served. It is nil
	// if nothing was served. It is also nil if the zone is incomplete, because the one host that is
	// missing may have brought in everything.
	Saved *float64 `json:"saved,omitempty"`
}

func newSaving(b history.ZoneBytes, incomplete bool) Saving {
	s := Saving{ZoneBytes: b, Entered: b.Entered()}
	if b.Served > 0 && !incomplete {
		s.Saved = new(float64(b.Served-s.Entered) / float64(b.Served))
	}
	return s
}

// SumZoneBytes returns the bytes of each zone, sorted by name. unlisted names the zones that may
// have further hosts.
func SumZoneBytes(hosts []Host, unlisted []string) []ZoneBytes {
	type sum struct {
		hosts      int
		incomplete bool
		limits     []int64
		day, month history.ZoneBytes
	}
	sums := make(map[string]*sum)
	of := func(zone string) *sum {
		if sums[zone] == nil {
			sums[zone] = new(sum)
		}
		return sums[zone]
	}
	for _, zone := range unlisted {
		of(zone).incomplete = true
	}
	for i := range hosts {
		h := &hosts[i]
		of(h.Zone).hosts++
		if h.Silent != "" {
			of(h.Zone).incomplete = true
		} else {
			of(h.Zone).limits = append(of(h.Zone).limits, h.ZoneLimit)
		}
		for zone, n := range h.DayByZone {
			of(zone).day = of(zone).day.Plus(n)
		}
		for zone, n := range h.MonthByZone {
			of(zone).month = of(zone).month.Plus(n)
		}
	}
	var out []ZoneBytes
	for _, zone := range slices.Sorted(maps.Keys(sums)) {
		s := sums[zone]
		slices.Sort(s.limits)
		if !slices.ContainsFunc(s.limits, func(limit int64) bool { return limit > 0 }) {
			s.limits = nil
		}
		out = append(out, ZoneBytes{
			Zone: zone, Hosts: s.hosts, Incomplete: s.incomplete, Limits: slices.Compact(s.limits),
			Day: newSaving(s.day, s.incomplete), Month: newSaving(s.month, s.incomplete),
		})
	}
	return out
}
