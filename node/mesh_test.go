package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// fakeDNS resolves meshd.test to loopback.
type fakeDNS struct{}

func (fakeDNS) LookupIPAddr(_ context.Context, host string) ([]net.IPAddr, error) {
	if host != "meshd.test" {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
}

func (fakeDNS) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func TestBootstrapKinds(t *testing.T) {
	resolver, err := madns.NewResolver(madns.WithDefaultResolver(fakeDNS{}))
	if err != nil {
		t.Fatal(err)
	}
	key := newKey(t)
	first := launch(t, testConfig(t, key), nil)
	withID := first.peerAddr(t)
	bare, _, _ := strings.Cut(withID, "/p2p/")
	port := bare[strings.LastIndex(bare, "/")+1:]
	file := filepath.Join(t.TempDir(), "peers")
	if err := os.WriteFile(file, []byte("# members\n\n"+bare+"\nnonsense\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct{ name, spec string }{
		{"multiaddr with id", withID},
		{"multiaddr without id", bare},
		{"dns", "dns:meshd.test:" + port},
		{"multiaddr with a name", "/dns4/meshd.test/tcp/" + port},
		{"file", "file:" + file},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := testConfig(t, key)
			c.Zone = "other"
			c.P2P.Bootstrap = []string{row.spec}
			n := launch(t, c, func(n *node) { n.mesh.bootstrap.Resolver = resolver })
			eventually(t, "the first node to connect", func() bool { return n.zones() == "map[default:1]" })
			eventually(t, "the first node to know the new one", func() bool { return strings.Contains(first.zones(), "other:") })
			n.stop()
			eventually(t, "the first node to notice that the new one is gone", func() bool { return first.zones() == "map[]" })
		})
	}
}

func TestBootstrapFileIsReadAgain(t *testing.T) {
	t.Parallel()
	key, file := newKey(t), filepath.Join(t.TempDir(), "peers")
	c := testConfig(t, key)
	c.P2P.Bootstrap = []string{"file:" + file} // not there yet
	early := launch(t, c, nil)
	late := launch(t, testConfig(t, key), nil)
	if err := os.WriteFile(file, []byte(late.peerAddr(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the early node to find the late one", func() bool { return early.mesh.topology.Connected() == 1 })
}

func TestMDNS(t *testing.T) {
	testkit.Long(t)
	if !multicastWorks() {
		t.Skip("no interface of this machine does multicast")
	}
	key := newKey(t)
	c, d := testConfig(t, key), testConfig(t, key)
	c.P2P.Bootstrap, d.P2P.Bootstrap = []string{"mdns"}, []string{"mdns"}
	a, b := launch(t, c, nil), launch(t, d, nil)
	eventually(t, "both nodes to connect", func() bool { return a.mesh.topology.Connected() == 1 && b.mesh.topology.Connected() == 1 })
}

// multicastWorks reports whether this machine has an interface that mDNS can use.
func multicastWorks() bool {
	ifaces, err := net.Interfaces()
	if err != nil {
		return false
	}
	for _, i := range ifaces {
		if i.Flags&(net.FlagUp|net.FlagMulticast) == net.FlagUp|net.FlagMulticast {
			return true
		}
	}
	return false
}

// Each node knows one member by its --bootstrap, and finds all others, with their zones, from
// there.
func TestMeshOfZones(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	c := testConfig(t, key)
	c.Zone, c.Seed = "east", true
	nodes := []*testNode{launch(t, c, nil)}
	for i, zone := range []string{"east", "east", "west", "west", "west"} {
		c := testConfig(t, key)
		c.Zone, c.Seed = zone, i == 2
		c.P2P.Bootstrap = []string{nodes[i].peerAddr(t)} // a chain
		nodes = append(nodes, launch(t, c, nil))
	}
	for i, n := range nodes {
		want := "map[east:2 west:3]"
		if i > 2 {
			want = "map[east:3 west:2]"
		}
		eventually(t, fmt.Sprintf("node %d to see %s", i, want), func() bool { return n.zones() == want })
		eventually(t, fmt.Sprintf("node %d to have a routing table", i), func() bool { return n.mesh.dht.Stats().Peers == 5 })
		seeds := 0
		for _, m := range n.mesh.topology.Members() {
			if m.Seed {
				seeds++
			}
		}
		if want := 2 - min(1, map[int]int{0: 1, 3: 1}[i]); seeds != want {
			t.Errorf("node %d knows %d seeds, want %d", i, seeds, want)
		}
		eventually(t, "all RTTs", func() bool {
			for _, m := range n.mesh.topology.Members() {
				if m.RTT <= 0 || m.DataAddr == "" {
					return false
				}
			}
			return true
		})
	}
	var st api.Status
	code, body := get(t, nodes[4].adminURL("/v1/status"))
	if err := json.Unmarshal(body, &st); code != 200 || err != nil || st.Peers != 5 || st.Zone != "west" || st.Seed {
		t.Errorf("status %d: %s", code, body)
	}
}

func TestRejoinAfterRestart(t *testing.T) {
	key := newKey(t)
	a := launch(t, testConfig(t, key), nil)
	c := testConfig(t, key)
	c.Zone = "west"
	c.P2P.Bootstrap = []string{a.peerAddr(t)}
	b := launch(t, c, nil)
	eventually(t, "both nodes to connect", func() bool { return a.mesh.topology.Connected() == 1 && b.mesh.topology.Connected() == 1 })
	id := b.mesh.host.ID()
	b.stop()
	eventually(t, "the other node to notice that it is gone", func() bool { return a.mesh.topology.Connected() == 0 })
	c.P2P.Bootstrap = nil // it finds the mesh by the peers file
	b = launch(t, c, nil)
	if b.mesh.host.ID() != id {
		t.Errorf("the identity changed from %s to %s", id, b.mesh.host.ID())
	}
	eventually(t, "both nodes to connect again", func() bool { return a.zones() == "map[west:1]" && b.zones() == "map[default:1]" })
}

func TestNodeWithAnotherMeshKeyCannotJoin(t *testing.T) {
	t.Parallel()
	inside := launch(t, testConfig(t, newKey(t)), nil)
	c := testConfig(t, newKey(t))
	bare, _, _ := strings.Cut(inside.peerAddr(t), "/p2p/")
	c.P2P.Bootstrap = []string{inside.peerAddr(t), bare}
	outside := launch(t, c, nil)
	expectNoConnection(t, outside, inside)
	for _, n := range []*testNode{inside, outside} {
		if got := len(n.mesh.topology.Members()); got != 0 {
			t.Errorf("%d members", got)
		}
	}
}

func TestNodeWithoutMeshKeyKeepsToItsHost(t *testing.T) {
	c := testConfig(t, "")
	c.P2P.Addrs, c.Exchange.DataAddr = []string{"/ip4/0.0.0.0/tcp/0", "/ip6/::/tcp/0"}, "0.0.0.0:0"
	if !hasIPv6() {
		c.P2P.Addrs = c.P2P.Addrs[:1]
	}
	a := launch(t, c, nil)
	for _, l := range a.mesh.host.Network().ListenAddresses() {
		if ip, err := l.ValueForProtocol(multiaddr.P_IP4); err == nil && ip != "127.0.0.1" {
			t.Errorf("listens on %s", l)
		}
		if ip, err := l.ValueForProtocol(multiaddr.P_IP6); err == nil && ip != "::1" {
			t.Errorf("listens on %s", l)
		}
	}
	if host, _, _ := net.SplitHostPort(a.listeners.data.Addr().String()); host != "127.0.0.1" {
		t.Errorf("the data port listens on %s", host)
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, config.MeshKeyFile)); err != nil {
		t.Error(err)
	}
	d := testConfig(t, "")
	d.P2P.Bootstrap = []string{a.peerAddr(t)}
	expectNoConnection(t, launch(t, d, nil), a)
}

// expectNoConnection checks that the first node can neither connect to the second nor find out its
// peer id, although the --bootstrap of the first node names the second.
func expectNoConnection(t *testing.T, from, to *testNode) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := from.mesh.host.Connect(ctx, peer.AddrInfo{ID: to.mesh.host.ID(), Addrs: to.mesh.host.Addrs()}); err == nil {
		t.Error("connected to a node with another mesh key")
	}
	for _, a := range from.mesh.bootstrap.Check(t.Context(), 8) {
		if !errors.Is(a.Err, p2p.ErrOtherKey) {
			t.Errorf("a node with another mesh key: %+v", a)
		}
	}
}

func hasIPv6() bool {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		return false
	}
	l.Close()
	return true
}

