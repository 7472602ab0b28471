package gossip

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var zoneSizes = flag.String("nodes", "40", "zone sizes for which gossip traffic is measured")

// startZone starts n nodes in one zone and connects each to some of those started before it, at
// most degree. Call it within a synctest bubble.
func startZone(t *testing.T, n, degree int) (nodes []*meshNode, quit func()) {
	configs := make([]Config, n)
	for i := range configs {
		configs[i] = Config{
			Zone: "a", Seed: i == 0, DataPort: 65004,
			Coordinate: func() Coordinate { return Coordinate{Error: 0.1} },
		}
	}
	nodes, quit = mesh(t, configs...)
	rng := rand.New(rand.NewPCG(1, uint64(n)))
	for i, node := range nodes {
		for _, j := range rng.Perm(i)[:min(i, degree)] {
			node.connect(t, nodes[j])
		}
	}
	return nodes, quit
}

// bytesSent returns how many bytes each node sends while f runs.
func bytesSent(nodes []*meshNode, f func()) []int64 {
	out := make([]int64, len(nodes))
	for i, n := range nodes {
		out[i] = -n.Stats().BytesOut
	}
	f()
	for i, n := range nodes {
		out[i] += n.Stats().BytesOut
	}
	return out
}

func mean(v []int64) int64 {
	var sum int64
	for _, x := range v {
		sum += x
	}
	return sum / int64(len(v))
}

// A node's traffic does not grow with its zone: at most 2 kB/s when idle, and a few kB for each
// layer of an image that all nodes pull at once. Run it with -nodes 25,50,100,200 for the table in
// doc.go.
func TestTrafficIsBounded(t *testing.T) {
	const (
		idleTime  = 45 * time.Second
		layers    = 8
		idleLimit = 2000 // bytes per second, for the busiest node
		pullLimit = 4000 // bytes per layer, for a node on average; the busiest may send twice that
	)
	for _, size := range strings.Split(*zoneSizes, ",") {
		n, err := strconv.Atoi(size)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(size, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, quit := startZone(t, n, 8)
				defer quit()
				time.Sleep(45 * time.Second) // the first presences of newcomers
				idle := bytesSent(nodes, func() { time.Sleep(idleTime) })
				pull := bytesSent(nodes, func() {
					announceAll(nodes, layers, false)
					time.Sleep(5 * time.Second)
					announceAll(nodes, layers, true)
					time.Sleep(5 * time.Second)
				})
				for i, x := range idle {
					pull[i] -= x * 10 / 45
				}
				seconds := int64(idleTime / time.Second)
				t.Logf("%d nodes: idle %d B/s a node, %d the busiest; a pull %d bytes a layer, %d the busiest",
					n, mean(idle)/seconds, slices.Max(idle)/seconds, mean(pull)/layers, slices.Max(pull)/layers)
				if got := slices.Max(idle) / seconds; got > idleLimit {
					t.Errorf("a node sends %d B/s when idle", got)
				}
				if got, most := mean(pull)/layers, slices.Max(pull)/layers; got > pullLimit || most > 2*pullLimit {
					t.Errorf("a node sends %d bytes for a layer, the busiest %d", got, most)
				}
				for i, m := range nodes {
					if known := len(m.Members()); known < n-1-n/100 { // the last to join may not be known everywhere yet
						t.Errorf("node %d knows %d of %d others", i, known, n-1)
					}
					for l := range layers {
						if got := len(m.Holders(testDigest(fmt.Sprint("layer", l)))); got < announcersPerZone-1 || got > 2*announcersPerZone {
							t.Errorf("node %d knows %d holders of layer %d, want about %d", i, got, l, announcersPerZone)
						}
					}
				}
			})
		})
	}
}

func announceAll(nodes []*meshNode, layers int, holding bool) {
	for i := range layers {
		for _, n := range nodes {
			n.Announce(testDigest(fmt.Sprint("layer", i)), holding)
		}
	}
}

// When a node announces a blob a second time, the announcement reaches nodes that joined after the
// first, even within the two minutes in which pubsub drops duplicates.
func TestSecondAnnouncementReachesNewcomers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, quit := mesh(t, Config{Zone: "a"}, Config{Zone: "a"}, Config{Zone: "a"}, Config{Zone: "a"})
		defer quit()
		nodes[1].connect(t, nodes[0])
		time.Sleep(5 * time.Second)
		blob := testDigest("kept")
		nodes[0].Announce(blob, true)
		time.Sleep(10 * time.Second)
		for _, n := range nodes[2:] {
			n.connect(t, nodes[0])
			n.connect(t, nodes[1])
		}
		time.Sleep(5 * time.Second)
		if got := nodes[2].Holders(blob); len(got) != 0 {
			t.Fatalf("the newcomer knows holders already: %v", got)
		}
		nodes[0].Announce(blob, true)
		time.Sleep(3 * time.Second)
		for i, n := range nodes[1:] {
			if got := n.Holders(blob); len(got) != 1 {
				t.Errorf("node %d: holders %v", i+1, got)
			}
		}
	})
}

// A blob may be announced only so often in a short time. Announcements made while the node has no
// peers do not count, so the first one after a peer has connected is published.
func TestAnnouncementWithoutPeersDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, quit := mesh(t, Config{Zone: "a"}, Config{Zone: "a"})
		defer quit()
		blob := testDigest("early")
		for range 4 {
			nodes[0].Announce(blob, true)
			time.Sleep(time.Second)
		}
		nodes[1].connect(t, nodes[0])
		time.Sleep(5 * time.Second)
		nodes[0].Announce(blob, true)
		time.Sleep(3 * time.Second)
		if got := nodes[1].Holders(blob); len(got) != 1 {
			t.Errorf("holders %v", got)
		}
	})
}

func TestInvalidMessageIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, quit := mesh(t, Config{Zone: "a"}, Config{Zone: "a"})
		defer quit()
		nodes[1].connect(t, nodes[0])
		time.Sleep(5 * time.Second)
		n := newNeighbour(t, nodes[1].host, nodes[0].host)
		defer n.stream.Reset()
		n.send(t, []byte("nonsense"))
		time.Sleep(time.Second)
		if s := nodes[0].Stats(); s.BytesIn == 0 || s.BytesOut == 0 || s.Delivered == 0 || s.Rejected != 1 {
			t.Errorf("counted %+v", s)
		}
	})
}
