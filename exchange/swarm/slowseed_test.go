package swarm_test

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// Three hosts want a blob. Their seed sends 20 MB/s, and reads 10 on each connection. They would get 200.
func hostsOfSlowSeed() (net *swarmtest.Net, seed *swarmtest.Node, hosts []*swarmtest.Node) {
	net = swarmtest.New(256 * mib)
	seed = net.Add("a", true)
	seed.SlowFactor, seed.OriginRate = 5, 10e6
	for range 3 {
		hosts = append(hosts, net.Add("a", false))
	}
	return net, seed, hosts
}

func wantAll(net *swarmtest.Net, hosts []*swarmtest.Node) {
	for _, nd := range hosts {
		nd.Want(net.Size)
	}
}

func TestOneHostReadsInPlaceOfSlowSeed(t *testing.T) {
	net, _, hosts := hostsOfSlowSeed()
	wantAll(net, hosts)
	net.Run(5 * time.Second)
	checkPulled(t, net, 1.005, 1.005)
	if n := countReaders(hosts); n != 1 {
		t.Errorf("%d hosts have read from the origin", n)
	}
}

func TestSlowSeedGoesOnReading(t *testing.T) {
	for name, change := range map[string]func(*swarmtest.Net, *swarmtest.Node){
		"its link is not the limit": func(_ *swarmtest.Net, seed *swarmtest.Node) { seed.SlowFactor = 0 },
		"hosts have no wider links": func(net *swarmtest.Net, seed *swarmtest.Node) { net.Rate, seed.SlowFactor = 20e6, 0 },
		"hosts cannot reach the origin": func(net *swarmtest.Net, seed *swarmtest.Node) {
			net.Origin.Fail, net.Origin.FailFor = swarm.OriginUnreachable, func(id swarm.PeerID) bool { return id != seed.ID }
		},
	} {
		t.Run(name, func(t *testing.T) {
			net, seed, hosts := hostsOfSlowSeed()
			change(net, seed)
			wantAll(net, hosts)
			net.Run(10 * time.Second)
			checkPulled(t, net, 1, 1)
			if seed.FromOrigin != net.Size {
				t.Errorf("the seed has read %d of %d bytes", seed.FromOrigin, net.Size)
			}
		})
	}
}