func TestRegistrySendsABlobOnce(t *testing.T) {
	t.Parallel()
	reg := origintest.Start(t)
	path, data := pushRandom(t, reg, 3<<20+17, 1)
	key := newKey(t)
	var nodes []*testNode
	for i := range 4 {
		c := testConfig(t, key)
		c.Zone, c.Seed = fmt.Sprint("z", i%2), i == 0
		c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
		if i > 0 {
			c.P2P.Bootstrap = []string{nodes[0].peerAddr(t)}
		}
		nodes = append(nodes, launch(t, c, nil))
	}
	for _, n := range nodes {
		eventually(t, "all nodes to connect", func() bool { return n.mesh.topology.Connected() == len(nodes)-1 })
	}
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			resp, err := http.Get(n.mirrorURL(path))
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			if got, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != 200 || !bytes.Equal(got, data) {
				t.Errorf("node %d: status %d, %d bytes, %v", i, resp.StatusCode, len(got), err)
			}
		})
	}
	wg.Wait()
	if sent := reg.Sent(origintest.Blobs).Bytes; sent != int64(len(data)) {
		t.Errorf("the registry sent %d bytes for a blob of %d", sent, len(data))
	}
	for i, n := range nodes { // a second pull reads from the disk
		if code, got := get(t, n.mirrorURL(path)); code != 200 || !bytes.Equal(got, data) {
			t.Errorf("node %d, second time: %d", i, code)
		}
		eventually(t, "the counters to add up to one copy", func() bool {
			s := n.api.Status()
			return s.BytesIn.Zone+s.BytesIn.OtherZone+s.BytesIn.Origin-s.DuplicateBytes == int64(len(data))
		})
	}
	for i, n := range nodes {
		eventually(t, "the blob to be announced in the DHT, and gossip to flow", func() bool {
			s := n.api.Status()
			return s.DHT.Announced > 0 && s.DHT.Placed > 0 && s.DHT.AskedFind > 0 && s.DHT.AskedStore > 0 &&
				s.Gossip.BytesIn > 0 && s.Gossip.BytesOut > 0 && s.Gossip.Delivered > 0
		})
		if s := n.api.Status(); s.DHT.Peers == 0 || s.DHT.BucketSize != 10 || s.Gossip.Rejected != 0 {
			t.Errorf("node %d: DHT %+v, gossip %+v", i, s.DHT, s.Gossip)
		}
	}
	code, metrics := get(t, nodes[0].adminURL("/metrics"))
	if want := fmt.Sprintf("meshd_bytes_in_total{source=\"origin\"} %g", float64(len(data))); code != 200 || !strings.Contains(string(metrics), want) {
		t.Errorf("metrics lack %q", want)
	}
}
