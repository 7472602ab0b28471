package main

import (
	"io"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/admin/history"
)

func TestPrintZoneBytes(t *testing.T) {
	host := func(zone string, b history.ZoneBytes) fleet.Host {
		month := b.Plus(history.ZoneBytes{Origin: 1 << 30, Served: 4 << 30})
		return fleet.Host{Answer: fleet.Answer{Zone: zone, DayByZone: history.ByZone{zone: b}, MonthByZone: history.ByZone{zone: month}}}
	}
	moved := host("old", history.ZoneBytes{Origin: 1 << 20, Served: 1 << 20})
	moved.Zone = "busy"
	zones := fleet.SumZoneBytes([]fleet.Host{
		host("busy", history.ZoneBytes{OtherZone: 3 << 20, Origin: 1 << 20, Served: 4 << 30}),
		host("preheated", history.ZoneBytes{OtherZone: 1 << 30, Served: 1 << 10}),
		host("seed", history.ZoneBytes{Origin: 1 << 30}),
		host("silent", history.ZoneBytes{Served: 1 << 30}),
		{Zone: "silent", Silent: "does not answer"},
		moved,
	}, nil)
	var out strings.Builder
	if err := aligned(&out, func(w io.Writer) { printZoneBytes(w, zones) }); err != nil {
		t.Fatal(err)
	}
	want := `
              last 24 hours                                      last 30 days
ZONE          SERVED         ENTERED   FROM REGISTRIES  SAVED    ENTERED    SAVED
busy          4.00 GiB       4.0 MiB   1.0 MiB          99 %     1.00 GiB   87 %
old (former)  1.0 MiB        1.0 MiB   1.0 MiB          none     1.00 GiB   74 %
preheated     1.0 KiB        1.00 GiB  0 B              none     2.00 GiB   50 %
seed          0 B            1.00 GiB  1.00 GiB         -        2.00 GiB   50 %
silent        1.00 GiB+      0 B+      0 B+             unknown  1.00 GiB+  unknown
ENTERED is what came from other zones and from registries, even from one inside the zone.
+ means at least: not all hosts of the zone have answered.
`
	if out.String() != want {
		t.Errorf("got%s\nwant%s", out.String(), want)
	}
}
