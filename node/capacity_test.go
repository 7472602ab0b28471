package node

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/node/config"
)

func TestWarningComesBeforeTheLimit(t *testing.T) {
	c, began := capacity{warning: "close to a limit", limit: 1000}, time.Now()
	for _, step := range []struct {
		used  int64
		after time.Duration
		warns bool
	}{{799, 0, false}, {800, 0, true}, {900, time.Minute, false}, {900, capacityRepeat, true}} {
		c.used = func() int64 { return step.used }
		if c.check(began.Add(step.after)) != step.warns {
			t.Errorf("%+v does not hold", step)
		}
	}
}

func TestSeedTakesTheLargestClusterWithoutAWarning(t *testing.T) {
	cfg := config.Default()
	cfg.Seed = true
	c := capacity{limit: int64(maxPeers(&cfg)), used: func() int64 { return 5000 }}
	if c.check(time.Now()) {
		t.Errorf("a seed takes only %d peers", c.limit)
	}
}
