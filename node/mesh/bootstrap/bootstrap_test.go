package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

func TestAddressesOfARound(t *testing.T) {
	for _, row := range []struct {
		name            string
		n, foreign      int
		connected, wide bool
		want            int
	}{
		{"none", 0, 0, false, false, 0},
		{"few", 5, 0, true, false, 5},
		{"few, one of another mesh", 5, 1, true, false, 4},
		{"the same in a wide round", 5, 1, true, true, 5},
		{"the same with no member connected", 5, 1, false, false, 5},
		{"many, no member connected", 100, 0, false, false, triesAlone},
		{"many, members connected", 100, 0, true, false, 0},
		{"the same in a wide round", 100, 0, true, true, triesConnected},
	} {
		b, targets := new(Bootstrapper), make([]target, row.n)
		for i := range targets {
			targets[i].addr = multiaddr.StringCast(fmt.Sprint("/ip4/127.0.0.1/tcp/", 1+i))
			if i < row.foreign {
				b.answers.noteTry(targets[i].addr, p2p.ErrOtherKey)
			}
		}
		if got := len(b.choose(targets, row.connected, row.wide)); got != row.want {
			t.Errorf("%s: %d targets, want %d", row.name, got, row.want)
		}
	}
}

func TestOwnAddressIsNoError(t *testing.T) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := p2p.OpenOwnKeyring(filepath.Join(t.TempDir(), "mesh.key"))
	if err != nil {
		t.Fatal(err)
	}
	listen := []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	h, err := p2p.NewHost(p2p.HostConfig{Key: key, MeshKeys: keys, Listen: listen, Addrs: p2p.NewAddrFilter(listen), MaxPeers: 8})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	identifier, err := p2p.NewIdentifier(key, keys)
	if err != nil {
		t.Fatal(err)
	}
	b, err := New(Config{Host: h, Identify: identifier.PeerID})
	if err != nil {
		t.Fatal(err)
	}
	own := h.Addrs()[0]
	if id, err := b.peerAt(t.Context(), own); err != nil || id != h.ID() {
		t.Errorf("own address: peer %s, %v", id, err)
	}
	if err := b.connectTo(t.Context(), target{addr: own}); err != nil {
		t.Errorf("own address as a bootstrap address: %v", err)
	}
	if h.Network().Connectedness(h.ID()) == network.Connected {
		t.Error("the host is connected to itself")
	}
}

func TestPipeAsPeersFile(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	done := make(chan error, 1)
	go func() { _, err := readFile(ctx, pipe, new(Bootstrapper).resolve); done <- err }()
	select {
	case err := <-done:
		if err == nil || !strings.Contains(err.Error(), pipe+" is not a file") {
			t.Errorf("got %v", err)
		}
	case <-ctx.Done():
		t.Fatal("reading a pipe blocks")
	}
}

func TestSummaryOfErrors(t *testing.T) {
	a, b, c, d := errors.New("a"), errors.New("b"), errors.New("c"), errors.New("d")
	for want, errs := range map[string][]error{
		"a":                   {a},
		"a; b":                {a, b, a},
		"a; b; c; and 1 more": {a, b, c, d, d},
	} {
		if got := summary(errs); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// countingResolver answers each name with the same addresses, and counts the look-ups.
type countingResolver struct {
	madns.BasicResolver
	addrs   []net.IPAddr
	lookups int
}

func (r *countingResolver) LookupIPAddr(context.Context, string) ([]net.IPAddr, error) {
	r.lookups++
	return r.addrs, nil
}

// offlineHost is a host without connections.
type offlineHost struct{ host.Host }

type offlineNetwork struct{ network.Network }

func (offlineHost) ID() peer.ID                           { return "self" }
func (offlineHost) Network() network.Network              { return offlineNetwork{} }
func (offlineNetwork) ConnsToPeer(peer.ID) []network.Conn { return nil }

func TestNameWithManyAddressesIsSeldomLookedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		names := new(countingResolver)
		for i := range 100 {
			names.addrs = append(names.addrs, net.IPAddr{IP: net.IPv4(127, 0, 1, byte(i))})
		}
		b, err := New(Config{
			Host: offlineHost{}, Specs: []string{"dns:mesh.test"}, Interval: time.Second, Connected: func() int { return 1 },
			Identify: func(context.Context, string) (peer.ID, error) { return "self", nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		b.Resolver, _ = madns.NewResolver(madns.WithDefaultResolver(names))
		ctx, cancel := context.WithTimeout(t.Context(), wideEvery/2*time.Second)
		defer cancel()
		if err := b.Run(ctx); err != nil || names.lookups != 1 {
			t.Errorf("%d look-ups, want 1; error %v", names.lookups, err)
		}
	})
}
