package topology

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/internal/meshsize"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/ipfs/go-log/v2/writer.(*MirrorWriter).logRoutine"),
	)
}

const latency = 20 * time.Millisecond // one way, between any two hosts

// testNode is a host with a Map, on a simulated network.
type testNode struct {
	*Map
	host host.Host
	stop func()

	mu  sync.Mutex
	log []string // "up ID", "down ID"
}

func (p *testNode) addEvent(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = append(p.log, fmt.Sprintf(format, args...))
}

func (p *testNode) eventLog() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.log, "; ")
}

// startNodes starts n nodes in zone a, each with a Map. Call it within a synctest bubble.
func startNodes(t *testing.T, n int, cfg Config) []*testNode {
	t.Helper()
	hosts, closeNetwork := hosttest.New(t, n, 100, latency)
	var out []*testNode
	for _, h := range hosts {
		p := &testNode{host: h}
		cfg.Zone = "a"
		cfg.Up = func(m Member) { p.addEvent("up %s", m.ID.ShortString()) }
		cfg.Down = func(id peer.ID) { p.addEvent("down %s", id.ShortString()) }
		p.Map = New(h, cfg)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		p.stop = sync.OnceFunc(func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
			h.Close()
		})
		out = append(out, p)
	}
	t.Cleanup(func() {
		for _, p := range out {
			p.stop()
		}
		closeNetwork()
	})
	return out
}

func (p *testNode) member(zone string) gossip.Member {
	return gossip.Member{ID: p.host.ID(), Zone: zone, Addrs: p.host.Addrs(), DataPort: 4}
}

func (p *testNode) memberOf(of *testNode) Member {
	for _, m := range p.Members() {
		if m.ID == of.host.ID() {
			return m
		}
	}
	return Member{}
}

func TestMembersAreConnectedAndMeasured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 3, Config{})
		a, b, c := ps[0], ps[1], ps[2]
		a.SetMember(b.member("a"))
		a.SetMember(c.member("b"))
		if n := a.Connected(); n != 0 || !a.Joining() {
			t.Errorf("%d connected before anything was dialed, joining: %t", n, a.Joining())
		}
		time.Sleep(3 * time.Second)
		if a.Joining() {
			t.Error("still joining although all members are connected")
		}
		if n := a.Connected(); n != 2 {
			t.Fatalf("%d connected, want 2", n)
		}
		for _, p := range []*testNode{b, c} {
			m := a.memberOf(p)
			if d := m.RTT - 2*latency; !m.Connected || d < 0 || d > latency/2 {
				t.Errorf("connected %t, RTT %v, want %v", m.Connected, m.RTT, 2*latency)
			}
			if m.DataAddr == "" || !strings.HasSuffix(m.DataAddr, ":4") {
				t.Errorf("data address %q", m.DataAddr)
			}
		}
		if b.Connected() != 0 || len(b.Members()) != 0 {
			t.Error("a connected peer became a member without gossip")
		}
		b.SetMember(a.member("a"))
		time.Sleep(time.Second)
		if b.Connected() != 1 {
			t.Error("a member that was connected before is not counted")
		}
	})
}

func TestMemberIsReconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 2, Config{})
		a, b := ps[0], ps[1]
		a.SetMember(b.member("a"))
		time.Sleep(2 * time.Second)
		a.host.Network().ClosePeer(b.host.ID())
		time.Sleep(5 * time.Second)
		if a.Connected() != 1 {
			t.Error("not reconnected")
		}
		id := b.host.ID().ShortString()
		if got := a.eventLog(); !strings.Contains(got, "up "+id+"; down "+id+"; up "+id) {
			t.Errorf("events %q", got)
		}
		a.RemoveMember(b.host.ID())
		time.Sleep(time.Second)
		if got := a.eventLog(); !strings.HasSuffix(got, "down "+id) || len(a.Members()) != 0 {
			t.Errorf("after RemoveMember: events %q, members %v", got, a.Members())
		}
	})
}

func TestUnreachableMemberStaysDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 2, Config{})
		a, b := ps[0], ps[1]
		m := b.member("a")
		b.stop()
		a.SetMember(m)
		time.Sleep(10 * time.Minute)
		if got := a.eventLog(); got != "" {
			t.Errorf("events %q", got)
		}
		if a.Joining() {
			t.Error("still joining because of a member that cannot be reached")
		}
		a.Map.mu.Lock()
		defer a.Map.mu.Unlock()
		if e := a.peers[m.ID]; e.failures < 4 || e.failures > 20 {
			t.Errorf("%d dials in ten minutes", e.failures)
		}
	})
}

// idleMap returns a Map whose Run is not called, so that a test can check single decisions.
func idleMap(cfg Config) *Map {
	return &Map{
		cfg: cfg.withDefaults(), self: "self", said: pstoremem.NewPeerMetadata(), wakeups: make(chan struct{}, 1),
		peers: make(map[peer.ID]*entry), past: make(map[peer.ID]Member), coords: newCoordinates("self"),
		active: make(map[peer.ID]*entry),
	}
}

func TestWantedConnections(t *testing.T) {
	count := func(m *Map) (near, far, special int) {
		m.mu.Lock()
		defer m.mu.Unlock()
		w := m.wanted()
		for _, e := range m.peers {
			switch {
			case !w(e):
			case e.member.Seed || e.member.Relay:
				special++
			case e.member.Zone == "a":
				near++
			default:
				far++
			}
		}
		return near, far, special
	}
	fill := func(m *Map, zone string, n int, seeds int) {
		for i := range n {
			m.SetMember(gossip.Member{ID: peer.ID(fmt.Sprint(zone, i)), Zone: zone, Seed: i < seeds})
		}
	}
	for _, row := range []struct {
		name               string
		nearN, farN        int
		near, far, special int
	}{
		{"alone", 0, 0, 0, 0, 0},
		{"small mesh: all", 30, 33, 28, 31, 4},
		{"small zone in a large mesh", 30, 300, 28, 0, 4},
		{"large zone", 300, 300, meshsize.Default().ZoneNeighbours, 0, 4},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := idleMap(Config{Zone: "a"})
			fill(m, "a", row.nearN, 2)
			fill(m, "b", row.farN, 2)
			near, far, special := count(m)
			// Seeds may take the place of other neighbours.
			if near > row.near || near < row.near-2 || far != row.far || special != row.special {
				t.Errorf("%d near, %d far, %d seeds, want %d, %d, %d", near, far, special, row.near, row.far, row.special)
			}
		})
	}
}

// When most of a large zone dies at once, its dead members are known for a long time. The node
// connects to live members in their place.
func TestDeadNeighboursAreReplaced(t *testing.T) {
	m := idleMap(Config{Zone: "a"})
	for i := range 300 {
		m.SetMember(gossip.Member{ID: peer.ID(fmt.Sprint("a", i)), Zone: "a"})
		m.SetMember(gossip.Member{ID: peer.ID(fmt.Sprint("b", i)), Zone: "b", Seed: true})
	}
	for id, e := range m.peers {
		if strings.HasSuffix(string(id), "0") || strings.HasSuffix(string(id), "5") {
			e.connected = true
		} else {
			e.failures = unreachableAfter
		}
	}
	near, far := 0, 0
	w := m.wanted()
	for _, e := range m.peers {
		switch {
		case !e.connected || !w(e):
		case e.member.Zone == "a":
			near++
		default:
			far++
		}
	}
	if near != meshsize.Default().ZoneNeighbours || far != 60 {
		t.Errorf("connected to %d of 60 live neighbours and %d of 60 live seeds, want %d and 60", near, far, meshsize.Default().ZoneNeighbours)
	}
}

