package crowd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// Config describes a crowd.
type Config struct {
	Members int
	Zones   []string // the members are spread evenly over them
	IP      string   // on which all members listen
	MeshKey string   // path of the key file
}

// Crowd is a set of light members. Its methods may be called from any goroutine.
type Crowd struct {
	members []*member
	zones   map[string][]*member
}

// member is one light member.
type member struct {
	host.Host
	crowd    *Crowd
	zone     string
	position uint64 // in the key space
	info     peer.AddrInfo
	presence string // encoded

	mu      sync.Mutex // guards records
	records map[peer.ID]map[uint64]bool
}

// Start starts a crowd, which ends with the test.
func Start(t testing.TB, cfg Config) *Crowd {
	t.Helper()
	keys, err := p2p.OpenKeyring(cfg.MeshKey)
	if err != nil {
		t.Fatal(err)
	}
	c := &Crowd{zones: make(map[string][]*member)}
	listen := []ma.Multiaddr{ma.StringCast("/ip4/" + cfg.IP + "/tcp/0")}
	for i := range cfg.Members {
		key, _, err := crypto.GenerateKeyPair(crypto.Ed25519, 0)
		if err != nil {
			t.Fatal(err)
		}
		h, err := p2p.NewHost(p2p.HostConfig{Key: key, MeshKeys: keys, Listen: listen, Addrs: p2p.NewAddrFilter(listen), MaxPeers: 64})
		if err != nil {
			t.Fatalf("light member %d: %v", i, err)
		}
		t.Cleanup(func() { _ = h.Close() })
		m := &member{
			Host: h, crowd: c, zone: cfg.Zones[i%len(cfg.Zones)], position: positionOf([]byte(h.ID())),
			info: peer.AddrInfo{ID: h.ID(), Addrs: h.Network().ListenAddresses()}, records: make(map[peer.ID]map[uint64]bool),
		}
		m.presence = m.encodePresence()
		c.members, c.zones[m.zone] = append(c.members, m), append(c.zones[m.zone], m)
	}
	for _, m := range c.members {
		m.serve(helloProtocol, m.respondToHello)
		m.serve("/meshd/kad/"+meshproto.Version, m.respondToSearches)
		m.serve("/meshd/records/"+meshproto.Version, m.respondToUpdate)
		m.serve(pubsub.GossipSubID_v11, m.ignoreGossip)
		m.serveAsArbiter(t.Context())
	}
	return c
}

func positionOf(name []byte) uint64 {
	sum := sha256.Sum256(name)
	return binary.BigEndian.Uint64(sum[:])
}

// serve sets the handler of a protocol. An error resets the stream.
func (m *member) serve(p protocol.ID, handle func(network.Stream) error) {
	m.SetStreamHandler(p, func(s network.Stream) {
		if handle(s) != nil {
			_ = s.Reset()
		}
		_ = s.Close()
	})
}

// ignoreGossip reads a peer's messages, and opens a stream of its own, which costs the peer memory.
func (m *member) ignoreGossip(in network.Stream) error {
	out, err := m.NewStream(network.WithNoDial(context.Background(), "gossip"), in.Conn().RemotePeer(), in.Protocol())
	if err != nil {
		return err
	}
	defer out.Close()
	if _, err := out.Write([]byte{0}); err != nil { // an empty frame
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// Entrance returns the address of a member, for --bootstrap.
func (c *Crowd) Entrance() string {
	return c.members[0].info.Addrs[0].String() + "/p2p/" + c.members[0].ID().String()
}

// Join connects all members to a seed, atOnce at a time, and greets it.
func (c *Crowd) Join(ctx context.Context, seed peer.AddrInfo, atOnce int) error {
	var joins errgroup.Group
	joins.SetLimit(atOnce)
	for _, m := range c.members {
		joins.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			// A connection that the seed has dialed for a request would not last.
			_ = m.Network().ClosePeer(seed.ID)
			if err := m.Connect(ctx, seed); err != nil {
				return err
			}
			return m.greet(ctx, seed.ID)
		})
	}
	return joins.Wait()
}

// ConnectedTo returns how many members are connected to a node. Members do not dial again by
// themselves, so one that the seed has dropped stays missing.
func (c *Crowd) ConnectedTo(id peer.ID) (n int) {
	for _, m := range c.members {
		if m.Network().Connectedness(id) == network.Connected {
			n++
		}
	}
	return n
}
