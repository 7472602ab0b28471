package swarm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
	"github.com/opencontainers/go-digest"
)

// unsizedNet returns a network whose origin does not tell the blob's size and takes a certain
// time to send it. rank selects a digest, and so how the nodes rank for it.
func unsizedNet(rank int, takes time.Duration, hosts, seeds int) *swarmtest.Net {
	n := swarmtest.New(32 * mib)
	n.Config.UnsizedPatience = 15 * time.Minute
	n.Digest = digest.FromString(fmt.Sprint("blob ", rank))
	n.Origin.NoSize = true
	n.Origin.Rate = float64(n.Size) / takes.Seconds()
	for i := range hosts {
		n.Add([]string{"a", "b"}[i%2], i < seeds)
	}
	return n
}

// originReaders returns the nodes that have read from the origin so far.
func originReaders(n *swarmtest.Net) []*swarmtest.Node {
	return slices.DeleteFunc(slices.Clone(n.Nodes()), func(nd *swarmtest.Node) bool { return nd.FromOrigin == 0 })
}

// Twenty nodes want a blob of unknown size, some of them while it is being read. The origin
// sends it once, however long that takes, as long as its reader lives.
func TestUnsizedIsReadOnce(t *testing.T) {
	for _, seeds := range []int{0, 1, 3} {
		for _, takes := range []time.Duration{5 * time.Second, 2 * time.Minute} {
			t.Run(fmt.Sprint(seeds, " seeds, ", takes), func(t *testing.T) {
				n := unsizedNet(seeds, takes, 20, seeds)
				for i, nd := range n.Nodes() {
					at := time.Duration(i) * time.Millisecond
					if i%4 == 3 {
						at = time.Duration(i) * takes / 20
					}
					n.At(at, func() { nd.Want(-1) })
				}
				n.Run(takes + 20*time.Second)
				checkPulled(t, n, 1, 1.5)
			})
		}
	}
}

// If the node that reads a blob of unknown size dies or is paused, exactly one other takes
// over.
func TestUnsizedReaderDies(t *testing.T) {
	const takes = 24 * time.Second
	for rank := range 3 {
		for _, seeds := range []int{0, 1, 2} {
			for name, end := range map[string]func(*swarmtest.Node){
				"dies":  (*swarmtest.Node).Kill,
				"stops": func(nd *swarmtest.Node) { nd.Stopped = true },
			} {
				t.Run(fmt.Sprint(name, ", ", seeds, " seeds, blob ", rank), func(t *testing.T) {
					n := unsizedNet(rank, takes, 12, seeds)
					for _, nd := range n.Nodes()[min(seeds, 1):] {
						nd.Want(-1)
					}
					n.Run(takes / 2)
					first := originReaders(n)
					if len(first) != 1 {
						t.Fatalf("%d nodes read the origin", len(first))
					}
					end(first[0])
					n.Run(takes/2 + takes + 20*time.Second)
					checkPulled(t, n, 1.55, 2)
					if all := originReaders(n); len(all) != 2 {
						t.Errorf("%d nodes read the origin", len(all))
					}
				})
			}
		}
	}
}

// If the client of a node that reads a blob of unknown size leaves, the node must go on reading,
// because other nodes wait for the blob.
func TestUnsizedReaderContinuesWithoutClient(t *testing.T) {
	n := unsizedNet(1, 30*time.Second, 12, 0)
	for _, nd := range n.Nodes() {
		nd.Want(-1)
	}
	n.Run(5 * time.Second)
	for _, nd := range originReaders(n) {
		nd.Step(swarm.ReadClosed{Digest: n.Digest, Reader: 1})
	}
	n.Run(50 * time.Second)
	checkPulled(t, n, 1, 1.5)
}

// If the node that reads a blob of unknown size renews its lease for ever and never finishes, the
// others wait for Config.UnsizedPatience. Then they read the blob themselves, one by one, and the
// first to have it serves all others.
func TestUnsizedReaderThatNeverFinishes(t *testing.T) {
	for _, row := range []struct {
		takes  time.Duration
		copies float64 // at most
	}{{10 * time.Second, 1.4}, {20 * time.Second, 1.9}} { // a quarter of Config.UnsizedPatience is 15 s
		for _, seeds := range []int{0, 1, 2} {
			for rank := range 2 {
				n := unsizedNet(rank, row.takes, 0, 0)
				n.Config.UnsizedPatience = time.Minute
				for i := range 8 {
					n.Add([]string{"a", "b"}[i%2], i < seeds)
				}
				for _, nd := range n.Nodes()[min(seeds, 1):] {
					nd.Want(-1)
				}
				n.Run(3 * time.Second)
				for _, nd := range n.Nodes() {
					nd.NeverFinishes = nd.FromOrigin > 0
				}
				n.Run(n.Config.UnsizedPatience + 2*swarm.LastResort + row.takes + 10*time.Second)
				for _, nd := range n.Nodes() {
					if !nd.NeverFinishes && nd.DoneAt == 0 {
						t.Errorf("%d seeds, blob %d: %s does not have the blob (gave up: %v)", seeds, rank, nd.ID, nd.GaveUp)
					}
				}
				if copies, _ := n.Copies(); copies > row.copies {
					t.Errorf("%d seeds, blob %d: the origin sent %.2f copies", seeds, rank, copies)
				}
			}
		}
	}
}

// If the origin never sends anything, which a reader notices after 30 s, all nodes give up
// within minutes.
func TestUnsizedOriginThatNeverSends(t *testing.T) {
	for _, seeds := range []int{0, 1, 2} {
		n := unsizedNet(2, time.Minute, 10, seeds)
		n.Origin.Silent = true
		for _, nd := range n.Nodes()[min(seeds, 1):] {
			nd.Want(-1)
		}
		n.Run(6 * time.Minute)
		for _, nd := range n.Nodes()[seeds:] {
			if took := time.Duration(nd.GaveUpAt); nd.GaveUp != swarm.GaveUpOrigin || took > 11*time.Minute/2 {
				t.Errorf("%d seeds: %s ended with %v after %v", seeds, nd.ID, nd.GaveUp, took)
			}
		}
	}
}

func TestNodesWithoutOriginDoNotWaitForEachOthersManifest(t *testing.T) {
	for _, hosts := range []int{3, 20} {
		n := unsizedNet(2, time.Minute, hosts, 0)
		for _, nd := range n.Nodes() {
			nd.Step(swarm.Wanted{Digest: n.Digest, Size: -1, Class: swarm.Foreground, Small: true, NoSeeds: true})
			nd.Read(0, -1)
		}
		n.Run(time.Second)
		for _, nd := range n.Nodes() {
			if nd.GaveUp != swarm.GaveUpOrigin {
				t.Errorf("%d hosts: %s still waits", hosts, nd.ID)
			}
		}
	}
}
