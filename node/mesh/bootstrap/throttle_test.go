package bootstrap

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkOnMoreMembersIsRarer(t *testing.T) {
	for members, want := range map[int]int{100: 100, 1000: 25, 5000: 5} {
		synctest.Test(t, func(t *testing.T) {
			var work throttle
			got := 0
			for range 100 {
				if time.Sleep(rejoinInterval); work.isDue() {
					work.done(members)
					got++
				}
			}
			if got != want {
				t.Errorf("%d members: done %d times, want %d", members, got, want)
			}
		})
	}
}
