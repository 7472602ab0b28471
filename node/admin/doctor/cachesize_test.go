package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/config"
)

func TestCacheSmallerThanOnePull(t *testing.T) {
	for _, row := range []struct {
		name   string
		cache  units.Bytes
		advice string
	}{
		{"too small", 50 << 30, "--cache-size to 157GiB"},
		{"just fits", 141 << 30, ""},
		{"no limit", 0, ""},
	} {
		n := &Node{Config: new(config.Config), LargestPull: func(time.Time) int64 { return 141 << 30 }}
		n.Config.Store.CacheSize = row.cache
		got := n.checkCacheSize(t.Context())
		if (got == nil) != (row.advice == "") || got != nil && !strings.Contains(got[0].Do, row.advice) {
			t.Errorf("%s: %+v", row.name, got)
		}
	}
}
