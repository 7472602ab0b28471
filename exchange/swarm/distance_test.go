package swarm_test

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// Zones a, b and c have a seed each, and d has none. A host pulls in one of them. The table says what
// each seed gets, as a copy from the origin (o), one from peers (z), or nothing (-).
func TestWhichSeedReads(t *testing.T) {
	const near, far = time.Millisecond, 31 * time.Millisecond
	for _, tt := range []struct {
		name      string
		distances [3]time.Duration
		zone      string
		refused   swarm.PeerID // by the origin
		want      string
	}{
		{"beside the registry", [3]time.Duration{near, far, far}, "a", "", "o--"},
		{"in a far zone", [3]time.Duration{near, far, far}, "b", "", "oz-"},
		{"in a zone without a seed", [3]time.Duration{far, near, far}, "d", "", "-o-"},
		{"equally far from all", [3]time.Duration{far, far + near, far}, "b", "", "-o-"},
		{"the nearest seed has no access", [3]time.Duration{near, far, far}, "b", "n0", "-o-"},
		{"only a far seed has access", [3]time.Duration{near, far, 3 * far}, "a", "n0", "-o-"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			net := swarmtest.New(64 * mib)
			for i, zone := range []string{"a", "b", "c"} {
				net.Add(zone, true).OriginRTT = tt.distances[i]
			}
			host := net.Add(tt.zone, false)
			net.Origin.Fail, net.Origin.FailFor = swarm.OriginRefused, func(id swarm.PeerID) bool { return id == tt.refused }
			host.Want(net.Size)
			net.Run(2 * time.Minute)
			got := ""
			for _, seed := range net.Nodes()[:3] {
				switch [2]int64{seed.FromOrigin, seed.FromOtherZones + seed.FromZone} {
				case [2]int64{net.Size, 0}:
					got += "o"
				case [2]int64{0, net.Size}:
					got += "z"
				case [2]int64{}:
					got += "-"
				default:
					got += "?"
				}
			}
			if got != tt.want || host.DoneAt == 0 || net.Origin.Sent != net.Size {
				t.Errorf("the seeds got %s, want %s; done at %v; the origin sent %d", got, tt.want, time.Duration(host.DoneAt), net.Origin.Sent)
			}
		})
	}
}

// The only seed is in zone b, and the hosts of zone a pull two blobs.
func TestHostsBesideTheOriginDoWithoutFarSeed(t *testing.T) {
	const near, far = time.Millisecond, 100 * time.Millisecond
	for name, tt := range map[string]struct {
		distance  time.Duration
		failure   swarm.OriginErrorKind // of the hosts' requests for the second blob
		seedReads bool
	}{
		"the origin is in their zone":   {near, 0, false},
		"the origin is far from them":   {far, 0, true},
		"only the seed has credentials": {near, swarm.OriginUnauthorized, true},
		"only the seed reaches it":      {near, swarm.OriginUnreachable, true},
	} {
		t.Run(name, func(t *testing.T) {
			net := swarmtest.New(64 * mib)
			seed := net.Add("b", true)
			seed.OriginRTT = near + 2*net.LatencyBetweenZones
			hosts := []*swarmtest.Node{net.Add("a", false), net.Add("a", false), net.Add("a", false)}
			for _, host := range hosts {
				host.OriginRTT = tt.distance
			}
			wantAll(net, hosts)
			net.Run(20 * time.Second)
			if reads := seed.FromOrigin > 0; reads != (tt.distance == far) {
				t.Errorf("the seed has read %d bytes of the first blob", seed.FromOrigin)
			}

			net.NextBlob()
			net.Origin.Fail = tt.failure
			net.Origin.FailFor = func(id swarm.PeerID) bool { return id != seed.ID }
			wantAll(net, hosts)
			net.Run(net.Now() + 5*time.Second)
			if reads := seed.FromOrigin > 0; reads != tt.seedReads || net.Origin.Sent != net.Size {
				t.Errorf("the seed has read %d of the %d bytes that the origin has sent", seed.FromOrigin, net.Origin.Sent)
			}
			for _, host := range hosts {
				if host.DoneAt == 0 {
					t.Errorf("%s does not have the second blob", host.ID)
				}
			}
		})
	}
}

