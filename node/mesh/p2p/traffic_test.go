package p2p

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// Control messages count towards the limits, so that pieces are sent later.
func TestControlTrafficCountsTowardsLimits(t *testing.T) {
	for _, direction := range []string{"in", "out"} {
		synctest.Test(t, func(t *testing.T) {
			l := pace.NewLimits(1e6, 1e6, 0, 0)
			c, charged, other := controlTraffic{limits: l}, l.Download, l.Upload
			if direction == "out" {
				charged, other = other, charged
				c.LogSentMessage(500e3)
			} else {
				c.LogRecvMessage(500e3)
			}
			began := time.Now()
			if err := errors.Join(other.Wait(t.Context(), swarm.Foreground, 1000), charged.Wait(t.Context(), swarm.Foreground, 1000)); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took < 450*time.Millisecond || took > 550*time.Millisecond {
				t.Errorf("%s: a piece waited %v, want half a second", direction, took)
			}
		})
	}
}
