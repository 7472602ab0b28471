package node

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// raceWatch counts what the hosts of one zone read in races. A slow machine makes any pull slow,
// and a host then tests whether the origin is faster than its peers.
type raceWatch struct {
	hosts  []*testNode
	since  time.Time
	before int64
}

func watchRaces(hosts ...*testNode) raceWatch {
	return raceWatch{hosts, time.Now(), readInRaces(hosts...)}
}

// without returns sent, the bytes that the origin has sent for a pull of size bytes, less those
// that races have read a second time. It fails the test if the races have exceeded their budget.
func (w raceWatch) without(t *testing.T, sent, size int64) int64 {
	t.Helper()
	raced := readInRaces(w.hosts...) - w.before
	if budget := swarm.RaceBudget(size, time.Since(w.since)); raced > budget {
		t.Errorf("races have read %d bytes, and their budget is %d", raced, budget)
	}
	return sent - min(raced, max(sent-size, 0))
}

func readInRaces(hosts ...*testNode) (sum int64) {
	for _, n := range hosts {
		sum += n.blobs.exchange.Status().OriginBytes["probe"]
	}
	return sum
}