func TestDataAddr(t *testing.T) {
	ip := netip.MustParseAddr
	addrs := []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.5/tcp/1"), ma.StringCast("/ip4/10.0.0.6/tcp/1")}
	for _, row := range []struct {
		name string
		e    entry
		want string
	}{
		{"unknown", entry{}, ""},
		{"no data port", entry{known: true}, ""},
		{"named by the member", entry{known: true, path: path{remote: ip("10.0.0.9"), dialed: true}, member: gossip.Member{DataPort: 4, DataHost: "10.0.0.7"}}, "10.0.0.7:4"},
		{"dialed address", entry{known: true, path: path{remote: ip("10.0.0.9"), dialed: true}, member: gossip.Member{DataPort: 4, Addrs: addrs}}, "10.0.0.9:4"},
		{"source address that the member lists", entry{known: true, path: path{remote: ip("10.0.0.6")}, member: gossip.Member{DataPort: 4, Addrs: addrs}}, "10.0.0.6:4"},
		{"source address that it does not list", entry{known: true, path: path{remote: ip("10.0.0.9")}, member: gossip.Member{DataPort: 4, Addrs: addrs}}, "10.0.0.5:4"},
		{"not connected", entry{known: true, member: gossip.Member{DataPort: 4, Addrs: addrs}}, "10.0.0.5:4"},
		{"source address is all we know", entry{known: true, path: path{remote: ip("2001:db8::1")}, member: gossip.Member{DataPort: 4}}, "[2001:db8::1]:4"},
		{"nothing", entry{known: true, member: gossip.Member{DataPort: 4}}, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			if got := row.e.dataAddr(nil); got != row.want {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}

func TestRTTIsMinimumOfWindow(t *testing.T) {
	var e rttSamples
	if e.least() != 0 {
		t.Error("got an RTT without a sample")
	}
	for i := range 3 * rttWindow {
		e.add(time.Duration(10+i), time.Unix(int64(i), 0))
	}
	if e.count != 3*rttWindow || e.last != time.Unix(3*rttWindow-1, 0) {
		t.Errorf("%d rounds, the last at %v", e.count, e.last)
	}
	if got, want := e.least(), time.Duration(10+2*rttWindow); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWhichChangesAreReported(t *testing.T) {
	old := Member{RTT: 100, Connected: true}
	same, slower, faster, moved := old, old, old, old
	same.RTT, slower.RTT, faster.RTT, moved.Zone = 110, 130, 70, "b"
	hasChanged := func(old, now Member) bool { return summaryOf(old).differsFrom(now) }
	got := []bool{hasChanged(old, old), hasChanged(old, same), hasChanged(old, slower), hasChanged(old, faster), hasChanged(old, moved), hasChanged(Member{}, Member{})}
	if want := []bool{false, false, true, true, true, false}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Members send many messages. The loop in Run has work only after those that change something.
func TestOnlyChangesWakeTheLoop(t *testing.T) {
	m := settledMap()
	m.SetMember(memberAt("b", 0.1, 0.1))
	m.update("b", func(e *entry) { e.connected = true })
	m.report(m.peers["b"], true, nil, new(work))
	<-m.wakeups
	for _, row := range []struct {
		g    gossip.Member
		wake bool
	}{{memberAt("b", 0.101, 0.1), false}, {memberAt("b", 0.2, 0.1), true}} {
		m.SetMember(row.g)
		if got := len(m.wakeups) > 0; got != row.wake {
			t.Errorf("woken: %t, want %t", got, row.wake)
		}
	}
}

func TestForwardingThroughAThirdZoneIsADetour(t *testing.T) {
	for zone, want := range map[string]bool{"ours": false, "theirs": false, "third": true} {
		m := idleMap(Config{Zone: "ours"})
		m.SetMember(gossip.Member{ID: "forwarder", Zone: zone})
		m.SetMember(gossip.Member{ID: "peer", Zone: "theirs"})
		m.update("forwarder", func(e *entry) { e.connected = true })
		m.update("peer", func(e *entry) { e.connected, e.path.via = true, "forwarder" })
		var w work
		m.report(m.peers["peer"], true, m.openZones(), &w)
		if len(w.ups) != 1 || w.ups[0].Detour != want {
			t.Errorf("forwarder in zone %s: reported %+v, want Detour %t", zone, w.ups, want)
		}
	}
}
