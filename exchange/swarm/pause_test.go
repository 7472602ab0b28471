package swarm_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

func TestHostsWaitTogetherForAnOriginThatPauses(t *testing.T) {
	for name, row := range map[string]struct {
		from, until  time.Duration
		hosts        int
		waitForPeers bool
		noRange      bool
		pieces       float64 // beyond one copy, at most
	}{
		"before the first byte":        {until: 25 * time.Second, hosts: 4, pieces: 1},
		"for minutes":                  {until: 5 * time.Minute, hosts: 4, pieces: 2}, // a second host checks the first
		"midway":                       {from: time.Second, until: 90 * time.Second, hosts: 4, pieces: 2},
		"midway, without ranges":       {from: time.Second, until: 25 * time.Second, hosts: 4, noRange: true, pieces: 2},
		"with wait-for-peers":          {until: 2 * time.Minute, hosts: 4, waitForPeers: true},
		"more hosts than a seed tells": {until: 20 * time.Second, hosts: 90, pieces: 1},
	} {
		t.Run(name, func(t *testing.T) {
			net, _, hosts := seedAndHosts(12*mib, row.hosts, func(net *swarmtest.Net) {
				net.Origin.Rate, net.Origin.NoRange, net.Config.WaitForPeers = 2e6, row.noRange, row.waitForPeers
			})
			net.At(row.from, func() { net.Origin.Resumes = row.until })
			wantAll(net, hosts)
			net.Run(row.until - time.Second)
			for _, nd := range hosts {
				if !nd.Core.Expects(net.Digest, true) {
					t.Errorf("%s no longer expects the blob", nd.ID)
				}
			}
			net.Run(row.until + 8*time.Second)
			copies := 1 + (row.pieces+0.01)*onePiece(net)
			checkPulled(t, net, copies, copies)
		})
	}
}

// Only the seed's request hangs. The host that tries for itself gets the blob for all.
func TestHostsDoNotWaitWithAReaderThatAloneGetsNothing(t *testing.T) {
	for name, row := range map[string]struct {
		size                  int64
		noRange, waitForPeers bool
		answer, limit         time.Duration
	}{
		"a layer":        {size: 64 * mib, limit: 4 * time.Second},
		"a small blob":   {size: 1000, limit: 6 * time.Second},
		"slow answers":   {size: 64 * mib, answer: time.Second, limit: 30 * time.Second},
		"wait-for-peers": {size: 64 * mib, waitForPeers: true, limit: 4 * time.Minute},
		"no ranges":      {size: 64 * mib, noRange: true, limit: 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			net, _, hosts := seedAndHosts(row.size, 4, func(net *swarmtest.Net) {
				net.Origin.Wait, net.Origin.NoRange, net.Config.WaitForPeers = time.Hour, row.noRange, row.waitForPeers
			})
			net.At(time.Second, func() { net.Origin.Wait = row.answer })
			wantAll(net, hosts)
			net.Run(row.limit)
			copies := 1.02
			if row.answer > 0 {
				copies = 1.5 // neighbours join while the winner waits for its next answer
			}
			checkPulled(t, net, copies, copies)
		})
	}
}

// The seed's answer stops after the fourth piece. Some clients give up after 10 s without a byte.
func TestClientsSoonGetBytesIfOnlyTheSeedsAnswerStops(t *testing.T) {
	for name, row := range map[string]struct {
		noRange bool
		limit   time.Duration
	}{
		"with ranges":    {limit: 4 * time.Second},
		"without ranges": {noRange: true, limit: 8 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			net, _, hosts := seedAndHosts(24*mib, 4, func(net *swarmtest.Net) {
				net.Origin.Rate, net.Origin.NoRange, net.Origin.Stops = 1e6, row.noRange, 4
			})
			net.At(2500*time.Millisecond, func() { net.Origin.Stops = 0 })
			readAt := map[swarm.PieceIndex]time.Duration{}
			net.AfterStep = func(_ *swarmtest.Node, ev swarm.Event) {
				if e, ok := ev.(swarm.OriginPiece); ok && readAt[e.Piece] == 0 {
					readAt[e.Piece] = net.Now()
				}
			}
			wantAll(net, hosts)
			net.Run(time.Minute)
			for p := range swarm.PieceIndex(len(readAt) - 1) {
				if gap := readAt[p+1] - readAt[p]; gap > row.limit {
					t.Errorf("piece %d came %v after the one before", p+1, gap)
				}
			}
			copies := 1 + 4.01*onePiece(net)
			checkPulled(t, net, copies, copies)
		})
	}
}

