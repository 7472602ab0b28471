package swarm

import (
	"testing"
	"time"
)

func TestImportsWaitOnlyWhileTheyCrowdOutReading(t *testing.T) {
	type second struct{ read, imported float64 } // MB
	alone, crowded := second{60, 0}, second{15, 45}
	for name, tc := range map[string]struct {
		seconds []second
		unread  int64
		held    bool
	}{
		"the line is full":             {[]second{alone, crowded}, 50e6, true},
		"the reading takes over":       {[]second{alone, crowded, alone}, 50e6, true},
		"the line carries both":        {[]second{alone, {60, 45}}, 50e6, false},
		"the origin has become slow":   {[]second{alone, {15, 0}}, 50e6, false},
		"the reading does not recover": {[]second{alone, crowded, {15, 0}}, 50e6, false},
		"clients would wait too long":  {[]second{alone, crowded}, 1e9, false},
		"the reading does not end":     {[]second{alone, crowded, alone, alone, alone, crowded}, 50e6, false},
		"a later pull":                 {[]second{alone, crowded, {}, {}, alone, crowded}, 50e6, true},
	} {
		var h importHold
		now := Time(time.Hour)
		for _, s := range tc.seconds {
			for range 100 {
				if now = now.Add(10 * time.Millisecond); s != (second{}) {
					h.count(now, int64(s.read*1e4), false)
					h.count(now, int64(s.imported*1e4), true)
				}
				h.update(now, tc.unread)
			}
		}
		if held := now < h.until; held != tc.held {
			t.Errorf("%s: imports wait: %v, want %v", name, held, tc.held)
		}
	}
}
