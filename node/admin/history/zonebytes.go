package history

import (
	"time"

	"github.com/meshd-project/meshd/exchange"
)

// ZoneBytes is what nodes brought into their zone, and what they served there. A node does not know
// where a registry or a bucket is, so both count as outside of every zone.
type ZoneBytes struct {
	OtherZone int64 `json:"other_zone"` // from peers of other zones
	Origin    int64 `json:"origin"`     // from registries, file servers and buckets
	Served    int64 `json:"served"`     // to clients, with the bytes that were only passed on
}

// ZoneBytesOf returns the bytes of a node since its exchange has started.
func ZoneBytesOf(s exchange.Status) ZoneBytes {
	// Bytes that are passed on are in BytesIn.Origin, but not in ClientBytes.
	passedOn := s.OriginBytes[exchange.ReasonPassedOn]
	return ZoneBytes{OtherZone: s.BytesIn.OtherZone, Origin: s.BytesIn.Origin, Served: s.ClientBytes + passedOn}
}

// Entered returns the bytes that came from outside the zone.
func (b ZoneBytes) Entered() int64 { return b.OtherZone + b.Origin }

// Plus returns the sum of b and o.
func (b ZoneBytes) Plus(o ZoneBytes) ZoneBytes {
	return ZoneBytes{b.OtherZone + o.OtherZone, b.Origin + o.Origin, b.Served + o.Served}
}

func (b ZoneBytes) minus(o ZoneBytes) ZoneBytes {
	return ZoneBytes{b.OtherZone - o.OtherZone, b.Origin - o.Origin, b.Served - o.Served}
}

// ByZone has the bytes of one node by the name of the zone that the node was in at the time.
type ByZone map[string]ZoneBytes

func (z ByZone) add(other ByZone) {
	for zone, n := range other {
		z[zone] = z[zone].Plus(n)
	}
}

func (t *Totals) addZoneBytes(now time.Time, zone string, n ZoneBytes) {
	if n == (ZoneBytes{}) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addToHour(now.Unix()/hour, hourly{Zones: ByZone{zone: n}})
}

// ByZone returns the bytes of the last hours, the current one included.
func (t *Totals) ByZone(d time.Duration, now time.Time) ByZone { return t.sum(d, now).Zones }
