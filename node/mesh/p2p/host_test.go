package p2p

import (
	"crypto/rand"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// newTestHost makes a host that the test closes.
func newTestHost(t testing.TB, keys *Keyring, listen ...multiaddr.Multiaddr) host.Host {
	t.Helper()
	return newTestHostAs(t, Agent{}, keys, listen...)
}

func newTestHostAs(t testing.TB, agent Agent, keys *Keyring, listen ...multiaddr.Multiaddr) host.Host {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	h, err := NewHost(HostConfig{
		Key: key, Agent: agent, MeshKeys: keys, Listen: listen, Addrs: NewAddrFilter(listen), MaxPeers: 1024,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := h.Close(); err != nil {
			t.Error(err)
		}
	})
	return h
}

// A host accepts 500 peers from one IP address. libp2p's default limits would stop at 8
// connections from one address, and at 252 in all.
func TestHostAccepts500PeersFromOneAddress(t *testing.T) {
	testkit.Long(t)
	keys := testKeys(1)
	seed := newTestHost(t, keys, multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	const n = 500
	hosts := make([]host.Host, n)
	for i := range hosts {
		hosts[i] = newTestHost(t, keys)
	}
	limit := semaphore.NewWeighted(16)
	var wg sync.WaitGroup
	for _, h := range hosts {
		if err := limit.Acquire(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			defer limit.Release(1)
			if err := h.Connect(t.Context(), peer.AddrInfo{ID: seed.ID(), Addrs: seed.Addrs()}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	eventually(t, "500 peers", func() bool { return len(seed.Network().Peers()) == n })
	seed.ConnManager().TrimOpenConns(t.Context())
	if got := len(seed.Network().Peers()); got != n {
		t.Errorf("%d peers after trimming, want %d", got, n)
	}
}

func TestHostListensOnAllOrFails(t *testing.T) {
	keys := testKeys(1)
	first := newTestHost(t, keys, multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	listen := []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"), first.Network().ListenAddresses()[0]}
	if h, err := NewHost(HostConfig{Key: key, MeshKeys: keys, Listen: listen, Addrs: NewAddrFilter(listen), MaxPeers: 8}); err == nil {
		h.Close()
		t.Error("no error although the host listens on one address of two")
	}
}

// dialArgs returns the arguments with which net.Dial connects to a host.
func dialArgs(h host.Host) (network, addr string, err error) {
	return manet.DialArgs(h.Network().ListenAddresses()[0])
}

// dialRaw opens a TCP connection with a deadline, so that a test cannot hang.
func dialRaw(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err == nil {
		err = c.SetDeadline(time.Now().Add(time.Minute))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestResourceManagerLimitsConnections(t *testing.T) {
	rm, err := newResourceManager(1)
	if err != nil {
		t.Fatal(err)
	}
	defer rm.Close()
	const limit = 2*1 + 64
	var open []network.ConnManagementScope
	for i := range limit {
		c, err := rm.OpenConnection(network.DirInbound, true, multiaddr.StringCast("/ip4/10.0.0.1/tcp/1"))
		if err != nil {
			t.Fatalf("connection %d: %v", i, err)
		}
		open = append(open, c)
	}
	if _, err := rm.OpenConnection(network.DirInbound, true, multiaddr.StringCast("/ip4/10.0.0.2/tcp/1")); err == nil {
		t.Errorf("connection %d is accepted", limit+1)
	}
	for _, c := range open[:9] {
		if err = c.SetPeer("one peer"); err != nil {
			break
		}
	}
	if err == nil {
		t.Error("nine connections of one peer are accepted")
	}
	for _, c := range open {
		c.Done()
	}
}

var eventually = testkit.Eventually

// yamux reserves a window for each stream in the scope of its peer, and closes the whole connection if
// that is refused.
func TestMemoryLimitAllowsStreamsOfAllPeers(t *testing.T) {
	rm, err := newResourceManager(1024)
	if err != nil {
		t.Fatal(err)
	}
	defer rm.Close()
	for i := range 2000 {
		err := rm.ViewPeer(peer.ID(strconv.Itoa(i)), func(s network.PeerScope) error {
			return s.ReserveMemory(32*int(quietYamux().InitialStreamWindowSize), network.ReservationPriorityAlways)
		})
		if err != nil {
			t.Fatalf("32 streams of peer %d: %v", i, err)
		}
	}
}
