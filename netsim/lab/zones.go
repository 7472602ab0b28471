package lab

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
)

// WriteZones writes a table for each scenario with several zones that also ran with proxies. A row has
// the longest pull of a zone and the copies that entered it, with meshd and with the proxies. Each
// table ends with an empty line.
func WriteZones(w io.Writer, pairs ...Pair) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, p := range pairs {
		if p.Proxies == nil || p.Measured.Zones < 2 {
			continue
		}
		fmt.Fprintln(t, "scenario\tzone\tlongest s\twith proxies\tratio\tcopies in\twith proxies\t")
		for i, z := range p.Measured.ZoneTimes {
			proxied := p.Proxies.ZoneTimes[i] // the same hosts pull in both
			times := "-\t-\t-"
			if z.Hosts > 0 && proxied.Hosts > 0 {
				times = fmt.Sprintf("%.2f\t%.2f\t%.2f", z.LastS, proxied.LastS, z.LastS/proxied.LastS)
			}
			safetext.Fprintf(t, "%s\t%s\t", p.Measured.Scenario, z.Zone)
			fmt.Fprintf(t, "%s\t%.3f\t%.3f\t\n", times, p.Measured.IntoZone[z.Zone], p.Proxies.IntoZone[z.Zone])
		}
		fmt.Fprintln(t)
	}
	return t.Flush()
}
