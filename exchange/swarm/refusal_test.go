package swarm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// refusalLimit is how long a refusal may delay a pull.
const refusalLimit = 6 * time.Second

// crowdOfA is more hosts than a seed of another zone takes as neighbours.
var crowdOfA = strings.Repeat("a", 30)

// refusalMeshes has a letter for the zone of each seed and each host.
var refusalMeshes = []struct{ name, seeds, hosts string }{
	{"one host, a far seed", "b", "a"},
	{"no seed", "", crowdOfA},
	{"a near seed", "a", crowdOfA},
	{"a far seed", "b", crowdOfA},
	{"a near and a far seed", "ab", crowdOfA},
	{"three far seeds", "bcd", crowdOfA},
	{"two seeds in each zone", "aabbcc", "aaaabbbbcccc"},
}

// forEachRefusal lets all hosts of each mesh want a blob, which the origin refuses to some nodes.
func forEachRefusal(t *testing.T, refused func(*swarmtest.Node) bool, check func(*testing.T, *swarmtest.Net, []*swarmtest.Node)) {
	t.Helper()
	for _, mesh := range refusalMeshes {
		for _, row := range []struct {
			name string
			kind swarm.OriginErrorKind
			size int64
		}{
			{"404, known size", swarm.OriginNotFound, 32 * mib},
			{"401, unknown size", swarm.OriginUnauthorized, -1},
		} {
			t.Run(fmt.Sprintf("%s, %s", mesh.name, row.name), func(t *testing.T) {
				net := swarmtest.New(32 * mib)
				for _, zone := range mesh.seeds {
					net.Add(string(zone), true)
				}
				for _, zone := range mesh.hosts {
					net.Add(string(zone), false)
				}
				fails := map[swarm.PeerID]bool{}
				for _, nd := range net.Nodes() {
					fails[nd.ID] = refused(nd)
				}
				net.Origin.Fail = row.kind
				net.Origin.FailFor = func(id swarm.PeerID) bool { return fails[id] }
				hosts := net.Nodes()[len(mesh.seeds):]
				for _, host := range hosts {
					host.Want(row.size)
				}
				net.Run(refusalLimit)
				check(t, net, hosts)
			})
		}
	}
}

func TestBlobThatNobodyGetsFailsSoon(t *testing.T) {
	everybody := func(*swarmtest.Node) bool { return true }
	forEachRefusal(t, everybody, func(t *testing.T, _ *swarmtest.Net, hosts []*swarmtest.Node) {
		for _, host := range hosts {
			if host.GaveUp != swarm.GaveUpOrigin {
				t.Errorf("%s still waits after %v", host.ID, refusalLimit)
			}
		}
	})
}

func TestRefusalOfSomeNodesCostsTheOthersNoCopy(t *testing.T) {
	for name, refused := range map[string]func(*swarmtest.Node) bool{
		"the seeds":                func(nd *swarmtest.Node) bool { return nd.Seed },
		"the seeds and some hosts": func(nd *swarmtest.Node) bool { return nd.Seed || nd.ID[len(nd.ID)-1]%2 == 0 },
	} {
		t.Run(name, func(t *testing.T) {
			forEachRefusal(t, refused, func(t *testing.T, net *swarmtest.Net, hosts []*swarmtest.Node) {
				for _, host := range hosts {
					if host.DoneAt == 0 && !refused(host) {
						t.Errorf("%s lacks the blob after %v", host.ID, refusalLimit)
					}
				}
				if net.Origin.Sent != net.Size {
					t.Errorf("the origin sent %d of %d bytes", net.Origin.Sent, net.Size)
				}
			})
		})
	}
}

// A firewall may let only the seed reach the registry's storage.
func TestHostsThatAreRefusedWaitForTheirSeed(t *testing.T) {
	net := swarmtest.New(32 * mib)
	seed := net.Add("b", true)
	for range crowdOfA {
		net.Add("a", false)
	}
	net.Origin.Wait = 10 * time.Second
	net.Origin.Fail = swarm.OriginUnauthorized
	net.Origin.FailFor = func(id swarm.PeerID) bool { return id != seed.ID }
	wantAll(net, net.Nodes()[1:])
	net.Run(25 * time.Second)
	for _, host := range net.Nodes()[1:] {
		if host.DoneAt == 0 {
			t.Errorf("%s lacks the blob", host.ID)
		}
	}
}
