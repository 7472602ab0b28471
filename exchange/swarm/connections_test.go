package swarm_test

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
)

// A registry sends 2 MB/s over each connection. A node finds out that more connections bring more, and has a
// large layer in less than half the time that one connection takes.
func TestMoreConnectionsBringMore(t *testing.T) {
	net := swarmtest.New(256 * mib)
	net.Origin.Rate = 2e6
	nd := net.Add("a", false)
	nd.Want(net.Size)
	net.Run(5 * time.Minute)
	direct := time.Duration(float64(net.Size) / net.Origin.Rate * float64(time.Second))
	if took := time.Duration(nd.DoneAt); took == 0 || took > direct/2 || net.Origin.Sent != net.Size {
		t.Errorf("done after %v, one connection takes %v; the origin sent %d of %d bytes", took, direct, net.Origin.Sent, net.Size)
	}
}

// A client that fetches sixteen parts of a layer at a time, as Ollama does, gets a connection for
// each.
func TestPartsComeAtATime(t *testing.T) {
	const parts = 16
	net := swarmtest.New(64 * mib)
	net.Origin.Rate = 2e6
	nd := net.Add("a", false)
	nd.Preheat(net.Size)
	for i := range int64(parts) {
		nd.Step(swarm.Reading{Digest: net.Digest, Reader: uint64(i), Off: i * net.Size / parts, End: (i + 1) * net.Size / parts})
	}
	net.Run(time.Minute)
	direct := time.Duration(float64(net.Size) / parts / net.Origin.Rate * float64(time.Second))
	if took := time.Duration(nd.DoneAt); took == 0 || took > direct*6/5+time.Second || net.Origin.Sent != net.Size {
		t.Errorf("done after %v, directly %v; the origin sent %d of %d bytes", took, direct, net.Origin.Sent, net.Size)
	}
}
