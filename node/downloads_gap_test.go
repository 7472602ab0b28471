package node

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLaterRequestsDoNotHoldUpTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d downloads
		start, first := time.Now(), d.begin()
		time.AfterFunc(time.Second, func() { d.begin() })
		time.AfterFunc(5*time.Second, func() { d.end(first) })
		d.finish(t.Context())
		if took, want := time.Since(start), 5*time.Second+maxGapWait; took != want {
			t.Errorf("waited for %v, want %v", took, want)
		}
	})
}
