package lab

import (
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
)

func TestEachZoneStandsBesideItsProxy(t *testing.T) {
	run := func(took, copies float64) *Result {
		return &Result{Result: report.Result{
			Scenario: "x", Zones: 2, IntoZone: map[string]float64{"wide": copies},
			ZoneTimes: []report.ZoneTime{{Zone: "wide", Hosts: 3, LastS: took}, {Zone: "failed"}},
		}}
	}
	var out strings.Builder
	if err := WriteZones(&out, Pair{Measured: run(9, 1.1), Proxies: run(4, 1)}, Pair{Measured: run(7, 1)}); err != nil {
		t.Fatal(err)
	}
	const want = "x wide 9.00 4.00 2.25 1.100 1.000 x failed - - - 0.000 0.000"
	if !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("want the rows %q in\n%s", want, &out)
	}
}
