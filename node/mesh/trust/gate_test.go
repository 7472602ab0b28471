package trust

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/ipfs/go-log/v2/writer.(*MirrorWriter).logRoutine"),
	)
}

func b64(b []byte) string { return base64.StdEncoding.EncodeToString(b) }

func discard([]byte) error { return nil }

func TestGateAdmitsAndRevokes(t *testing.T) {
	key := operator('a')
	self, a, b := newPeer(t), newPeer(t), newPeer(t)
	var saved []byte
	g := NewGate(self, public(key), nil, func(raw []byte) error { saved = raw; return nil })
	if !g.Admits(a) {
		t.Fatal("a new gate does not admit a peer")
	}
	second := sign(t, key, 2, a)
	if err := g.Take(second); err != nil || g.Admits(a) || !g.Admits(b) {
		t.Fatalf("revoked: %v", err)
	}
	for name, row := range map[string]struct {
		raw  []byte
		want error
	}{
		"same list":        {second, ErrOld},
		"older list":       {sign(t, key, 1), ErrOld},
		"another operator": {sign(t, operator('b'), 9), ErrList},
		"invalid list":     {[]byte("x"), ErrList},
	} {
		if err := g.Take(row.raw); !errors.Is(err, row.want) || g.Admits(a) {
			t.Errorf("%s: %v", name, err)
		}
	}
	restarted := NewGate(self, public(key), saved, discard)
	if restarted.Admits(a) || !errors.Is(restarted.Take(sign(t, key, 1)), ErrOld) {
		t.Error("the list was lost in a restart")
	}
	if other := NewGate(self, public(operator('b')), saved, discard); !other.Admits(a) {
		t.Error("applied the saved list of a former operator")
	}
	if nobody := NewGate(self, nil, saved, discard); !nobody.Admits(a) || !errors.Is(nobody.Take(second), ErrNoOperator) {
		t.Error("applied a list without an operator key")
	}
	if err := g.Take(sign(t, key, 3, self)); err != nil || !g.Admits(a) || !g.Admits(self) {
		t.Errorf("peer no longer on the list: %v", err)
	}
	g.Allow([]peer.ID{b})
	if g.Admits(a) || !g.Admits(b) || !g.Admits(self) {
		t.Error("allow list not applied")
	}
	if err := g.Take(sign(t, key, 4, b)); err != nil || g.Admits(b) {
		t.Errorf("allowed and revoked: %v", err)
	}
	g.Allow(nil)
	if !g.Admits(a) || g.Admits(b) {
		t.Error("allow list still applied")
	}
}

// testHost is a host with a running gate.
type testHost struct {
	host.Host
	*Gate
	removed atomic.Int32 // calls of Run's callback
}

func newTestHost(t *testing.T, name byte) *testHost {
	t.Helper()
	var x testHost
	x.Gate = NewGate("", public(operator(name)), nil, discard)
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.ConnectionGater(x.Gate), libp2p.Security(noise.ID, noise.New),
		libp2p.DisableRelay(), libp2p.DisableMetrics(), libp2p.DisableIdentifyAddressDiscovery())
	if err != nil {
		t.Fatal(err)
	}
	x.Host, x.self = h, h.ID()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- x.Run(ctx, h, func(peer.ID) { x.removed.Add(1) }) }()
	t.Cleanup(func() {
		cancel()
		if err := errors.Join(<-done, h.Close()); err != nil {
			t.Error(err)
		}
	})
	eventually(t, "the gate serves streams", func() bool { return slices.Contains(h.Mux().Protocols(), protocolID) })
	return &x
}

func (x *testHost) dial(t *testing.T, to *testHost) error {
	t.Helper()
	return x.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()})
}

var eventually = testkit.Eventually

// A list given to one node reaches all connected nodes, directly or through others, over existing
// and new connections. A revoked peer is disconnected and cannot connect again, whoever dials. A
// node that knows the public key of another operator ignores the list.
func TestRevocationSpreads(t *testing.T) {
	a, b, c, other := newTestHost(t, 'a'), newTestHost(t, 'a'), newTestHost(t, 'a'), newTestHost(t, 'b')
	bad, late := newTestHost(t, 'a'), newTestHost(t, 'a')
	for _, pair := range [][2]*testHost{{a, b}, {b, c}, {b, other}, {c, bad}, {bad, a}} {
		if err := pair[0].dial(t, pair[1]); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Take(sign(t, operator('a'), 5, bad.ID())); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the list", func() bool { return !b.Admits(bad.ID()) && !c.Admits(bad.ID()) })
	eventually(t, "the disconnect", func() bool { return len(bad.Network().Peers()) == 0 })
	if a.removed.Load() == 0 || c.removed.Load() == 0 {
		t.Error("Run did not call removed")
	}
	if err := late.dial(t, c); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the list at a new node", func() bool { return !late.Admits(bad.ID()) })
	for name, err := range map[string]error{"in": bad.dial(t, late), "out": late.dial(t, bad)} {
		if err == nil && late.Network().Connectedness(bad.ID()) == network.Connected {
			t.Errorf("a revoked peer is connected, %s", name)
		}
	}
	if !other.Admits(bad.ID()) {
		t.Error("applied the list of another operator")
	}
	if err := other.dial(t, bad); err != nil {
		t.Errorf("a node with another operator cannot connect: %v", err)
	}
}

// A frame that is longer than any valid list is refused before it is read, and silent peers do not
// block others.
func TestSilentStreamsDoNotBlock(t *testing.T) {
	a, b := newTestHost(t, 'a'), newTestHost(t, 'a')
	if err := a.dial(t, b); err != nil {
		t.Fatal(err)
	}
	s, err := a.NewStream(t.Context(), b.ID(), protocolID)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Reset() //nolint:errcheck
	if _, err := s.Write([]byte{0xff, 0xff, 0xff, 0xff}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Read(make([]byte, 1)); err == nil {
		t.Error("got an answer")
	}
	for range maxStreams + 4 { // silent streams; those beyond the limit are reset
		if s, err := a.NewStream(t.Context(), b.ID(), protocolID); err == nil {
			defer s.Reset()    //nolint:errcheck
			s.Write([]byte{0}) //nolint:errcheck // the peer may have reset it
		}
	}
	if err := b.Take(sign(t, operator('a'), 5)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the list despite silent streams", func() bool { l, _ := a.Revoked(); return l.Serial == 5 })
}
