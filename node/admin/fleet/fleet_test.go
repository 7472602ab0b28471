package fleet

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/multiformats/go-multiaddr"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

func member(id peer.ID, addrs []multiaddr.Multiaddr, a p2p.Agent) topology.Member {
	return topology.Member{Member: gossip.Member{ID: id, Addrs: addrs}, Agent: a}
}

// open is for tests in which all ports can be reached.
func open(context.Context, topology.Member) string { return "" }

// A host whose ports let nobody in is in trouble, although it answers over a connection of its own. If all are
// closed to the host that asks, it is that one.
func TestClosedPortsAreTrouble(t *testing.T) {
	const both = "TCP ports 65003 and 65004"
	for _, row := range []struct {
		name   string
		closed []string
		want   string // of self, then of the others
	}{
		{"none", []string{"", ""}, "[] [] []"},
		{"one", []string{both, ""}, "[] [" + both + " cannot be reached] []"},
		{"the only other", []string{both}, "[] [" + both + " cannot be reached]"},
		{"all", []string{both, both}, "[cannot connect to " + both + " of any other host] [] []"},
	} {
		var self Host
		hosts := make([]Host, len(row.closed))
		for i, closed := range row.closed {
			hosts[i].closed = closed
		}
		NameClosed(&self, hosts)
		got := []string{fmt.Sprint(self.Trouble)}
		for _, h := range hosts {
			got = append(got, fmt.Sprint(h.Trouble))
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}

// Hosts that do not answer are listed by name.
func TestAskNamesSilentHosts(t *testing.T) {
	net, err := mocknet.FullMeshLinked(4)
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	h := net.Hosts()
	defer Serve(h[1], func(_ context.Context, q Question) Answer {
		return Answer{Host: "new", Day: history.Total{Pulled: 5}, Image: &Share{Blobs: len(q.Blobs)}}
	})()
	defer Serve(h[3], func(context.Context, Question) Answer { return Answer{Host: strings.Repeat("x", maxAnswer)} })()
	var members []topology.Member
	for i, name := range []string{"new", "starting", "endless"} {
		members = append(members, member(h[i+1].ID(), h[i+1].Addrs(), p2p.Agent{Host: name, Version: "v1"}))
	}
	members = append(members, member("gone", nil, p2p.Agent{Host: "gone"}))
	var got []string
	for _, host := range Ask(t.Context(), h[0], members, Question{Blobs: []digest.Digest{"sha256:a"}}, open) {
		got = append(got, fmt.Sprintf("%s: %s", host.Host, host.Silent))
	}
	if want := "new: , starting: does not answer, endless: does not answer, gone: does not answer"; strings.Join(got, ", ") != want {
		t.Errorf("got %s\nwant %s", strings.Join(got, ", "), want)
	}
	if n := len(h[0].Network().Peers()); n != 0 {
		t.Errorf("%d connections are left", n)
	}
}

func answers(n int) []Host {
	hosts := make([]Host, n)
	for i := range hosts {
		hosts[i] = Host{PeerID: peer.ID(fmt.Sprint(i)).String(), Answer: Answer{
			Host: fmt.Sprintf("host-%04d", n-i), Version: fmt.Sprintf("v%d", i%2), Zone: fmt.Sprintf("zone-%d", i%8), Seed: i < 16,
			Day: history.Total{Pulled: 100, Origin: 1}, Month: history.Total{Pulled: 1000}, Image: &Share{Blobs: i % 3, Bytes: int64(i % 3)},
		}}
	}
	hosts[500].Trouble = []string{"a pull failed"}
	hosts[700] = Host{PeerID: "x", Answer: Answer{Host: "dead", Zone: "zone-4"}, Silent: "does not answer"}
	return hosts
}

func TestReportOfThousandHosts(t *testing.T) {
	r := NewReport(answers(1000), &Image{Blobs: 2})
	if r.Answered != 999 || r.Day.Pulled != 99_900 || r.Day.Origin != 999 || r.Month.Pulled != 999_000 {
		t.Errorf("sums: %d answered, %+v, %+v", r.Answered, r.Day, r.Month)
	}
	if r.Image.Complete != 333 || r.Image.Partial != 332 {
		t.Errorf("image: %+v", r.Image)
	}
	if g := r.Zones[4]; len(r.Zones) != 8 || g.Name != "zone-4" || g.Hosts != 125 || g.Seeds != 2 || g.Troubled != 2 || len(r.Versions) != 3 {
		t.Errorf("zone-4: %+v, versions: %+v", g, r.Versions)
	}
	if a, b, c := r.Hosts[0].Host, r.Hosts[1].Host, r.Hosts[2].Host; a != "dead" || b != "host-0500" || c != "host-0008" {
		t.Errorf("first hosts: %s, %s, %s", a, b, c)
	}
}

func BenchmarkReportOfThousandHosts(b *testing.B) {
	for b.Loop() {
		NewReport(answers(1000), nil)
	}
}

// A question closes the connection that it has opened, but not under a pull that has begun to use it.
func TestAskLeavesPullsAlone(t *testing.T) {
	net, err := mocknet.FullMeshLinked(3)
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	h := net.Hosts()
	begun := make(chan struct{})
	h[0].SetStreamHandler("/meshd/swarm/3", func(network.Stream) { close(begun) })
	defer Serve(h[1], func(ctx context.Context, _ Question) Answer {
		s, err := h[1].NewStream(ctx, h[0].ID(), "/meshd/swarm/3")
		if err == nil {
			_, err = s.Write([]byte("x")) // the other host learns of the stream by this
		}
		if err != nil {
			t.Error(err)
			return Answer{}
		}
		<-begun
		return Answer{}
	})()
	defer Serve(h[2], func(context.Context, Question) Answer { return Answer{} })()
	Ask(t.Context(), h[0], []topology.Member{member(h[1].ID(), h[1].Addrs(), p2p.Agent{}), member(h[2].ID(), h[2].Addrs(), p2p.Agent{})}, Question{}, open)
	for i, want := range map[int]network.Connectedness{1: network.Connected, 2: network.NotConnected} {
		if got := h[0].Network().Connectedness(h[i].ID()); got != want {
			t.Errorf("host %d is %s, want %s", i, got, want)
		}
	}
}

// Hosts for which no time was left are not said to be silent.
func TestAskRunsOutOfTime(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := Ask(ctx, nil, []topology.Member{member("late", nil, p2p.Agent{})}, Question{}, open); got[0].Silent != errNotAsked.Error() {
		t.Errorf("%+v", got)
	}
}
