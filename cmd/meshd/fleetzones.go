package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/fleet"
)

// printZoneBytes prints the bytes that entered each zone, and the share that meshd saved there.
func printZoneBytes(w io.Writer, zones []fleet.ZoneBytes) {
	if len(zones) == 0 {
		return
	}
	fmt.Fprintln(w, "\n\tlast 24 hours\t\t\t\tlast 30 days")
	fmt.Fprintln(w, "ZONE\tSERVED\tENTERED\tFROM REGISTRIES\tSAVED\tENTERED\tSAVED")
	incomplete := false
	for _, z := range zones {
		name := cmp.Or(z.Zone, "-")
		if z.Hosts == 0 && !z.Incomplete {
			name += " (former)"
		}
		size := units.Rounded
		if z.Incomplete {
			incomplete = true
			size = func(n int64) string { return units.Rounded(n) + "+" }
		}
		safetext.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", name,
			size(z.Day.Served), size(z.Day.Entered), size(z.Day.Origin), savedText(z.Day, z.Incomplete),
			size(z.Month.Entered), savedText(z.Month, z.Incomplete))
	}
	fmt.Fprintln(w, "ENTERED is what came from other zones and from registries, even from one inside the zone.")
	if incomplete {
		fmt.Fprintln(w, "+ means at least: not all hosts of the zone have answered.")
	}
	for _, z := range zones {
		printZoneLimit(w, z)
	}
}

// printZoneLimit prints the rate limit that the hosts of a zone apply, if any does.
func printZoneLimit(w io.Writer, z fleet.ZoneBytes) {
	var rates []string
	for _, limit := range z.Limits {
		rates = append(rates, units.Rate(limit).Both())
	}
	switch {
	case len(rates) == 1:
		safetext.Fprintf(w, "Zone %s is limited to %s.\n", z.Zone, rates[0])
	case len(rates) > 1:
		safetext.Fprintf(w, "The hosts of zone %s disagree on its limit: %s. Run meshd limits --zone RATE on one of them.\n",
			z.Zone, strings.Join(rates, ", "))
	}
}

// savedText rounds down, so that 100 % means that nothing has entered.
func savedText(s fleet.Saving, incomplete bool) string {
	switch {
	case incomplete:
		return "unknown"
	case s.Served <= 0:
		return "-"
	case s.Entered >= s.Served:
		return "none"
	}
	return fmt.Sprintf("%d %%", 100*(s.Served-s.Entered)/s.Served)
}
