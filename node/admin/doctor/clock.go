package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/units"
)

const (
	maxClocks    = 16              // peers that are asked for the time
	clockTimeout = 3 * time.Second // for all of them
	clockSlack   = 10 * time.Second
	// clockFail is how far off this host's clock may be. Registries, their token servers and
	// buckets refuse requests from a clock that is further off.
	clockFail = 5 * time.Minute
)

// clock is the clock of a peer.
type clock struct {
	host  string        // its name, or the peer id
	ahead time.Duration // of this host's clock; negative if it is behind
}

// checkClocks compares the clock of this host with those of peers.
func (n *Node) checkClocks(ctx context.Context) []Check {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	var mu sync.Mutex
	var clocks []clock
	var wg sync.WaitGroup
	asked := 0
	for _, m := range n.Topology.Members() {
		if !m.Connected || asked == maxClocks {
			continue
		}
		asked++
		wg.Go(func() {
			ahead, err := n.Exchange.Clock(ctx, m.ID)
			if err != nil {
				return // its data port may not be reachable
			}
			mu.Lock()
			defer mu.Unlock()
			clocks = append(clocks, clock{n.Topology.Name(m.ID), ahead})
		})
	}
	wg.Wait()
	return clockChecks(clocks)
}

// clockChecks finds out whose clock is wrong: those that are far from the median of all. If there
// are only two clocks, either may be wrong.
func clockChecks(peers []clock) []Check {
	const do = "set the clock: timedatectl set-ntp true"
	if len(peers) == 0 {
		return nil
	}
	all := []time.Duration{0} // this host's
	for _, c := range peers {
		all = append(all, c.ahead)
	}
	slices.Sort(all)
	median := all[len(all)/2]
	if len(peers) == 1 {
		median = 0
	}
	slices.SortFunc(peers, func(a, b clock) int { return cmp.Compare(a.host, b.host) })
	var off []string
	for _, c := range peers {
		if d := c.ahead - median; d.Abs() > clockSlack {
			off = append(off, c.host+" is "+offText(d, ""))
		}
	}
	switch {
	case len(peers) == 1 && len(off) > 0:
		return one(Warn, "clock", "the clock of "+peers[0].host+" is "+offText(peers[0].ahead, "this host's")+": one of them is wrong", do)
	case median.Abs() > clockFail:
		return one(Fail, "clock", "this host's clock is "+offText(-median, "most others"), do)
	case median.Abs() > clockSlack:
		return one(Warn, "clock", "this host's clock is "+offText(-median, "most others"), do)
	case len(off) > 0:
		return one(Warn, "clock", "right here, but the clock of "+strings.Join(off, ", of "), do+", on that host")
	}
	return one(OK, "clock", fmt.Sprintf("agrees with the peers (%d asked)", len(peers)), "")
}

// offText says how far a clock is off: "2h behind", or "2h ahead of most others" if of is given.
func offText(ahead time.Duration, of string) string {
	exact := time.Second
	if ahead.Abs() > time.Hour {
		exact = time.Minute
	}
	text := units.DurationText(ahead.Abs().Round(exact))
	switch {
	case ahead < 0:
		return strings.TrimSpace(text + " behind " + of)
	case of == "":
		return text + " ahead"
	}
	return text + " ahead of " + of
}
