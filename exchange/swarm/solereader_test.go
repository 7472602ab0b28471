package swarm_test

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

func hostsWithoutSeed(n int, lineIsFull bool) (net *swarmtest.Net, hosts []*swarmtest.Node) {
	net = swarmtest.New(128 * mib)
	net.Origin.Rate, net.Origin.IsFull, net.Rate = 10e6, lineIsFull, 500e6
	net.Config.WaitForPeers = true // a race would count as a reader
	for range n {
		hosts = append(hosts, net.Add("a", false))
	}
	wantAll(net, hosts)
	return net, hosts
}

func TestOneHostReadsOnlyIfItFillsTheLine(t *testing.T) {
	for n := 2; n <= 8; n += 3 {
		for _, lineIsFull := range []bool{true, false} {
			net, hosts := hostsWithoutSeed(n, lineIsFull)
			net.Run(10 * time.Second)
			checkPulled(t, net, 1, 1)
			if readers := countReaders(hosts); (readers == 1) != lineIsFull {
				t.Errorf("%d of %d hosts have read; the line is full: %t", readers, n, lineIsFull)
			}
		}
	}
}

func TestOthersGoOnWhenTheSoleReaderDies(t *testing.T) {
	net, hosts := hostsWithoutSeed(5, true)
	net.At(2*time.Second, func() {
		for _, nd := range hosts {
			if nd.FromOrigin > 0 {
				nd.Kill()
			}
		}
	})
	net.Run(10 * time.Second)
	checkPulled(t, net, 1+3*onePiece(net), 1+3*onePiece(net)) // what it had not passed on
}
