package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/backend"
)

var crowdSize = flag.Int("nodes", 24, "number of nodes in TestFlashCrowd")

// pacedRegistry is a registry with one blob, behind a link of limited speed.
type pacedRegistry struct {
	*origintest.Registry
	blob digest.Digest
	rate int64        // bytes a second of one response
	sent atomic.Int64 // bytes that clients have read
}

func newPacedRegistry(size int, seed byte) *pacedRegistry {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data)
	reg := origintest.New()
	return &pacedRegistry{Registry: reg, blob: reg.PushBlob(data), rate: 100 << 20}
}

// RoundTrip implements http.RoundTripper.
func (r *pacedRegistry) RoundTrip(q *http.Request) (*http.Response, error) {
	resp, err := r.Registry.RoundTrip(q)
	if err == nil && strings.Contains(q.URL.Path, "/blobs/") {
		resp.Body = pacedBody{resp.Body, r}
	}
	return resp, err
}

type pacedBody struct {
	io.ReadCloser
	from *pacedRegistry
}

func (b pacedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p[:min(len(p), 64<<10)])
	b.from.sent.Add(int64(n))
	time.Sleep(time.Duration(int64(n) * int64(time.Second) / b.from.rate))
	return n, err
}

// crowdNode is a node without mirror and topology, on a simulated network.
type crowdNode struct {
	host   host.Host
	zone   string
	data   string // address of the data port
	ports  *hosttest.Ports
	store  *store.Store
	gossip *gossip.Gossip
	dht    *dht.DHT
	x      *exchange.Exchange
}

// startCrowd starts n nodes, spread evenly over the given number of zones. As many of them as the
// parameter seeds says are seeds. Call it within a synctest bubble, and stop before that ends.
func startCrowd(t *testing.T, n, zones, seeds int, o *pacedRegistry) (nodes []*crowdNode, stop func()) {
	t.Helper()
	return startCrowdOn(t, hosttest.NewPorts(), n, zones, seeds, o)
}

