package swarm_test

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// A site with a thin uplink has the blob. Then four hosts of a distant office want it.
func officeAfterSite(configure func(*swarmtest.Net)) (net *swarmtest.Net, office []*swarmtest.Node) {
	net = swarmtest.New(64 * mib)
	configure(net)
	site := net.Add("site", false)
	site.SlowFactor = 400
	for range 4 {
		office = append(office, net.Add("office", false))
	}
	site.Want(net.Size)
	net.At(10*time.Second, func() {
		for _, nd := range office {
			nd.Want(net.Size)
		}
	})
	return net, office
}

func countReaders(nodes []*swarmtest.Node) (n int) {
	for _, nd := range nodes {
		if nd.FromOrigin > mib {
			n++
		}
	}
	return n
}

func TestOneHostReadsForItsZoneIfOthersAreLate(t *testing.T) {
	net, office := officeAfterSite(func(*swarmtest.Net) {})
	net.Run(14 * time.Second)
	checkPulled(t, net, 2, 1.005)
	if n := countReaders(office); n != 1 {
		t.Errorf("%d hosts have read from the origin", n)
	}
}

func TestNobodyTakesOverWithWaitForPeers(t *testing.T) {
	net, _ := officeAfterSite(func(net *swarmtest.Net) { net.Config.WaitForPeers = true })
	net.Run(10 * time.Minute)
	checkPulled(t, net, 1, 1)
}

func TestImportsGoOnIfTheHostThatTookOverGetsNothing(t *testing.T) {
	for name, fail := range map[string]func(*swarmtest.Net, *swarmtest.Node){
		"it dies":           func(_ *swarmtest.Net, nd *swarmtest.Node) { nd.Kill() },
		"the origin fails":  func(net *swarmtest.Net, _ *swarmtest.Node) { net.Origin.Fail = swarm.OriginRefused },
		"the origin stalls": func(net *swarmtest.Net, _ *swarmtest.Node) { net.Origin.Wait = 20 * time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			net, _ := officeAfterSite(func(*swarmtest.Net) {})
			failed := false
			net.AfterStep = func(nd *swarmtest.Node, ev swarm.Event) {
				if _, ok := ev.(swarm.OriginPiece); ok && nd.Zone == "office" && !failed {
					failed = true
					net.At(net.Now(), func() { fail(net, nd) })
				}
			}
			net.Run(10 * time.Minute)
			if !failed {
				t.Fatal("no host took over")
			}
			checkPulled(t, net, 2.2, 1.2)
		})
	}
}

// A neighbour says all the time that it reads the blob for the zone, and brings nothing.
func TestFalseTakeoverHoldsUpImportsOnce(t *testing.T) {
	net := swarmtest.New(16 * mib)
	net.Add("site", false).Want(net.Size)
	host, liar := net.Add("office", false), net.Add("office", false)
	const began = 10 * time.Second
	net.At(began, func() {
		net.Origin.Fail = swarm.OriginRefused
		host.Want(net.Size)
	})
	for at := began; at < 2*began; at += 10 * time.Millisecond {
		net.At(at, func() {
			for _, msg := range []swarm.Message{
				swarm.Hello{Digest: net.Digest, Size: net.Size, Reply: true},
				swarm.Probe{Digest: net.Digest, Begins: true, Gains: true, Holds: swarm.MaxVerdictTime},
			} {
				host.Step(swarm.Received{From: liar.ID, Msg: msg})
			}
		})
	}
	net.Run(2 * began)
	if took := time.Duration(host.DoneAt) - began; took < 3*time.Second || took > 4*time.Second {
		t.Errorf("the pull took %v, want 3 to 4 s", took)
	}
}
