package history

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange"
)

// A limit is named as the cause only if it is low and the traffic has reached it.
func TestLimitThatSlowsTheHost(t *testing.T) {
	now := time.Now()
	for _, row := range []struct {
		name    string
		limits  Limits
		in, out int64 // bytes in ten seconds
		want    string
	}{
		{"no limit", Limits{}, 1e9, 1e9, ""},
		{"low and reached", Limits{Upload: 1e6}, 0, 9_900_000, "slowed by the upload limit of 1MB/s (8 Mbit/s)"},
		{"low, but not reached", Limits{Upload: 1e6}, 0, 3e6, ""},
		{"reached, but as high as a link", Limits{Upload: 100e6}, 0, 1e9, ""},
		{"two", Limits{Download: 2e6, Origin: 2e6}, 20e6, 0, "slowed by the download limit of 2MB/s (16 Mbit/s) and the origin limit of 2MB/s (16 Mbit/s)"},
	} {
		t.Run(row.name, func(t *testing.T) {
			var h History
			h.add(exchange.Status{BytesIn: exchange.Sources{Origin: row.in}, BytesOut: exchange.Sources{Zone: row.out}}, now)
			if got := h.Held(row.limits, now); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}