// startCrowdOn is startCrowd with a given network for the data ports, which are node0, node1 and so on.
func startCrowdOn(t *testing.T, ports *hosttest.Ports, n, zones, seeds int, o *pacedRegistry) (nodes []*crowdNode, stop func()) {
	t.Helper()
	hosts, closeNetwork := hosttest.New(t, n, 1000, 2*time.Millisecond)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	dataAddrs := make(map[peer.ID]string)
	for i, h := range hosts {
		dataAddrs[h.ID()] = fmt.Sprint("node", i)
	}
	for i, h := range hosts {
		c := &crowdNode{host: h, zone: fmt.Sprint("z", i%zones), data: dataAddrs[h.ID()], ports: ports}
		if err := c.start(t, dataAddrs, i < seeds, o); err != nil {
			t.Fatal(err)
		}
		for _, run := range []func(context.Context) error{c.gossip.Run, c.dht.Run, c.x.Run} {
			running.Go(func() {
				if err := run(ctx); err != nil {
					t.Errorf("%s: %v", c.data, err)
				}
			})
		}
		nodes = append(nodes, c)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for i, c := range nodes {
		for _, j := range rng.Perm(i)[:min(i, 6)] {
			if err := c.host.Connect(ctx, peer.AddrInfo{ID: nodes[j].host.ID(), Addrs: nodes[j].host.Addrs()}); err != nil {
				t.Fatal(err)
			}
		}
	}
	return nodes, func() {
		cancel()
		running.Wait()
		for _, c := range nodes {
			if err := errors.Join(c.dht.Close(), c.host.Close(), c.store.Close()); err != nil {
				t.Error(err)
			}
		}
		closeNetwork()
		time.Sleep(5 * time.Minute) // virtual time, until the last timers of pubsub have fired
	}
}

func (c *crowdNode) start(t *testing.T, dataAddrs map[peer.ID]string, seed bool, o *pacedRegistry) (err error) {
	c.store, err = store.Open(store.Config{Dir: t.TempDir(), PieceSize: func(n int64) int64 { return swarm.LayoutOf(n).PieceSize }})
	if err != nil {
		return err
	}
	c.gossip, err = gossip.New(c.host, gossip.Config{
		Zone: c.zone, Seed: seed, DataPort: 1,
		MemberChanged: func(m gossip.Member) {
			c.host.Peerstore().AddAddrs(m.ID, m.Addrs, time.Hour)
			c.x.SetMember(swarm.Member{ID: swarm.PeerID(m.ID), Zone: m.Zone, Seed: m.Seed, Relay: m.Relay}, dataAddrs[m.ID])
		},
		MemberLost: func(id peer.ID) { c.x.RemoveMember(id) },
		RelayChanged: func(relay bool) {
			c.x.SetMember(swarm.Member{ID: swarm.PeerID(c.host.ID()), Zone: c.zone, Seed: seed, Relay: relay || seed}, "")
		},
	})
	if err != nil {
		return err
	}
	if c.dht, err = dht.New(c.host, dht.Config{Zone: c.zone, Seed: seed, Members: c.gossip}); err != nil {
		return err
	}
	client, err := origin.New(origin.Config{Transport: o})
	if err != nil {
		return err
	}
	t.Cleanup(func() { _ = client.Close() })
	from := backend.NewOrigin(client, "registry.test", nil, nil)
	c.x, err = exchange.New(exchange.Config{
		Zone: c.zone, Seed: seed, Transport: c.ports.Listen(c.data), ProcDir: t.TempDir(),
	}, c.host, c.store, from, c.dht, c.gossip)
	return err
}

func (c *crowdNode) pull(d digest.Digest) error {
	h, err := c.x.Open(context.Background(), fetch.Request{
		Digest: d, Size: -1, Ref: oci.Ref{Registry: "registry.test", Repository: "crowd"}, From: fetch.Mesh,
	})
	if err != nil {
		return err
	}
	defer h.Close()
	r, err := h.Reader(0, -1)
	if err != nil {
		return err
	}
	defer r.Close()
	v := d.Verifier()
	if _, err := io.Copy(v, r); err != nil {
		return err
	}
	if !v.Verified() {
		return errors.New("wrong bytes")
	}
	return nil
}

// load returns for each node the DHT requests that it has served and the bytes of gossip that it
// has sent.
func load(nodes []*crowdNode) (requests, bytes []int64) {
	for _, c := range nodes {
		s := c.dht.Stats()
		requests = append(requests, s.AskedFind+s.AskedStore)
		bytes = append(bytes, c.gossip.Stats().BytesOut)
	}
	return requests, bytes
}

// maxIncrease returns the largest increase of a counter from before to after. Both lists have one
// counter for each node, in the same order.
func maxIncrease(before, after []int64) int64 {
	var most int64
	for i := range before {
		most = max(most, after[i]-before[i])
	}
	return most
}

// All nodes of a mesh pull one layer in the same second, with the real libp2p, DHT, gossip and
// exchange on a simulated network. The origin sends the layer once, each zone imports it once, and
// no node has to serve many DHT requests or send much gossip. The flag -nodes sets the number of
// nodes. The busiest of 20, 40, 100 and 200 nodes served 63, 94, 128 and 292 DHT requests (from
// 200 nodes on, each record has twice as many copies) and sent 17, 13, 8 and 7 kB of gossip. 200
// nodes take 7 minutes of CPU time and 5.7 GB of memory.
func TestFlashCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			zones = 2
			size  = 4 << 20
		)
		n := *crowdSize
		o := newPacedRegistry(size, 1)
		d := o.blob
		nodes, stop := startCrowd(t, n, zones, 2, o)
		defer stop()
		time.Sleep(40 * time.Second)

		requests, gossiped := load(nodes)
		start := time.Now()
		done := make(chan error, n)
		for _, c := range nodes {
			go func() {
				time.Sleep(time.Duration(rand.Int64N(int64(time.Second))))
				done <- c.pull(d)
			}()
		}
		for range nodes {
			if err := <-done; err != nil {
				t.Errorf("pull: %v", err)
			}
		}
		took := time.Since(start)
		time.Sleep(10 * time.Second) // announcements
		requestsAfter, gossipedAfter := load(nodes)
		rpcs, bytes := maxIncrease(requests, requestsAfter), maxIncrease(gossiped, gossipedAfter)
		copies := float64(o.sent.Load()) / size
		imported := map[string]int64{}
		for _, c := range nodes {
			in := c.x.Status().BytesIn
			imported[c.zone] += in.OtherZone + in.Origin
		}
		t.Logf("%d nodes in %v of virtual time: origin copies %.3f, imported %v, at most %d DHT requests and %d bytes of gossip at one node",
			n, took, copies, imported, rpcs, bytes)
		if copies != 1 {
			t.Errorf("the origin sent %.3f copies", copies)
		}
		for zone, in := range imported {
			// One more piece is fine: two nodes may both import it while they see different members.
			if in > size+size/8 {
				t.Errorf("%s imported %.3f copies", zone, float64(in)/size)
			}
		}
		if rpcs > 200 && (n < 200 || rpcs > 400) { // from 200 members on a record has twice as many copies
			t.Errorf("a node served %d DHT requests", rpcs)
		}
		if bytes > 40<<10 {
			t.Errorf("a node sent %d bytes of gossip", bytes)
		}
	})
}