// Without seeds, a node that cannot be reached leaves the origin to one that can.
func TestReachableNodeReads(t *testing.T) {
	net := swarmtest.New(64 * mib)
	for range 4 {
		net.Add("a", false)
	}
	for _, nd := range net.Nodes() {
		for _, other := range net.Nodes()[1:] {
			nd.Step(swarm.Member{ID: other.ID, Zone: "a", Unreachable: true})
		}
	}
	for _, nd := range net.Nodes() {
		nd.Want(net.Size)
	}
	net.Run(time.Minute)
	checkPulled(t, net, 1, 1)
	if got := net.Nodes()[0].FromOrigin; got != net.Size {
		t.Errorf("the reachable node read %d of %d bytes", got, net.Size)
	}
}

// The nearest seed accepts a request and never gets an answer from the origin. A preheat, for which no
// client waits, then gets all stripes that the seed has not leased from the seed of its own zone.
func TestFarSeedStepsIn(t *testing.T) {
	net := swarmtest.New(256 * mib)
	nearest, own := net.Add("a", true), net.Add("b", true)
	nearest.OriginRTT, nearest.OriginRate, own.OriginRTT = time.Millisecond, 1, 31*time.Millisecond
	own.Preheat(net.Size)
	net.Run(10 * time.Second)
	if own.FromOrigin < net.Size/2 {
		t.Errorf("after 10 s the far seed has read %d of %d bytes", own.FromOrigin, net.Size)
	}
}

// Round trips are hard to measure on busy hosts. One seed thinks that it is nearest to the origin,
// and the other that both are equally near. Leases must keep them from reading the same stripes.
func TestSeedsThatDisagreeReadOneCopy(t *testing.T) {
	for later := time.Duration(0); later < 300*time.Millisecond; later += 20 * time.Millisecond {
		net := swarmtest.New(64 * mib)
		net.Origin.Wait = 200 * time.Millisecond
		sure, other := net.Add("a", true), net.Add("b", true)
		sure.OriginRTT, other.OriginRTT = time.Millisecond, 11*time.Millisecond
		sure.Step(swarm.Member{ID: other.ID, Zone: "b", Seed: true, RTT: time.Millisecond})
		other.Step(swarm.Member{ID: sure.ID, Zone: "a", Seed: true, RTT: 40 * time.Millisecond})
		sure.Want(-1)
		net.At(later, func() { other.Want(net.Size) })
		net.Run(time.Minute)
		if sure.DoneAt == 0 || other.DoneAt == 0 || net.Origin.Sent != net.Size {
			t.Errorf("%v later: the origin sent %d of %d bytes; done at %v and %v", later, net.Origin.Sent, net.Size, sure.DoneAt, other.DoneAt)
		}
	}
}

// In each zone a host has measured a shorter round trip than the seed. If the seeds believed these
// hosts, each would leave the origin to the other.
func TestSeedsCompareOnlyTheirOwnDistances(t *testing.T) {
	net := swarmtest.New(1000)
	seeds := []*swarmtest.Node{net.Add("a", true), net.Add("b", true)}
	hosts := []*swarmtest.Node{net.Add("a", false), net.Add("b", false)}
	wantAll(net, hosts) // the seeds measure, and tell each other
	net.Run(time.Second)

	net.NextBlob()
	ref := swarm.OriginRef{Registry: "registry.example", Repository: "team/app"}
	for i, seed := range seeds {
		seed.Step(swarm.Member{ID: seeds[1-i].ID, Zone: seeds[1-i].Zone, Seed: true, RTT: time.Millisecond})
		seed.Step(swarm.Received{From: hosts[1-i].ID, Msg: swarm.OriginDistance{Digest: net.Digest, Origin: ref, RTT: time.Millisecond, Reply: true}})
	}
	wantAll(net, hosts)
	net.Run(2 * time.Second)
	checkPulled(t, net, 1, 1)
}
