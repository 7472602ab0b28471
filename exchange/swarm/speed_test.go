package swarm

import (
	"testing"
	"time"
)

// A transfer of 1 MB brings 100 kB a second for some seconds, and then perhaps nothing.
func TestTransferEstimatesWhatRemains(t *testing.T) {
	for _, c := range []struct {
		name          string
		sends, silent int // seconds
		least, most   time.Duration
	}{
		{"at its speed", 5, 0, 4 * time.Second, 5 * time.Second},
		{"nearly complete", 9, 0, 800 * time.Millisecond, time.Second},
		{"its speed falls while nothing comes", 5, 6, time.Minute, 2 * time.Minute},
		{"nothing after the header", 0, 1, 30 * time.Second, 31 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			var tr transfer
			var now Time
			tr.speed.start(now)
			for i := range int64(4 * c.sends) {
				now = now.Add(ProgressInterval)
				tr.advance(now, (i+1)*25e3)
			}
			if d := tr.remaining(now.Add(time.Duration(c.silent)*time.Second), 1e6); d < c.least || d > c.most {
				t.Errorf("%v remain, want %v to %v", d, c.least, c.most)
			}
		})
	}
}
