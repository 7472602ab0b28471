package swarm_test

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// threeZones returns zones of three hosts that keep pieces to themselves. The first two have a seed.
func threeZones() (net *swarmtest.Net, hosts []*swarmtest.Node) {
	net = swarmtest.New(40 * mib)
	net.Config.KeepInZone = true
	net.Add("a", true)
	net.Add("b", true)
	for _, zone := range []string{"a", "b", "c"} {
		hosts = append(hosts, net.Add(zone, false), net.Add(zone, false), net.Add(zone, false))
	}
	return net, hosts
}

func TestEachZoneReadsItsOwnCopy(t *testing.T) {
	for name, gap := range map[string]time.Duration{"at once": 0, "one by one": time.Second} {
		net, hosts := threeZones()
		for i, nd := range hosts {
			net.At(time.Duration(i)*gap, func() { nd.Want(net.Size) })
		}
		net.Run(9*gap + time.Second)
		checkPulled(t, net, 3, 1)
		for _, nd := range net.Nodes() {
			if nd.FromOtherZones > 0 {
				t.Errorf("%s: %s has got %d bytes from other zones", name, nd.ID, nd.FromOtherZones)
			}
		}
	}
}

func TestZonesHelpEachOtherIfTheOriginFails(t *testing.T) {
	origin := swarm.OriginRef{Registry: "registry.example", Repository: "team/app"}
	for name, row := range map[string]struct {
		fail swarm.OriginErrorKind
		want swarm.Wanted
	}{
		"outage":             {swarm.OriginUnreachable, swarm.Wanted{Origin: origin}},
		"rate limit":         {swarm.OriginThrottled, swarm.Wanted{Origin: origin}},
		"deleted blob":       {swarm.OriginNotFound, swarm.Wanted{Origin: origin}},
		"known to be silent": {0, swarm.Wanted{Origin: origin, OriginAway: true}},
		"no origin is named": {0, swarm.Wanted{}},
	} {
		net, hosts := threeZones()
		wantAll(net, hosts[:3])
		net.At(5*time.Second, func() {
			net.Origin.Fail, net.Origin.Wait = row.fail, time.Hour
			row.want.Digest, row.want.Size, row.want.Class = net.Digest, net.Size, swarm.Foreground
			for _, nd := range hosts[3:] {
				nd.Step(row.want)
				nd.Read(0, -1)
			}
		})
		net.Run(10 * time.Second)
		for _, nd := range hosts {
			if nd.DoneAt == 0 {
				t.Errorf("%s: %s lacks the blob (gave up: %v)", name, nd.ID, nd.GaveUp)
			}
		}
	}
}
