package history

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange"
)

func TestBytesStayWithTheZoneOfTheirTime(t *testing.T) {
	var h History
	stopped, stop := context.WithCancel(t.Context())
	stop()
	run := func(zone string, s exchange.Status) {
		if err := h.Run(stopped, zone, func() exchange.Status { return s }); err != nil {
			t.Fatal(err)
		}
	}
	run("east", exchange.Status{BytesIn: exchange.Sources{Disk: 1, Zone: 2, OtherZone: 4, Origin: 8}, ClientBytes: 16})
	run("idle", exchange.Status{})
	run("west", exchange.Status{BytesIn: exchange.Sources{Origin: 5}, OriginBytes: map[string]int64{exchange.ReasonPassedOn: 5}})
	want := ByZone{"east": {OtherZone: 4, Origin: 8, Served: 16}, "west": {Origin: 5, Served: 5}}
	var next Totals
	next.Restore(h.Totals.Text())
	for _, totals := range []*Totals{&h.Totals, &next} {
		if got := totals.ByZone(Keep, time.Now()); !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if got := next.ByZone(24*time.Hour, time.Now().Add(25*time.Hour)); len(got) != 0 {
		t.Errorf("a day later: %v", got)
	}
}

// Such hours lack the bytes from other zones, so meshd would seem to have saved those.
func TestHoursWithoutAZoneCountForNoZone(t *testing.T) {
	now := time.Unix(1_000_000*hour, 0)
	var totals Totals
	totals.Restore(fmt.Appendf(nil, `{"%d":{"pulled":100,"origin":1}}`, now.Unix()/hour))
	totals.addZoneBytes(now, "east", ZoneBytes{Served: 7})
	if got := totals.ByZone(Keep, now); !maps.Equal(got, ByZone{"east": {Served: 7}}) {
		t.Errorf("by zone: %v", got)
	}
	if got := totals.Last(Keep, now); got != (Total{Pulled: 100, Origin: 1}) {
		t.Errorf("total: %+v", got)
	}
}
