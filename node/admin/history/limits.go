package history

import (
	"fmt"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/units"
)

// lowRate is the rate, in bytes per second, below which a limit is unexpectedly low. People then
// look for another reason why a host is slow.
const lowRate = 100e6 / 8

// Limits are rates in bytes a second, 0 for no limit.
type Limits struct{ Download, Upload, Origin int64 }

// Held says in a sentence which low limits the traffic of the last hour has reached, "" if it has
// reached none.
func (h *History) Held(limits Limits, now time.Time) string {
	var held []string
	steps := h.Steps(now)
	for _, l := range []struct {
		name  string
		rate  int64
		bytes func(Step) int64
	}{
		{"upload", limits.Upload, func(s Step) int64 { return s.BytesOut }},
		{"download", limits.Download, func(s Step) int64 { return s.BytesIn.Zone + s.BytesIn.OtherZone + s.BytesIn.Origin }},
		{"origin", limits.Origin, func(s Step) int64 { return s.BytesIn.Origin }},
	} {
		var most int64
		for _, s := range steps {
			most = max(most, l.bytes(s))
		}
		// A transfer rarely fills a whole step.
		if 0 < l.rate && l.rate < lowRate && float64(most) > 0.7*float64(l.rate)*StepLength.Seconds() {
			held = append(held, fmt.Sprintf("the %s limit of %s", l.name, units.Rate(l.rate).Both()))
		}
	}
	if held == nil {
		return ""
	}
	return "slowed by " + strings.Join(held, " and ")
}
