package swarm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// officeBehindSite lets an office pull a blob that only a site has, which needs 13 s to send it. No race
// begins within the first two seconds.
func officeBehindSite(hosts int, seed bool, configure func(*swarmtest.Net)) (*swarmtest.Net, []*swarmtest.Node) {
	net := swarmtest.New(64 * mib)
	configure(net)
	site := net.Add("site", seed)
	site.SlowFactor = 400
	if seed {
		net.Add("office", true)
	}
	var office []*swarmtest.Node
	for range hosts {
		office = append(office, net.Add("office", false))
	}
	site.Want(net.Size)
	net.At(officeStart, func() { wantAll(net, office) })
	return net, office
}

const officeStart = 10 * time.Second

// countCatchUps counts the requests in a trace with which a zone has caught up.
func countCatchUps(trace *strings.Builder) int {
	return strings.Count(trace.String(), fmt.Sprintf("why=%d", swarm.ZoneLate))
}

func TestLateZoneReadsWhatItLacksOnce(t *testing.T) {
	for _, seed := range []bool{false, true} {
		for _, hosts := range []int{1, 4, 80} {
			net, _ := officeBehindSite(hosts, seed, func(*swarmtest.Net) {})
			net.Run(officeStart + 3*time.Second)
			checkPulled(t, net, 2, 1+onePiece(net))
		}
	}
}

func TestZoneBehindAnotherDoesNotCatchUp(t *testing.T) {
	for _, behind := range []bool{false, true} {
		var trace strings.Builder
		net := swarmtest.New(64 * mib)
		net.Trace = &trace
		site := net.Add("site", true)
		site.SlowFactor = 400
		site.OriginRTT = time.Millisecond
		office := net.Add("office", true)
		office.OriginRTT = 4 * net.LatencyBetweenZones / 3
		if behind {
			office.OriginRTT = site.OriginRTT + 2*net.LatencyBetweenZones
		}
		hosts := []*swarmtest.Node{net.Add("site", false), net.Add("office", false)}
		hosts[0].SlowFactor = site.SlowFactor
		wantAll(net, hosts)
		net.Run(time.Minute)
		if n := countCatchUps(&trace); (n == 0) != behind {
			t.Errorf("behind %v: the office has made %d requests to catch up", behind, n)
		}
	}
}

// Hosts find out sooner than a seed: they cannot even measure their distance.
func TestZoneTriesAFailingOriginOnce(t *testing.T) {
	for name, fail := range map[string]func(*swarmtest.Origin){
		"it throttles": func(o *swarmtest.Origin) { o.Fail = swarm.OriginThrottled },
		"it refuses":   func(o *swarmtest.Origin) { o.Fail = swarm.OriginUnauthorized },
		"it hangs":     func(o *swarmtest.Origin) { o.Wait = time.Hour },
	} {
		t.Run(name, func(t *testing.T) {
			for _, seed := range []bool{false, true} {
				var trace strings.Builder
				net, office := officeBehindSite(4, seed, func(net *swarmtest.Net) { net.Trace = &trace })
				net.At(officeStart-time.Second, func() { fail(&net.Origin) })
				net.Run(2 * time.Minute)
				checkPulled(t, net, 1, 1)
				if n := countCatchUps(&trace); seed && n == 0 || n > len(office) {
					t.Errorf("seed %v: %d hosts have made %d requests to catch up", seed, len(office), n)
				}
			}
		})
	}
}
