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
	checkPulled(t, net, 2, 1+onePiece(net))
	if n := countReaders(office); n != 1 {
		t.Errorf("%d hosts have read from the origin", n)
	}
}

func TestNobodyRacesWithWaitForPeers(t *testing.T) {
	net, _ := officeAfterSite(func(net *swarmtest.Net) { net.Config.WaitForPeers = true })
	net.Run(10 * time.Minute)
	checkPulled(t, net, 1, 1)
}

func TestImportsGoOnIfTheRacingHostGetsNothing(t *testing.T) {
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
				t.Fatal("no host has raced")
			}
			checkPulled(t, net, 2.2, 1.2)
		})
	}
}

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
	checkPulled(t, net, 1+3*onePiece(net), 1+3*onePiece(net)) // what the seed was reading
	if n := countReaders(hosts); n != 1 {
		t.Errorf("%d hosts have read from the origin", n)
	}
}

// onePiece returns the share of the blob that a lost race costs.
func onePiece(net *swarmtest.Net) float64 { return swarm.MinPieceSize / float64(net.Size) }

func TestSlowSeedGoesOnReadingIfHostsCannotReachTheOrigin(t *testing.T) {
	net, seed, hosts := hostsOfSlowSeed()
	net.Origin.Fail, net.Origin.FailFor = swarm.OriginUnreachable, func(id swarm.PeerID) bool { return id != seed.ID }
	wantAll(net, hosts)
	net.Run(10 * time.Second)
	checkPulled(t, net, 1, 1)
}

// seedAndHosts returns a network with a seed and some hosts in one zone.
func seedAndHosts(size int64, n int, configure func(*swarmtest.Net)) (net *swarmtest.Net, seed *swarmtest.Node, hosts []*swarmtest.Node) {
	net = swarmtest.New(size)
	configure(net)
	seed = net.Add("a", true)
	for range n {
		hosts = append(hosts, net.Add("a", false))
	}
	return net, seed, hosts
}

// The seed's request for an image's config hangs. A win would let the zone read all layers again.
func TestSmallBlobWinsNoRace(t *testing.T) {
	net, _, hosts := seedAndHosts(300, 4, func(net *swarmtest.Net) { net.Origin.Wait = time.Hour })
	net.At(time.Second, func() { net.Origin.Wait = 0 })
	net.AfterStep = func(nd *swarmtest.Node, ev swarm.Event) {
		received, _ := ev.(swarm.Received)
		if race, ok := received.Msg.(swarm.Race); ok && race.News == swarm.RaceWon {
			t.Errorf("%s hears of a won race", nd.ID)
		}
	}
	wantAll(net, hosts)
	net.Run(6 * time.Second)
	checkPulled(t, net, 1.02, 1.02)
}

// Without ranges a second reader reads the whole blob, so a short wait must not lead to one.
func TestShortWaitCostsNoCopyOfAnOriginWithoutRanges(t *testing.T) {
	net, _, hosts := seedAndHosts(2*mib, 4, func(net *swarmtest.Net) { net.Origin.Rate, net.Origin.NoRange = 150e3, true })
	wantAll(net, hosts)
	net.Run(time.Minute)
	checkPulled(t, net, 1, 1)
}

func TestRacesAgainstAnOriginThatIsNoFaster(t *testing.T) {
	for name, row := range map[string]struct {
		hosts  int
		rate   float64
		pieces int64
	}{
		"a pull of 5 s reads one copy":      {4, 2.5e6, 0},
		"a slow pull costs one piece":       {4, 600e3, 1},
		"also in a zone of many neighbours": {60, 1e6, 1},
	} {
		net, _, hosts := seedAndHosts(12*mib, row.hosts, func(net *swarmtest.Net) { net.Origin.Rate = row.rate })
		wantAll(net, hosts)
		net.Run(time.Minute)
		checkPulled(t, net, 2, 2)
		var raced int64
		for _, nd := range hosts {
			raced += nd.FromOrigin
		}
		if want := row.pieces * swarm.MinPieceSize; raced != want {
			t.Errorf("%s: hosts have read %d bytes, want %d", name, raced, want)
		}
	}
}

func TestNeighbourCannotHoldARaceBackForEver(t *testing.T) {
	for name, lie := range map[string]swarm.Race{
		"a race that never ends": {News: swarm.RaceRuns},
		"races that are lost":    {News: swarm.RaceLost},
		"a budget that is spent": {Spent: swarm.MaxBlobSize},
	} {
		net := swarmtest.New(256 * mib)
		host, liar := net.Add("a", false), net.Add("a", false)
		liar.TrickleRate, lie.Digest = 2*swarm.SlowRate, net.Digest
		host.Want(net.Size)
		for at := time.Second; at < 2*swarm.MaxHoldTime; at += time.Second {
			net.At(at, func() { host.Step(swarm.Received{From: liar.ID, Msg: lie}) })
		}
		net.Run(2 * swarm.MaxHoldTime)
		if late := time.Duration(host.DoneAt) - swarm.MaxHoldTime; late < 0 || late > 5*time.Second {
			t.Errorf("%s: done after %v, want soon after %v", name, time.Duration(host.DoneAt), swarm.MaxHoldTime)
		}
	}
}
