package topology

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// A host that is gone is remembered for a day, with its name, even if the node restarts its parts
// meanwhile.
func TestGoneHostsAreKeptForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 3, Config{})
		a, b := ps[0], ps[1]
		if err := a.host.Connect(t.Context(), peer.AddrInfo{ID: b.host.ID(), Addrs: b.host.Addrs()}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		agent := p2p.Agent{Version: "v1", Host: "web-1"}
		if err := a.host.Peerstore().Put(b.host.ID(), "AgentVersion", agent.String()); err != nil {
			t.Fatal(err)
		}
		if got := a.Name(b.host.ID()); got != "web-1" {
			t.Errorf("a peer that is no member yet is called %s", got)
		}
		a.SetMember(b.member("a"))
		a.SetMember(ps[2].member("a"))
		time.Sleep(time.Minute)
		b.stop()
		time.Sleep(latency)
		seen := time.Now()
		time.Sleep(10 * time.Minute) // libp2p forgets the agent meanwhile
		a.RemoveMember(b.host.ID())
		synctest.Wait()
		a.Map.mu.Lock()
		if a.peers[b.host.ID()] != nil {
			t.Error("the node would still connect to the host")
		}
		a.Map.mu.Unlock()
		again := New(a.host, Config{Before: a.Map})
		again.SetMember(ps[2].member("a"))
		for _, m := range []*Map{a.Map, again} {
			got := m.Hosts()
			i := 0
			if got[0].ID != b.host.ID() {
				i = 1
			}
			if h := got[i]; len(got) != 2 || !h.Gone || h.Connected || !h.LastSeen.Equal(seen) || h.Agent != agent || m.Name(h.ID) != "web-1" {
				t.Errorf("after minutes: %+v", got)
			}
			if got := m.Members(); len(got) != 1 || got[0].Gone {
				t.Errorf("members: %+v", got)
			}
		}
		time.Sleep(keepPast - time.Since(seen))
		if got := a.Hosts(); len(got) != 1 || got[0].ID != ps[2].host.ID() {
			t.Errorf("a day later: %+v", got)
		}
	})
}

func TestHostThatReturnsIsAMemberAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startNodes(t, 1, Config{})[0]
		m := gossip.Member{ID: "b", Heard: time.Now()}
		a.SetMember(m)
		a.RemoveMember("b")
		a.SetMember(m)
		if got := a.Hosts(); len(got) != 1 || got[0].Gone {
			t.Errorf("%+v", got)
		}
	})
}

func TestLatestGoneHostsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startNodes(t, 1, Config{})[0]
		for i := range maxPast + 1 {
			id := peer.ID(fmt.Sprintf("%04d", i))
			a.SetMember(gossip.Member{ID: id, Heard: time.Now()})
			a.RemoveMember(id)
			time.Sleep(time.Millisecond)
		}
		if got := a.Hosts(); len(got) != maxPast || got[0].ID != "0001" {
			t.Errorf("%d hosts, the first is %s", len(got), got[0].ID)
		}
	})
}

func TestMemberWithoutConnectionWasSeenWhenItLastSpoke(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 2, Config{})
		a, b := ps[0], ps[1]
		m := gossip.Member{ID: b.host.ID(), Heard: time.Now().Add(-time.Minute)}
		a.SetMember(m)
		if got := a.Hosts()[0]; !got.LastSeen.Equal(m.Heard) {
			t.Errorf("last seen %v, want %v", got.LastSeen, m.Heard)
		}
		a.SetMember(b.member("a"))
		time.Sleep(time.Minute)
		if got := a.Hosts()[0]; !got.LastSeen.Equal(time.Now()) {
			t.Errorf("connected, but last seen %v", got.LastSeen)
		}
		b.stop()
		time.Sleep(latency)
		ended := time.Now()
		time.Sleep(time.Minute)
		if got := a.Hosts()[0]; !got.LastSeen.Equal(ended) {
			t.Errorf("last seen %v, was connected at %v", got.LastSeen, ended)
		}
	})
}
