package swarm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// sharing is how the nodes of a mesh have shared the reading of a blob.
type sharing struct{ zones, requests int }

// pullEverywhere lets all nodes pull. Each of them has to get the blob.
func pullEverywhere(t *testing.T, net *swarmtest.Net) sharing {
	t.Helper()
	var trace strings.Builder
	net.Trace = &trace
	for _, nd := range net.Nodes() {
		nd.Want(net.Size)
	}
	net.Run(2 * time.Minute)
	readers := map[string]bool{}
	for _, nd := range net.Nodes() {
		if nd.DoneAt == 0 && !nd.Dead {
			t.Errorf("%s does not have the blob of %d bytes", nd.ID, net.Size)
		}
		if nd.FromOrigin > 0 {
			readers[nd.Zone] = true
		}
	}
	return sharing{zones: len(readers), requests: strings.Count(trace.String(), " FetchOrigin ")}
}

// netWithoutRaces returns a mesh with five hosts in each zone, to which the origin sends at a rate.
func netWithoutRaces(size int64, rate float64, seeds bool, zones ...string) *swarmtest.Net {
	net := swarmtest.New(size)
	net.Config.WaitForPeers = true
	net.Origin.Rate = rate
	net.Layer = swarm.Layer{Number: 1}
	for _, zone := range zones {
		if seeds {
			net.Add(zone, true)
		}
		for range 5 {
			net.Add(zone, false)
		}
	}
	return net
}

func TestZonesShareASmallBlobThatIsSlowToRead(t *testing.T) {
	for _, seeds := range []bool{false, true} {
		for size := int64(7 * mib); size <= 16*mib; size += 4*mib + 1000 {
			net := netWithoutRaces(size, 1e6, seeds, "a", "b", "c")
			if got := pullEverywhere(t, net); got.zones < 3 || net.Origin.Sent != size {
				t.Errorf("seeds %v: %d zones have read %d bytes of a blob of %d", seeds, got.zones, net.Origin.Sent, size)
			}
		}
	}
}

// The host that begins is far from the origin. It keeps its lease while the nearer zones read their parts.
func TestNearerZonesDoNotReadWhatIsDelegated(t *testing.T) {
	for size := int64(8 * mib); size <= 16*mib; size += 4 * mib {
		net := netWithoutRaces(size, 1e6, false, "far", "b", "c")
		for _, nd := range net.Nodes()[:5] {
			nd.OriginRTT = 60 * time.Millisecond
		}
		net.Nodes()[0].Want(size)
		for _, nd := range net.Nodes()[1:] {
			net.At(200*time.Millisecond, func() { nd.Want(size) })
		}
		net.Run(2 * time.Minute)
		checkPulled(t, net, 1, 1)
	}
}

// A delegation costs requests, and some registries limit those or never answer a range.
func TestSmallBlobStaysInOneRequest(t *testing.T) {
	fewHosts := netWithoutRaces(16*mib, 1e6, false)
	fewHosts.Add("a", false)
	fewHosts.Add("b", false)
	file := netWithoutRaces(16*mib, 1e6, false, "a", "b", "c")
	file.Layer = swarm.Layer{}
	for name, net := range map[string]*swarmtest.Net{
		"the blob is a file":       file,
		"few hosts want the blob":  fewHosts,
		"the origin is fast":       netWithoutRaces(16*mib, 20e6, false, "a", "b", "c"),
		"all are in one zone":      netWithoutRaces(16*mib, 1e6, false, "a"),
		"the blob is nearly there": netWithoutRaces(2*mib, 0.3e6, false, "a", "b", "c"),
	} {
		t.Run(name, func(t *testing.T) {
			if got := pullEverywhere(t, net); got != (sharing{zones: 1, requests: 1}) {
				t.Errorf("got %+v, want one reader and one request", got)
			}
		})
	}
}

// A busy registry or host pauses for a moment, and is then as fast as before.
func TestShortPauseOfAFastOriginCostsNoRequest(t *testing.T) {
	for piece := 2; piece < 16; piece += 2 {
		net := netWithoutRaces(16*mib, 200e6, false, "a", "b", "c")
		net.Origin.Stall = func(_ swarm.PeerID, p int) time.Duration {
			if p == piece {
				return 400 * time.Millisecond
			}
			return 0
		}
		if got := pullEverywhere(t, net); got.requests != 1 {
			t.Errorf("a pause before piece %d has cost %d requests", piece, got.requests)
		}
	}
}

func TestDelegatingReaderGoesOnIfRangesAreIgnored(t *testing.T) {
	net := netWithoutRaces(16*mib, 1e6, false, "a", "b", "c")
	net.Origin.NoRange = true
	pullEverywhere(t, net)
	if net.Origin.Sent != net.Size {
		t.Errorf("the origin has sent %d bytes of a blob of %d", net.Origin.Sent, net.Size)
	}
}

func TestOthersFinishADividedBlobWhenAReaderDies(t *testing.T) {
	for victim := range 15 {
		net := netWithoutRaces(16*mib, 1e6, false, "a", "b", "c")
		net.At(2*time.Second, net.Nodes()[victim].Kill)
		pullEverywhere(t, net)
		if net.Origin.Sent > net.Size+2*swarm.MinPieceSize {
			t.Errorf("without n%d, the origin has sent %d bytes of a blob of %d", victim, net.Origin.Sent, net.Size)
		}
	}
}

// Each node in turn gets a piece only every half minute. Even with WaitForPeers, its part is taken back.
func TestStalledReaderDelaysNobodyForLong(t *testing.T) {
	for victim := range 15 {
		net := netWithoutRaces(16*mib, 1e6, false, "a", "b", "c")
		stalled := net.Nodes()[victim]
		net.Origin.Stall = func(id swarm.PeerID, _ int) time.Duration {
			if id == stalled.ID {
				return 30 * time.Second
			}
			return 0
		}
		pullEverywhere(t, net)
		for _, nd := range net.Nodes() {
			if nd.DoneAt > swarm.Time(30*time.Second) {
				t.Errorf("%s waits for %s until %v", nd.ID, stalled.ID, time.Duration(nd.DoneAt))
				break
			}
		}
	}
}
