package swarm

import (
	"testing"
	"time"
)

// A neighbour loses a race after four seconds. The rows have the megabytes that peers send to this
// node in each second.
func TestOriginGetsAnotherChanceIfPeersSlowDown(t *testing.T) {
	for name, row := range map[string]struct {
		before, after []int64
		want          bool
	}{
		"the peers slow down":       {[]int64{8, 8, 8, 8}, []int64{1, 1, 1, 1, 1, 1, 1, 1}, true},
		"they keep their rate":      {[]int64{2, 2, 2, 2}, []int64{2, 2, 2, 2}, false},
		"the race ended in a burst": {[]int64{0, 0, 0, 8}, []int64{2, 2, 2, 2}, false},
		"they are between bursts":   {[]int64{2, 2, 2, 2}, []int64{14, 0, 0, 0, 0, 0, 0}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.want(1 << 30)
			b := s.c.blobs[s.d]
			r := &race{env: b.env, since: b.now}
			receive := func(seconds []int64) {
				for _, mb := range seconds {
					r.now = r.now.Add(time.Second)
					r.count(b, mb*1e6, nil)
				}
			}
			receive(row.before)
			r.hear("neighbour", RaceLost)
			receive(row.after)
			if got := r.originMayWin(); got != row.want {
				t.Errorf("originMayWin = %v, want %v", got, row.want)
			}
		})
	}
}
