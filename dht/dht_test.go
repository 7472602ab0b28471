package dht

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/multiformats/go-multiaddr"
	"github.com/opencontainers/go-digest"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/dht/hosttest"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/ipfs/go-log/v2/writer.(*MirrorWriter).logRoutine"),
		goleak.IgnoreTopFunction("go.opencensus.io/stats/view.(*worker).start"),
	)
}

func TestRecordKeysDiffer(t *testing.T) {
	d := digest.FromString("layer")
	seen := make(map[cid.Cid]string)
	for name, k := range map[string]cid.Cid{
		"zone a": zoneKey("a", d), "zone b": zoneKey("b", d), "global": globalKey(d),
		"another blob": zoneKey("a", digest.FromString("other")),
	} {
		if k.Version() != 1 || k.Type() != cid.Raw {
			t.Errorf("%s: %s is not a raw CIDv1", name, k)
		}
		if other, ok := seen[k]; ok {
			t.Errorf("%s and %s have the same key", name, other)
		}
		seen[k] = name
	}
	// The keys are part of the protocol: nodes of different versions must agree.
	const want = "bafkreiemdqrajgyxmouir4jrzw2xchxlt5vvg66aj4lrfmdnzc6arkdrcq"
	if got := zoneKey("a", d).String(); got != want {
		t.Errorf("zone key %s, want %s", got, want)
	}
}

// tcpHosts returns hosts that listen on TCP ports of 127.0.0.1, on the real network.
func tcpHosts(t *testing.T, n int) []host.Host {
	t.Helper()
	var out []host.Host
	for range n {
		h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.Transport(tcp.NewTCPTransport),
			libp2p.DisableRelay(), libp2p.DisableMetrics(), libp2p.DisableIdentifyAddressDiscovery())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.Close() })
		out = append(out, h)
	}
	return out
}

// startNodes runs a DHT on each host and connects it to the first host and to the previous one.
func startNodes(t *testing.T, hosts []host.Host, config func(i int) Config) []*DHT {
	t.Helper()
	var out []*DHT
	for i, h := range hosts {
		d, err := New(h, config(i))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- d.Run(ctx) }()
		t.Cleanup(func() {
			cancel()
			if err := errors.Join(<-done, d.Close()); err != nil {
				t.Error(err)
			}
		})
		out = append(out, d)
	}
	for i, h := range hosts {
		for _, to := range []host.Host{hosts[0], hosts[max(i-1, 0)]} {
			if err := h.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()}); err != nil && to != h {
				t.Fatal(err)
			}
		}
	}
	return out
}

// findAll runs Find to its end and returns all holders that it reported.
func findAll(t *testing.T, d *DHT, blob digest.Digest) []peer.ID {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var got []peer.ID
	var busy sync.Mutex
	err := d.Find(ctx, blob, func(peers []peer.AddrInfo) {
		if !busy.TryLock() {
			t.Error("found was called concurrently")
		}
		defer busy.Unlock()
		for _, p := range peers {
			if len(p.Addrs) == 0 {
				t.Errorf("%s has no addresses", p.ID)
			}
			got = append(got, p.ID)
		}
	})
	if err != nil {
		t.Errorf("find: %v", err)
	}
	slices.Sort(got)
	return slices.Compact(got)
}

// fixedMembers is a Members whose methods always return the same values.
type fixedMembers struct {
	count, before, of int
}

func (c fixedMembers) Count() int                        { return c.count }
func (c fixedMembers) ZoneRank(digest.Digest) (int, int) { return c.before, c.of }

func inZones(zones int) func(int) Config {
	return func(i int) Config {
		return Config{Zone: fmt.Sprint("z", i%zones), Stagger: 50 * time.Millisecond, Members: fixedMembers{before: 3, of: 8}}
	}
}

// provide announces a blob and waits until its records are placed.
func provide(t *testing.T, d *DHT, blob digest.Digest) {
	t.Helper()
	want := d.Stats().Announced + 2
	d.Provide(blob)
	deadline := time.After(time.Minute)
	for d.Stats().Announced < want {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-deadline:
			t.Fatalf("records not placed: %+v", d.Stats())
		}
	}
}

