package lab

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/netsim/report"
)

// Simulator and lab may differ by 15 % of the time and by 0.03 copies. Larger differences are
// named and marked.
func TestComparison(t *testing.T) {
	sim := report.Result{Scenario: "x", LastS: 10, OriginCopies: 1, ZoneCopies: 1}
	for _, row := range []struct {
		name string
		lab  report.Result
		want []string
	}{
		{"the same", sim, nil},
		{"largest valid difference", report.Result{LastS: 11.7, OriginCopies: 1.0299, ZoneCopies: 0.971}, nil},
		{"lab slower", report.Result{LastS: 11.8, OriginCopies: 1, ZoneCopies: 1}, []string{"last s"}},
		{"lab faster", report.Result{LastS: 8.6, OriginCopies: 1, ZoneCopies: 1}, []string{"last s"}},
		{"more copies", report.Result{LastS: 10, OriginCopies: 1.04, ZoneCopies: 0.96}, []string{"origin copies", "zone copies"}},
		{"a host failed", report.Result{LastS: 10, OriginCopies: 1, ZoneCopies: 1, Failed: 1}, []string{"failed"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := Pair{Simulated: &sim, Measured: &Result{Result: row.lab, CPUBusy: 0.5, IntoZoneWire: map[string]float64{"b": 1.07}}}
			if got := p.Apart(); !slices.Equal(got, row.want) {
				t.Errorf("apart: %q, want %q", got, row.want)
			}
			var out bytes.Buffer
			if err := WriteComparison(&out, p); err != nil {
				t.Fatal(err)
			}
			if n := strings.Count(out.String(), "!"); n != len(row.want) || !strings.Contains(out.String(), "1.070") {
				t.Errorf("%d marks in\n%s", n, &out)
			}
		})
	}
}
