package p2p

import (
	"crypto/rand"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

func TestForwardedConnectionNeedsACommonKeyOfItsEnds(t *testing.T) {
	for _, row := range []struct {
		name     string
		from, to *Keyring
		connects bool
	}{
		{"the same key", testKeys(1), testKeys(1), true},
		{"the older key", testKeys(2, 1), testKeys(1), true},
		{"only the member between them has both", testKeys(1), testKeys(2), false},
	} {
		t.Run(row.name, func(t *testing.T) {
			between, to := newTestHost(t, testKeys(2, 1), multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")), newTestHost(t, row.to)
			key, _, err := crypto.GenerateEd25519Key(rand.Reader)
			if err != nil {
				t.Fatal(err)
			}
			from, err := NewHost(HostConfig{
				Key: key, MeshKeys: row.from, Addrs: NewAddrFilter(nil), MaxPeers: 8,
				Forwarders: func(peer.ID) []peer.ID { return []peer.ID{between.ID()} },
			})
			if err != nil {
				t.Fatal(err)
			}
			defer from.Close()
			if connect(t.Context(), from, between) != nil || connect(t.Context(), to, between) != nil {
				t.Fatal("no connection to the member between")
			}
			eventually(t, "both connections", func() bool { return len(between.Network().Peers()) == 2 })
			err = from.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: []multiaddr.Multiaddr{ViaMember}})
			if (err == nil) != row.connects {
				t.Fatalf("got %v, want a connection: %v", err, row.connects)
			}
			for _, c := range from.Network().ConnsToPeer(to.ID()) {
				if Forwarder(c.RemoteMultiaddr()) != between.ID() || DirectConn(from.Network(), to.ID()) != nil {
					t.Errorf("%s does not count as forwarded", c.RemoteMultiaddr())
				}
			}
		})
	}
}
