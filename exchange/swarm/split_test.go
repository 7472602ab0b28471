package swarm_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// costOfSplit is what a node reads between its split and the first piece from another reader. The nodes of
// swarmtest do not pass pieces on while they arrive, so another one reads those pieces too.
const costOfSplit = 2 * swarm.MinPieceSize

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
			if got := pullEverywhere(t, net); got.zones < 2 || net.Origin.Sent != size+costOfSplit {
				t.Errorf("seeds %v: %d zones have read %d bytes of a blob of %d", seeds, got.zones, net.Origin.Sent, size)
			}
		}
	}
}

// pullBesideUnawareNodes lets a host that is far from the origin begin a pull, and split the blob. The
// hosts of two nearer zones follow. Those in the zones named by unaware know no short stripes, as if
// they had missed the split. It returns how many bytes the origin has sent beyond one copy.
func pullBesideUnawareNodes(t *testing.T, size int64, races bool, unaware ...string) int64 {
	t.Helper()
	net := netWithoutRaces(size, 1e6, false)
	net.Config.WaitForPeers = !races
	usual := net.Config.StripeBytes
	for _, zone := range []string{"far", "b", "c"} {
		net.Config.StripeBytes = usual
		if slices.Contains(unaware, zone) {
			net.Config.StripeBytes += swarm.MinPieceSize // an odd number of pieces cannot be halved
		}
		for range 5 {
			nd := net.Add(zone, false)
			if zone == "far" {
				nd.OriginRTT = 60 * time.Millisecond
			}
		}
	}
	net.Nodes()[0].Want(size)
	for _, nd := range net.Nodes()[1:] {
		net.At(200*time.Millisecond, func() { nd.Want(size) })
	}
	net.Run(2 * time.Minute)
	for _, nd := range net.Nodes() {
		if nd.DoneAt == 0 {
			t.Errorf("%s does not have the blob of %d bytes", nd.ID, size)
		}
	}
	return net.Origin.Sent - size
}

func TestUnawareNodeDoesNotReadWhatNearerNodesShare(t *testing.T) {
	for size := int64(8 * mib); size <= 16*mib; size += 4 * mib {
		if extra := pullBesideUnawareNodes(t, size, false, "b"); extra != costOfSplit {
			t.Errorf("%d bytes of a blob of %d were read twice, want %d", extra, size, costOfSplit)
		}
	}
}

// The piece of a race shows that ranges work, so the first request ends. If nobody went on, the hosts
// would win their races, and each zone would read a copy.
func TestUnawareNodeGoesOnIfNoNearerNodeKnowsSplits(t *testing.T) {
	const costOfRaces = 3 * swarm.MinPieceSize
	for size := int64(12 * mib); size <= 16*mib; size += 2 * mib {
		if extra := pullBesideUnawareNodes(t, size, true, "b", "c"); extra != costOfRaces {
			t.Errorf("%d bytes of a blob of %d were read twice, want %d", extra, size, costOfRaces)
		}
	}
}

// A split costs requests, and some registries limit those or never answer a range.
func TestSmallBlobStaysInOneRequest(t *testing.T) {
	fewHosts := netWithoutRaces(16*mib, 1e6, false, "a")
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

func TestReaderGoesOnAfterASplitIfRangesAreIgnored(t *testing.T) {
	net := netWithoutRaces(16*mib, 1e6, false, "a", "b", "c")
	net.Origin.NoRange = true
	pullEverywhere(t, net)
	if net.Origin.Sent != net.Size {
		t.Errorf("the origin has sent %d bytes of a blob of %d", net.Origin.Sent, net.Size)
	}
}

func TestOthersFinishASplitBlobWhenAReaderDies(t *testing.T) {
	for victim := range 15 {
		net := netWithoutRaces(16*mib, 1e6, false, "a", "b", "c")
		net.At(2*time.Second, net.Nodes()[victim].Kill)
		pullEverywhere(t, net)
		if net.Origin.Sent > net.Size+2*swarm.MinPieceSize {
			t.Errorf("the origin has sent %d bytes of a blob of %d", net.Origin.Sent, net.Size)
		}
	}
}