func TestFindOverRealHosts(t *testing.T) {
	hosts := tcpHosts(t, 8)
	nodes := startNodes(t, hosts, inZones(2))
	waitPeers(t, nodes, 3)
	blob := digest.FromString("layer")
	provide(t, nodes[2], blob)
	for _, row := range []struct {
		name string
		from int
		blob digest.Digest
		want []peer.ID
	}{
		{"same zone", 4, blob, []peer.ID{hosts[2].ID()}},
		{"another zone", 5, blob, []peer.ID{hosts[2].ID()}},
		{"the provider itself", 2, blob, nil},
		{"nobody", 6, digest.FromString("nothing"), nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := findAll(t, nodes[row.from], row.blob); !slices.Equal(got, row.want) {
				t.Errorf("got %v, want %v", got, row.want)
			}
		})
	}
}

// waitPeers waits until the routing table of every node has at least n peers.
func waitPeers(t *testing.T, nodes []*DHT, n int) {
	t.Helper()
	deadline := time.After(time.Minute)
	for _, d := range nodes {
		for d.Stats().Peers < n {
			k, _ := d.table.current()
			k.RefreshRoutingTable()
			select {
			case <-time.After(20 * time.Millisecond):
			case <-deadline:
				t.Fatalf("a routing table has %d nodes, want %d", d.Stats().Peers, n)
			}
		}
	}
}

func TestFindEndsWithItsContext(t *testing.T) {
	nodes := startNodes(t, tcpHosts(t, 3), inZones(1))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := nodes[0].Find(ctx, digest.FromString("x"), func([]peer.AddrInfo) {}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

func TestAddrFilter(t *testing.T) {
	hosts := tcpHosts(t, 3)
	nodes := startNodes(t, hosts, func(i int) Config {
		c := Config{Zone: "a"}
		if i == 2 {
			c.AddrFilter = func([]multiaddr.Multiaddr) []multiaddr.Multiaddr { return nil }
		}
		return c
	})
	waitPeers(t, nodes, 1)
	d := digest.FromString("x")
	provide(t, nodes[1], d)
	err := nodes[2].Find(t.Context(), d, func(found []peer.AddrInfo) {
		for _, p := range found {
			if len(p.Addrs) > 0 {
				t.Errorf("filtered addresses came through: %v", p)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// simHosts returns hosts on a simulated network. Call it within a synctest bubble.
func simHosts(t *testing.T, n int) []host.Host {
	t.Helper()
	hosts, closeNetwork := hosttest.New(t, n, 100, 5*time.Millisecond)
	t.Cleanup(func() {
		for _, h := range hosts {
			h.Close()
		}
		closeNetwork()
	})
	return hosts
}

func TestRecordsAreRenewedUntilWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 10 * time.Minute
		nodes := startNodes(t, simHosts(t, 6), func(int) Config { return Config{Zone: "a", RecordTTL: ttl} })
		time.Sleep(10 * time.Second)
		kept, dropped := digest.FromString("kept"), digest.FromString("dropped")
		for _, d := range []digest.Digest{kept, dropped} {
			provide(t, nodes[1], d)
		}
		if got := findAll(t, nodes[5], dropped); len(got) != 1 {
			t.Fatalf("found %v at first", got)
		}
		nodes[1].Withdraw(dropped)
		time.Sleep(2 * withdrawDelay)
		if got := findAll(t, nodes[5], dropped); len(got) != 0 {
			t.Errorf("the record was not withdrawn: %v", got)
		}
		time.Sleep(3 * ttl)
		if got := findAll(t, nodes[5], kept); len(got) != 1 {
			t.Errorf("the record was not renewed: %v", got)
		}
		if got := findAll(t, nodes[5], dropped); len(got) != 0 {
			t.Errorf("the record was renewed after its withdrawal: %v", got)
		}
	})
}

func TestFirstNodePlacesRecordsWhenOthersJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hosts := simHosts(t, 4)
		alone := startNodes(t, hosts[:1], func(int) Config { return Config{Zone: "a"} })
		d := digest.FromString("early")
		alone[0].Provide(d)
		time.Sleep(time.Minute)
		others := startNodes(t, hosts[1:], func(int) Config { return Config{Zone: "a"} })
		for _, h := range hosts[1:] {
			if err := h.Connect(t.Context(), peer.AddrInfo{ID: hosts[0].ID(), Addrs: hosts[0].Addrs()}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(4 * time.Minute)
		hosts[1].Network().ClosePeer(hosts[0].ID())
		if got := findAll(t, others[0], d); !slices.Equal(got, []peer.ID{hosts[0].ID()}) {
			t.Errorf("got %v", got)
		}
	})
}
