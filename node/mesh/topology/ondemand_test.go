package topology

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht/gossip"
)

const testProtocol = "/test"

// joinMesh tells a node of members in another zone, of which it wants only the seed.
func (p *testNode) joinMesh(size int) {
	for i := range size {
		p.SetMember(gossip.Member{ID: peer.ID(fmt.Sprint("far", i)), Zone: "b", Seed: i == 0})
	}
	p.host.SetStreamHandler(testProtocol, func(s network.Stream) {
		_, _ = io.Copy(io.Discard, s)
		_ = s.Close()
	})
	time.Sleep(time.Second)
}

func (p *testNode) request(t *testing.T, to *testNode) (network.Stream, error) {
	s, err := p.Host().NewStream(t.Context(), to.host.ID(), testProtocol)
	if err == nil {
		_, err = s.Write([]byte{0})
	}
	return s, err
}

// lastEvent returns "up" or "down".
func (p *testNode) lastEvent(of *testNode) string {
	events := p.eventLog()
	words := strings.Fields(events[:strings.LastIndex(events, of.host.ID().ShortString())])
	return words[len(words)-1]
}

func TestConnectionForARequestClosesInALargeMesh(t *testing.T) {
	for name, row := range map[string]struct {
		dialer, listener int // members that each knows
		protected, stays bool
	}{
		"large mesh":                 {300, 300, false, false},
		"a neighbour in gossip":      {300, 300, true, true},
		"only the listener is large": {100, 300, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ps := startNodes(t, 2, Config{})
				a, b := ps[0], ps[1]
				a.joinMesh(row.dialer)
				b.joinMesh(row.listener)
				a.SetMember(b.member("b"))
				if row.protected {
					a.host.ConnManager().Protect(b.host.ID(), "gossip")
				}
				s, err := a.request(t, b)
				if err != nil {
					t.Fatal(err)
				}
				if time.Sleep(5 * idleTime); s.Conn().IsClosed() {
					t.Fatal("the connection was closed during a request")
				}
				_ = s.Close()
				if time.Sleep(2 * idleTime); s.Conn().IsClosed() == row.stays || a.lastEvent(b) != "up" {
					t.Errorf("closed: %t, and the member is %s", s.Conn().IsClosed(), a.lastEvent(b))
				}
			})
		})
	}
}

func TestMemberIsDownForAWhileAfterAFailedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 2, Config{})
		a, b := ps[0], ps[1]
		a.joinMesh(300)
		a.SetMember(b.member("b"))
		b.stop()
		if _, err := a.request(t, b); err == nil {
			t.Fatal("a stopped node has taken a request")
		}
		for _, want := range []string{"down", "up"} {
			if time.Sleep(minDownTime * 2 / 3); a.lastEvent(b) != want {
				t.Errorf("the member is not %s", want)
			}
		}
	})
}

func TestUnknownPeerIsLocated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ps []*testNode
		ps = startNodes(t, 2, Config{Locate: func(context.Context, peer.ID, []peer.ID) []ma.Multiaddr { return ps[1].host.Addrs() }})
		ps[1].joinMesh(0)
		if _, err := ps[0].request(t, ps[1]); err != nil {
			t.Error(err)
		}
	})
}

func TestWhoConnectsToTheRelaysOfOtherZones(t *testing.T) {
	for name, row := range map[string]struct {
		members int
		role    role
		want    bool
	}{
		"a host among 100":                    {100, role{}, true},
		"a host among 5,000":                  {5000, role{}, false},
		"a relay":                             {5000, role{backbone: true}, true},
		"a host that needs others to forward": {5000, role{unreachable: true}, true},
	} {
		m := idleMap(Config{Zone: "a"})
		m.role = row.role
		for i := range row.members {
			m.SetMember(gossip.Member{ID: peer.ID(fmt.Sprint(i)), Zone: "b", Seed: i == 0, Relay: i == 1})
		}
		if wanted := m.wanted(); !wanted(m.peers["0"]) || wanted(m.peers["1"]) != row.want {
			t.Errorf("%s: wants the seed %t, the relay %t", name, wanted(m.peers["0"]), wanted(m.peers["1"]))
		}
	}
}

func TestStreamOfTheDHTIsInUseOnlyWhileAResponseIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kad = "/meshd/kad/1.0.0"
		ps := startNodes(t, 2, Config{})
		a, b := ps[0], ps[1]
		b.host.SetStreamHandler(kad, func(s network.Stream) {
			time.Sleep(3 * idleTime)
			_, _ = s.Write([]byte{0})
		})
		a.joinMesh(300)
		a.SetMember(b.member("b"))
		s, err := a.Host().NewStream(t.Context(), b.host.ID(), kad)
		if err == nil {
			_, err = a.WatchRequests(s).Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		if time.Sleep(2 * idleTime); !s.Conn().IsClosed() {
			t.Error("the connection stays open")
		}
	})
}
