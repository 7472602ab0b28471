package outdated

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/meshd-project/meshd/exchange/wire"
)

type greeting struct {
	to     peer.ID
	asSeed bool
}

// meet connects a guarded host to one that names no protocol, as the nodes of protocol 9 do.
// greeted returns the greetings since its last call.
func meet(t *testing.T, tunnel bool) (self, old host.Host, greeted func() []greeting) {
	net, err := mocknet.FullMeshLinked(2)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { net.Close() })
	self, old = net.Hosts()[0], net.Hosts()[1]
	greetings := make(chan greeting, 100)
	guard := Guard{Host: self, Zone: "east", Tunnel: tunnel, Greet: func(_ context.Context, id peer.ID, asSeed bool) error {
		greetings <- greeting{id, asSeed}
		return nil
	}}
	go guard.Run(t.Context()) //nolint:errcheck // the test fails without greetings
	synctest.Wait()
	if err := net.ConnectAllButSelf(); err != nil {
		t.Fatal(err)
	}
	return self, old, func() (out []greeting) {
		synctest.Wait()
		for len(greetings) > 0 {
			out = append(out, <-greetings)
		}
		return slices.Compact(out)
	}
}

func TestOutdatedPeerIsToldThatTheNodeHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		self, old, greeted := meet(t, false)
		want := []greeting{{to: old.ID()}}
		if got := greeted(); !slices.Equal(got, want) {
			t.Errorf("after the connection: %v", got)
		}
		if got := Peers(self); len(got) != 1 || got[0].ID != old.ID() {
			t.Errorf("outdated peers: %v", got)
		}
		s, err := old.NewStream(t.Context(), self.ID(), "/meshd/swarm/9")
		if err == nil {
			_, err = s.Read(make([]byte, 1))
		}
		if got := greeted(); err == nil || !slices.Equal(got, want) {
			t.Errorf("after a control stream: %v, %v", got, err)
		}
	})
}

func TestSeedWithATunnelDeclinesRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		self, old, greeted := meet(t, true)
		if got := greeted(); !slices.Equal(got, []greeting{{old.ID(), true}}) {
			t.Errorf("greetings: %v", got)
		}
		responses := make(chan []byte, 1)
		old.SetStreamHandler("/meshd/swarm/9", func(s network.Stream) {
			all, _ := io.ReadAll(s)
			responses <- all
		})
		s, err := old.NewStream(t.Context(), self.ID(), "/meshd/swarm/9")
		if err != nil {
			t.Fatal(err)
		}
		frame, err := wire.ReadFrame(bufio.NewReader(s), nil)
		if err != nil {
			t.Fatal(err)
		}
		if card, err := wire.DecodeCard(frame); err != nil || card != (wire.Card{Zone: "east", Seed: true}) {
			t.Errorf("card %+v: %v", card, err)
		}
		_, err = s.Write(unhex("2305" + blob + "01"))
		if err = errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
		if got := <-responses; !bytes.HasSuffix(got, unhex("2306"+blob+"00")) {
			t.Errorf("responses: %x", got)
		}
	})
}