// Without ranges, the host that tries for itself has to read again what it has. Only the answer to
// the first reader stalls, for 8 s each time.
func TestSecondReaderOfAnOriginWithoutRangesWastesLittle(t *testing.T) {
	for name, row := range map[string]struct {
		seed   bool
		stalls func(piece int) bool
		limit  time.Duration
		copies float64
	}{
		"once":            {true, func(p int) bool { return p == 40 }, 45 * time.Second, 1.2},
		"once, no seed":   {false, func(p int) bool { return p == 40 }, 45 * time.Second, 1.2},
		"again and again": {true, func(p int) bool { return p >= 40 }, 90 * time.Second, 1.75},
	} {
		t.Run(name, func(t *testing.T) {
			net := swarmtest.New(64 * mib)
			net.Origin.Rate, net.Origin.NoRange = 2e6, true
			var first swarm.PeerID
			net.Origin.Stall = func(reader swarm.PeerID, piece int) time.Duration {
				if first = cmp.Or(first, reader); reader == first && row.stalls(piece) {
					return 8 * time.Second
				}
				return 0
			}
			net.Add("a", row.seed)
			wantAll(net, []*swarmtest.Node{net.Add("a", false), net.Add("a", false), net.Add("a", false)})
			if !row.seed {
				net.Nodes()[0].Want(net.Size)
			}
			net.Run(row.limit)
			checkPulled(t, net, row.copies, row.copies)
		})
	}
}

// Each host in turn is the reader whose request hangs, so one of them ranks first in the zone.
func TestAnotherHostTriesIfTheReaderIsAHost(t *testing.T) {
	for reader := range 3 {
		net := swarmtest.New(12 * mib)
		net.Origin.Wait, net.Config.WaitForPeers = time.Hour, true
		hosts := []*swarmtest.Node{net.Add("a", false), net.Add("a", false), net.Add("a", false)}
		hosts[reader].Want(net.Size)
		net.At(time.Second, func() {
			net.Origin.Wait = 0
			wantAll(net, hosts)
		})
		net.Run(swarm.MaxHoldTime + 30*time.Second)
		checkPulled(t, net, 1, 1)
	}
}

func TestSeedStopsWaitingForTheOriginOnceItsHostsHaveLeft(t *testing.T) {
	net, seed, hosts := seedAndHosts(12*mib, 1, func(net *swarmtest.Net) { net.Origin.Wait = time.Hour })
	wantAll(net, hosts)
	net.At(time.Second, hosts[0].Kill)
	if net.Run(3 * time.Minute); seed.GaveUp != swarm.GaveUpAbandoned {
		t.Errorf("the seed's session has ended with %v", seed.GaveUp)
	}
}

func TestOnlyRecentBytesOfARepositoryCountAsReceiving(t *testing.T) {
	net, _, hosts := seedAndHosts(12*mib, 1, func(net *swarmtest.Net) { net.Origin.Resumes = time.Minute })
	wantAll(net, hosts)
	check := func(at time.Duration, repository string, want bool) {
		t.Helper()
		net.Run(at)
		if got := hosts[0].Core.Receives(swarm.OriginRef{Registry: "registry.example", Repository: repository}); got != want {
			t.Errorf("%s after %v: %v", repository, at, got)
		}
	}
	check(50*time.Second, "team/app", false)
	check(70*time.Second, "team/app", true)
	check(70*time.Second, "team/other", false)
	check(time.Hour, "team/app", false)
}
