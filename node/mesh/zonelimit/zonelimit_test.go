package zonelimit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/units"
)

const setting = 1e6

func testConfig(t *testing.T) Config {
	return Config{
		Zone: "east", Setting: setting, File: filepath.Join(t.TempDir(), "zone-limit"), Budget: pace.NewBudget(0),
		MayBeInZone: func(p peer.ID) bool { return p != "far" },
	}
}

func TestOnlyNewerChangesOfTheZoneCount(t *testing.T) {
	const before = 2e6
	for name, row := range map[string]struct {
		from    peer.ID
		message string
		want    int64
	}{
		"newer":                  {"near", `{"zone":"east","version":11,"rate":3000000}`, 3e6},
		"no limit":               {"near", `{"zone":"east","version":11,"rate":0}`, 0},
		"reset":                  {"near", `{"zone":"east","version":11}`, setting},
		"older":                  {"near", `{"zone":"east","version":9,"rate":3000000}`, before},
		"tie, higher":            {"near", `{"zone":"east","version":10,"rate":3000000}`, 3e6},
		"tie, lower":             {"near", `{"zone":"east","version":10,"rate":500000}`, before},
		"for another zone":       {"near", `{"zone":"west","version":11,"rate":3000000}`, before},
		"from another zone":      {"far", `{"zone":"east","version":11,"rate":3000000}`, before},
		"too low":                {"near", `{"zone":"east","version":11,"rate":5}`, before},
		"negative":               {"near", `{"zone":"east","version":11,"rate":-5}`, before},
		"nothing could be newer": {"near", `{"zone":"east","version":9223372036854775807,"rate":3000000}`, before},
		"no JSON":                {"near", `fast`, before},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig(t)
			l := Open(cfg)
			l.take(change{Zone: "east", Version: 10, Rate: new(int64(before))})
			_ = l.takeFrom(row.from, strings.NewReader(row.message))
			if got := cfg.Budget.Rate(); got != row.want {
				t.Errorf("rate %d, want %d", got, row.want)
			}
			cfg.Budget = pace.NewBudget(0)
			Open(cfg)
			if got := cfg.Budget.Rate(); got != row.want {
				t.Errorf("rate %d after a restart, want %d", got, row.want)
			}
		})
	}
}

func TestCommandOverridesChangeFromAClockThatIsAhead(t *testing.T) {
	cfg := testConfig(t)
	l := Open(cfg)
	ahead := change{Zone: "east", Version: 1 << 62, Rate: new(int64(2e6))}
	l.take(ahead)
	if err := l.Set(new(units.Rate(3e6))); err != nil {
		t.Fatal(err)
	}
	l.take(ahead)
	if got := cfg.Budget.Rate(); got != 3e6 {
		t.Errorf("rate %d, want that of the command", got)
	}
}

func TestSettingAppliesInAnotherZoneAndWithADamagedFile(t *testing.T) {
	for name, text := range map[string]string{
		"another zone": `{"zone":"west","version":1,"rate":3000000}`,
		"damaged":      `{"zone":"east","version":1,"rate":3}`,
	} {
		cfg := testConfig(t)
		if err := os.WriteFile(cfg.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if l := Open(cfg); l.Changed() || cfg.Budget.Rate() != setting {
			t.Errorf("%s: rate %d", name, cfg.Budget.Rate())
		}
	}
}
