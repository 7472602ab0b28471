package p2p

import (
	"crypto/rand"
	"errors"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

func TestDialTellsAFullPeerFromADeadOne(t *testing.T) {
	keys := testKeys(1)
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	listen := []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	const maxPeers = 1
	full, err := NewHost(HostConfig{Key: key, MeshKeys: keys, Listen: listen, Addrs: NewAddrFilter(listen), MaxPeers: maxPeers})
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	target := peer.AddrInfo{ID: full.ID(), Addrs: full.Network().ListenAddresses()}
	for range maxConns(maxPeers) {
		c, err := manet.Dial(target.Addrs[0])
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}

	dialer := newTestHost(t, keys)
	expect := func(when string, wantFull bool) error {
		t.Helper()
		err := dialer.Connect(t.Context(), target)
		if err == nil || errors.Is(err, network.ErrResourceLimitExceeded) != wantFull {
			t.Fatalf("%s: %v", when, err)
		}
		return err
	}
	_ = expect("the peer is full", true)
	dialer.Network().(tcpNetwork).Backoff().AddBackoff(target.ID, target.Addrs[0])
	if err := expect("libp2p pauses the dials to the full peer", true); !errors.Is(err, swarm.ErrDialBackoff) {
		t.Errorf("libp2p has dialed again: %v", err)
	}

	if err := full.Close(); err != nil {
		t.Fatal(err)
	}
	ClearBackoff(dialer, target.ID)
	_ = expect("the peer has stopped", false)
	_ = expect("libp2p pauses the dials to the stopped peer", false)
}
