package p2p

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	privnet "github.com/libp2p/go-libp2p/p2p/net/pnet"
	"github.com/multiformats/go-multiaddr"
)

// testKeys returns a keyring with a key for each argument, the newest first.
func testKeys(bs ...byte) *Keyring {
	k := &Keyring{conns: make(map[*memberConn]string)}
	for _, b := range bs {
		k.keys = append(k.keys, newMeshKey(pnet.PSK(bytes.Repeat([]byte{b}, 32))))
	}
	return k
}

func connect(ctx context.Context, from, to host.Host) error {
	return from.Connect(ctx, peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()})
}

// Two hosts connect if they have a key in common. They use the first of the dialer's keys that the
// other side has as well.
func TestConnectWithACommonKey(t *testing.T) {
	for _, row := range []struct {
		name          string
		dialer, other []byte
		key           byte // of the connection; 0: none
	}{
		{"one key", []byte{1}, []byte{1}, 1},
		{"another key", []byte{1}, []byte{2}, 0},
		{"both rotate", []byte{2, 1}, []byte{2, 1}, 2},
		{"only the dialer rotates", []byte{2, 1}, []byte{1}, 1},
		{"only the other side rotates", []byte{1}, []byte{2, 1}, 1},
		{"the dialer has retired the old key", []byte{2}, []byte{2, 1}, 2},
		{"the other side has retired the old key", []byte{2, 1}, []byte{2}, 2},
		{"old key and new key", []byte{1}, []byte{2}, 0},
		{"rotations of different meshes", []byte{2, 1}, []byte{4, 3}, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			a, b := testKeys(row.dialer...), testKeys(row.other...)
			from, to := newTestHost(t, a), newTestHost(t, b, multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
			err := connect(t.Context(), from, to)
			if row.key == 0 {
				if err == nil || len(to.Network().Peers()) > 0 {
					t.Errorf("connected: %v", err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			want := testKeys(row.key).keys[0].id
			for side, k := range map[string]*Keyring{"dialer": a, "other side": b} {
				for _, s := range k.Status() {
					if s.Connections > 0 != (s.ID == want) {
						t.Errorf("%s: %d connections with %s, want them with %s", side, s.Connections, s.ID, want)
					}
				}
			}
			p, err := NewIdentifier(from.Peerstore().PrivKey(from.ID()), a)
			if err != nil {
				t.Fatal(err)
			}
			addr, _ := to.Network().ListenAddresses()[0].ValueForProtocol(multiaddr.P_TCP)
			if id, err := p.PeerID(t.Context(), "127.0.0.1:"+addr); id != to.ID() || err != nil {
				t.Errorf("PeerID returns %s, %v", id, err)
			}
		})
	}
}

// During a rotation each connection is replaced by one with the new key as soon as both sides have
// it, without the peers ever being disconnected. A connection whose key is no longer valid is
// closed.
func TestRotationReplacesConnections(t *testing.T) {
	a, b := testKeys(1), testKeys(1)
	from, to := newTestHost(t, a), newTestHost(t, b, multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	var disconnects atomic.Int32
	from.Network().Notify(&network.NotifyBundle{DisconnectedF: func(n network.Network, c network.Conn) {
		if n.Connectedness(c.RemotePeer()) != network.Connected {
			disconnects.Add(1)
		}
	}})
	setKeys := func(k *Keyring, h host.Host, to *Keyring) {
		k.mu.Lock()
		k.keys = to.keys
		k.mu.Unlock()
		k.replaceConns(t.Context(), h)
	}
	keyInUse := func(k *Keyring) (id string) {
		for _, s := range k.Status() {
			if s.Connections > 0 {
				id += s.ID
			}
		}
		return id
	}
	first, second := testKeys(1).keys[0].id, testKeys(2).keys[0].id
	if err := connect(t.Context(), from, to); err != nil || keyInUse(a) != first {
		t.Fatalf("connected with key %s, %v", keyInUse(a), err)
	}
	setKeys(a, from, testKeys(2, 1))
	if keyInUse(a) != first || keyInUse(b) != first {
		t.Fatalf("one side has the new key: connected with %s and %s", keyInUse(a), keyInUse(b))
	}
	setKeys(b, to, testKeys(2, 1))
	a.replaceConns(t.Context(), from)
	if n := len(from.Network().ConnsToPeer(to.ID())); n != 2 {
		t.Fatalf("%d connections while streams move to the new one, want 2", n)
	}
	waitForStreamsOnNewest(t, from, to.ID())
	waitForStreamsOnNewest(t, to, from.ID())
	a.replaceConns(t.Context(), from)
	eventually(t, "connections with the new key only", func() bool { return keyInUse(a) == second && keyInUse(b) == second })
	setKeys(a, from, testKeys(2))
	setKeys(b, to, testKeys(2))
	if keyInUse(a) != second || keyInUse(b) != second || disconnects.Load() != 0 {
		t.Fatalf("after the rotation: connected with %s and %s, %d disconnects", keyInUse(a), keyInUse(b), disconnects.Load())
	}
	setKeys(b, to, testKeys(3))
	eventually(t, "the connection with the invalid key to close", func() bool {
		return from.Network().Connectedness(to.ID()) != network.Connected
	})
	if err := connect(t.Context(), from, to); err == nil {
		t.Fatal("connected without a key in common")
	}
}

// waitForStreamsOnNewest waits until new streams from h to a peer use the newer of their two
// connections.
func waitForStreamsOnNewest(t *testing.T, h host.Host, to peer.ID) {
	t.Helper()
	eventually(t, "streams on the new connection", func() bool {
		conns := h.Network().ConnsToPeer(to)
		if len(conns) != 2 {
			return false
		}
		newest := slices.MaxFunc(conns, func(a, b network.Conn) int { return a.Stat().Opened.Compare(b.Stat().Opened) })
		s, err := h.Network().NewStream(t.Context(), to)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Reset() }()
		return s.Conn().ID() == newest.ID()
	})
}

// If the key file becomes invalid, the Keyring keeps the keys that it has.
func TestReload(t *testing.T) {
	path := newKeyFile(t)
	k, err := OpenKeyring(path)
	if err != nil {
		t.Fatal(err)
	}
	if k.reload() {
		t.Error("an unchanged file counts as a change")
	}
	before := k.all()[0].id
	if err := os.WriteFile(path, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	if k.reload() || k.all()[0].id != before {
		t.Error("an invalid file changes the keys")
	}
	text, _ := NewMeshKey()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if !k.reload() || k.all()[0].id == before {
		t.Error("a new key is ignored")
	}
}

// A dialer without a mesh key receives no byte, whatever it sends.
func TestNoAnswerWithoutAMeshKey(t *testing.T) {
	to := newTestHost(t, testKeys(1), multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	_, addr, err := dialArgs(to)
	if err != nil {
		t.Fatal(err)
	}
	for name, send := range map[string][]byte{
		"plaintext greeting": append(append([]byte{}, greeting...), "\x0b/tls/1.0.0\n"...), "noise": bytes.Repeat([]byte{7}, 100),
	} {
		c := dialRaw(t, addr)
		if _, err := c.Write(send); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(io.LimitReader(c, 1<<10)); len(got) > 0 {
			t.Errorf("%s: received %q, %v", name, got, err)
		}
		c.Close()
	}
	c := dialRaw(t, addr)
	defer c.Close()
	other, err := privnet.NewProtectedConn(testKeys(2).keys[0].psk, c)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Write(greeting); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(io.LimitReader(c, 1<<10)); len(got) > 0 {
		t.Errorf("another key: received %q, %v", got, err)
	}
}

// FuzzGreeting checks that no key decrypts a first message that was not encrypted with it.
func FuzzGreeting(f *testing.F) {
	keys := testKeys(1, 2).keys
	f.Add(make([]byte, nonceSize+len(greeting)))
	f.Add(greeting)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, head []byte) {
		if key, ok := keyOf(head, keys); ok {
			t.Errorf("key %s matches %x", key.id, head)
		}
	})
}

func TestWrongKeyErrorMentionsTheMeshKey(t *testing.T) {
	from, to := newTestHost(t, testKeys(1)), newTestHost(t, testKeys(2), multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := connect(ctx, from, to); err == nil || !strings.Contains(err.Error(), "another mesh key?") || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
}
