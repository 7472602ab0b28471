package quantity

import (
	"math"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/units"
)

func TestRate(t *testing.T) {
	for text, want := range map[string]Rate{
		"100Mbps": 12.5e6, "100MBps": 100e6, "100Mbit": 12.5e6, "500": 500,
		// Released versions have read these, and they keep their meaning.
		"100mb/s": 100e6, "100Mb/s": 12.5e6, "8kb/s": 8000, "1M/s": 1 << 20, "1bit/s": 0.125, "0": 0,
	} {
		var r Rate
		if err := r.UnmarshalText([]byte(text)); err != nil || r != want {
			t.Errorf("%q is %v, %v; want %v", text, r, err, want)
		}
	}
}

// A scenario and a node read a rate alike, but a node refuses a fraction of one byte a second. A warning
// offers a spelling that keeps the value, and one for bits. Neither causes another warning.
func FuzzRate(f *testing.F) {
	for _, number := range []string{"100", "0", "1.5 ", "1e3", "-1", ""} {
		for _, unit := range strings.Fields("b B kb Kb mb Mb MB Mib MiB M Mbit gbit") {
			for _, per := range []string{"", "/s", "ps", " /s"} {
				f.Add(number + unit + per)
			}
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		var scenario Rate
		var node units.Rate
		scenarioErr := scenario.UnmarshalText([]byte(text))
		nodeErr := node.UnmarshalText([]byte(text))
		if nodeErr == nil && node >= maxRate {
			return
		}
		if scenario > 0 && scenario < 1 {
			if nodeErr == nil {
				t.Fatalf("%q is %v for a node", text, node)
			}
			return
		}
		if (scenarioErr == nil) != (nodeErr == nil) || units.Rate(scenario) != node {
			t.Fatalf("%q is %v, %v in a scenario, and %v, %v for a node", text, scenario, scenarioErr, node, nodeErr)
		}
		_, advice, warns := strings.Cut(units.RateWarning(text), ": write ")
		if !warns || scenario < 1 || scenarioErr != nil {
			return
		}
		bytes, bits, _ := strings.Cut(strings.TrimSuffix(advice, " for bits"), " for bytes, or ")
		if v, err := units.PerSecond(bytes); err != nil || Rate(v) != scenario {
			t.Errorf("%q is %v, but %q is %v, %v", text, scenario, bytes, v, err)
		}
		// A binary prefix becomes a decimal one, which is up to a tenth less.
		if v, err := units.PerSecond(bits); err != nil || math.Abs(8*v/float64(scenario)-1) > 0.1 {
			t.Errorf("%q is %v, but %q is %v, %v", text, scenario, bits, v, err)
		}
		if again := units.RateWarning(bytes) + units.RateWarning(bits); again != "" {
			t.Errorf("after the advice for %q: %s", text, again)
		}
	})
}
