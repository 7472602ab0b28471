package swarm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// pullAll lets all nodes that are no seeds pull the blob, and an hour pass.
func pullAll(net *swarmtest.Net) {
	for _, nd := range net.Nodes() {
		if !nd.Seed {
			nd.Want(net.Size)
		}
	}
	end := net.Now() + time.Hour
	net.At(end, func() {})
	net.Run(end)
}

// The first pull shows that a site is thin. An hour later it reads nothing from the registry.
func TestThinZoneLeavesTheNextBlobToTheWideOne(t *testing.T) {
	for name, seeds := range map[string]bool{"with a seed in each zone": true, "without seeds": false} {
		t.Run(name, func(t *testing.T) {
			net := swarmtest.New(256 * mib)
			net.Add("office", seeds)
			site := net.Add("site", seeds)
			site.OriginRate = 5e6
			if seeds {
				net.Add("office", false)
				net.Add("site", false).OriginRate = 5e6
			}
			pullAll(net)
			if site.FromOrigin == 0 {
				t.Fatal("the site has read nothing of the first blob")
			}
			var trace strings.Builder
			net.NextBlob()
			net.Trace = &trace
			pullAll(net)
			checkPulled(t, net, 1, 1)
			if n := strings.Count(trace.String(), string(site.ID)+" FetchOrigin"); n > 0 {
				t.Errorf("the site has made %d requests for the second blob", n)
			}
		})
	}
}

// Both zones were wide, and then the registry becomes slow for good. They must not wait for each other.
func TestZonesGoOnReadingWhenTheRegistryBecomesSlow(t *testing.T) {
	net := swarmtest.New(128 * mib)
	net.Add("a", false)
	net.Add("b", false)
	pullAll(net)
	net.Origin.Rate = 4e6
	for pull := range 2 {
		net.NextBlob()
		pullAll(net)
		checkPulled(t, net, 1.02, 1.01)
		for _, nd := range net.Nodes() {
			if nd.FromOrigin == 0 {
				t.Errorf("pull %d: %s has read nothing", pull, nd.ID)
			}
		}
	}
}
