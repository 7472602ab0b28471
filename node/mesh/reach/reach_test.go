package reach

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newHost(t *testing.T) host.Host {
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// A member tries the addresses that the asking node has announced, and says yes only if that node
// itself answers there.
func TestMembersTryOnlyAnnouncedAddresses(t *testing.T) {
	asking, other := newHost(t), newHost(t)
	presence := topology.Member{
		Member:   gossip.Member{ID: asking.ID(), Addrs: []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/10.0.0.1/tcp/1"), multiaddr.StringCast("/ip4/10.0.0.2/tcp/1")}},
		DataAddr: "10.0.0.1:2",
	}
	var mu sync.Mutex // guards what follows
	known, whoAnswers, data := true, asking.ID(), error(nil)
	tried := map[string]bool{}
	r := New(Config{
		Host: other,
		Member: func(id peer.ID) (topology.Member, bool) {
			mu.Lock()
			defer mu.Unlock()
			return presence, known && id == asking.ID()
		},
		Identify: func(_ context.Context, addr string) (peer.ID, error) {
			mu.Lock()
			defer mu.Unlock()
			tried[addr] = true
			if addr == "10.0.0.2:1" {
				return "", errors.New("no route")
			}
			return whoAnswers, nil
		},
		Serves: func(_ context.Context, addr string, _ peer.ID) error {
			mu.Lock()
			defer mu.Unlock()
			tried[addr] = true
			return data
		},
		Strangers: func() []string { return []string{"10.0.0.9"} },
	})
	asker := New(Config{Host: asking})
	defer func() {
		if err := errors.Join(r.Close(), asker.Close()); err != nil {
			t.Error(err)
		}
	}()
	if err := asking.Connect(t.Context(), peer.AddrInfo{ID: other.ID(), Addrs: other.Addrs()}); err != nil {
		t.Fatal(err)
	}
	ask := func(control, dataPort bool) {
		t.Helper()
		a, err := asker.Ask(t.Context(), other.ID())
		if err != nil || a.Control != control || a.Data != dataPort || !slices.Equal(a.Strangers, []string{"10.0.0.9"}) {
			t.Errorf("got %+v, %v, want control %v, data %v", a, err, control, dataPort)
		}
	}
	ask(true, true)
	mu.Lock()
	if len(tried) != 3 || !tried["10.0.0.1:1"] || !tried["10.0.0.2:1"] || !tried["10.0.0.1:2"] {
		t.Errorf("tried %v", tried)
	}
	whoAnswers, data = other.ID(), errors.New("refused")
	mu.Unlock()
	ask(false, false)
	mu.Lock()
	known = false
	mu.Unlock()
	if a, err := asker.Ask(t.Context(), other.ID()); err == nil {
		t.Errorf("who is no member got an answer: %+v", a)
	}
}
