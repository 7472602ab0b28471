package exchange

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

// fakeGossip remembers the blobs that a node has announced as complete.
type fakeGossip struct {
	mu   sync.Mutex
	held []digest.Digest
}

func (g *fakeGossip) Announce(d digest.Digest, holding bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if holding {
		g.held = append(g.held, d)
	}
}

func (g *fakeGossip) Holders(digest.Digest) []peer.ID { return nil }

func (g *fakeGossip) heard(d digest.Digest) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Contains(g.held, nameOf(d))
}

// A restarted node announces its blobs within seconds after it has met a peer, and not before.
func TestRestartedHolderAnnouncesSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(1<<20, 9)
		g := &fakeGossip{}
		hosts, ports := simulated(t, 2)
		a := startNode(t, nodeConfig{host: hosts[0], port: ports.Listen("a"), gossip: g, edit: func(c *Config) { c.Reannounce = time.Hour }})
		if err := a.st.Put(nameOf(d), "", data); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if g.heard(d) {
			t.Error("announced without a peer")
		}
		mesh(t, a, startNode(t, nodeConfig{host: hosts[1], port: ports.Listen("b")}))
		time.Sleep(2*firstAnnounce + peerPoll)
		if !g.heard(d) {
			t.Error("not announced within seconds")
		}
	})
}

// Gossip hears of a new blob at once, and the DHT when the others have had time to pull it too.
func TestDHTHearsOfNewBlobLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, p := &fakeGossip{}, &fakeProviders{table: newTable()}
		hosts, ports := simulated(t, 1)
		n := startNode(t, nodeConfig{host: hosts[0], port: ports.Listen("a"), gossip: g, find: p})
		data, d := content(1<<20, 8)
		if err := n.st.Put(nameOf(d), "", data); err != nil {
			t.Fatal(err)
		}
		n.announce(nameOf(d), true)
		for _, step := range []struct {
			after time.Duration
			told  bool
		}{{provideDelay / 2, false}, {provideDelay, true}} {
			time.Sleep(step.after)
			told := false
			_ = p.Find(t.Context(), nameOf(d), func(found []peer.AddrInfo) { told = len(found) > 0 })
			if !g.heard(d) || told != step.told {
				t.Errorf("%v later: gossip %t, DHT %t, want true and %t", step.after, g.heard(d), told, step.told)
			}
		}
	})
}

// Of many blobs on disk, gossip hears only of those that were used last. The DHT hears of all.
func TestGossipOfStoredBlobsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, p := &fakeGossip{}, &fakeProviders{table: newTable()}
		hosts, ports := simulated(t, 2)
		a := startNode(t, nodeConfig{host: hosts[0], port: ports.Listen("a"), gossip: g, find: p})
		mesh(t, a, startNode(t, nodeConfig{host: hosts[1], port: ports.Listen("b")}))
		var blobs []digest.Digest
		for i := range maxGossiped + 1 {
			data := []byte{byte(i)}
			blobs = append(blobs, digest.FromBytes(data))
			if err := a.st.Put(nameOf(blobs[i]), "", data); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
		a.announceStored()
		for i, d := range blobs {
			told := false
			_ = p.Find(t.Context(), nameOf(d), func(found []peer.AddrInfo) { told = len(found) > 0 })
			if g.heard(d) != (i > 0) || !told {
				t.Errorf("blob %d: gossip %t, DHT %t", i, g.heard(d), told)
			}
		}
	})
}
