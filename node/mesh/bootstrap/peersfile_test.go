package bootstrap

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/test"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func connectedMember(t *testing.T, name, zone string, seed bool) topology.Member {
	return topology.Member{
		Member:    gossip.Member{ID: test.RandPeerIDFatal(t), Zone: zone, Seed: seed, Addrs: []ma.Multiaddr{ma.StringCast("/ip4/10.1.0.1/tcp/1"), ma.StringCast("/ip4/10.9.0.1/tcp/1")}},
		Connected: true, Agent: p2p.Agent{Host: name}, From: netip.MustParseAddr("10.9.0.1"),
	}
}

func hostsOf(members []Saved) (names []string) {
	for _, m := range members {
		names = append(names, m.Host)
	}
	return names
}

func TestPeersFileKeepsLostMembersForAWeek(t *testing.T) {
	stays, seed, never := connectedMember(t, "stays", "a", false), connectedMember(t, "seed", "a", true), connectedMember(t, "never", "a", false)
	never.Connected = false
	s := newSavedMembers(nil)
	if s.update([]topology.Member{never}, noon); peersText(s.list()) != nil {
		t.Errorf("no member was connected: got %q", peersText(s.list()))
	}
	s.update([]topology.Member{stays, seed, never}, noon)
	for _, step := range []struct {
		name    string
		after   time.Duration
		members []topology.Member
		want    []string
	}{
		{"days later", keepLost - time.Hour, []topology.Member{stays}, []string{"seed", "stays"}},
		{"alone", 3 * keepLost, nil, []string{"seed", "stays"}},
		{"weeks later", 3 * keepLost, []topology.Member{stays}, []string{"stays"}},
	} {
		now := noon.Add(step.after)
		s = newSavedMembers(parsePeers(peersText(s.list()), now)) // a restart
		s.update(step.members, now)
		if got := s.list(); !slices.Equal(hostsOf(got), step.want) || got[0].Addrs[0].String() != "/ip4/10.9.0.1/tcp/1" || len(got[0].Addrs) != 2 {
			t.Errorf("%s: got %+v, want %v with the address in use first", step.name, got, step.want)
		}
	}
}

func TestPeersFileOfAnEarlierReleaseIsRead(t *testing.T) {
	a, b := test.RandPeerIDFatal(t), test.RandPeerIDFatal(t)
	text := "/ip4/10.0.0.1/tcp/1/p2p/" + a.String() + "\n/ip6/fd00::1/tcp/1/p2p/" + a.String() + "\nrubbish\n# member\n/ip4/10.0.0.2/tcp/1/p2p/" + b.String()
	got := parsePeers([]byte(text), noon)
	if len(got) != 2 || got[0].ID != a || len(got[0].Addrs) != 2 || got[1].ID != b || !got[1].Seen.Equal(noon) {
		t.Errorf("got %+v", got)
	}
}

func TestPausesBetweenTriesOfLostMembers(t *testing.T) {
	stays := connectedMember(t, "stays", "a", false)
	for _, row := range []struct {
		name    string
		lost    topology.Member
		away    time.Duration
		foreign bool
		pause   time.Duration
	}{
		{"just lost", connectedMember(t, "", "a", false), time.Minute, false, minPause},
		{"lost for a day", connectedMember(t, "", "a", false), 24 * time.Hour, false, maxPause},
		{"seed", connectedMember(t, "", "a", true), 24 * time.Hour, false, vitalPause},
		{"last of its zone", connectedMember(t, "", "b", false), 24 * time.Hour, false, vitalPause},
		{"another mesh has its address", connectedMember(t, "", "a", true), time.Minute, true, maxPause},
	} {
		t.Run(row.name, func(t *testing.T) {
			s, now := newSavedMembers(nil), noon.Add(row.away)
			s.update([]topology.Member{stays, row.lost}, noon)
			s.update([]topology.Member{stays}, now)
			s.setForeign(row.lost.ID, row.foreign)
			for _, step := range []struct {
				after time.Duration
				want  int
			}{{0, 1}, {row.pause - 1001*time.Millisecond, 0}, {row.pause, 1}} {
				if got := len(s.due(8, now.Add(step.after))); got != step.want {
					t.Errorf("after %v: %d tries, want %d", step.after, got, step.want)
				}
			}
		})
	}
}

func TestWhoIsExpectedAfterARestart(t *testing.T) {
	host := connectedMember(t, "host", "a", false)
	neighbour := connectedMember(t, "other", "b", false) // the same addresses, in another private network
	for _, row := range []struct {
		name     string
		then     []topology.Member
		writeOff bool
		expected bool
	}{
		{"lost", nil, false, true},
		{"another site has its address", []topology.Member{neighbour}, false, true},
		{"installed anew", []topology.Member{connectedMember(t, "host", "a", false)}, false, false},
		{"written off", nil, true, false},
		{"written off, and back", []topology.Member{host}, true, true},
	} {
		b := &Bootstrapper{saved: newSavedMembers(nil)}
		b.saved.update([]topology.Member{host}, noon)
		b.saved.update(nil, noon)
		if row.writeOff {
			b.WriteOff(host.ID, noon)
		}
		b.saved.update(row.then, noon)
		b.saved = newSavedMembers(parsePeers(peersText(b.saved.list()), noon.Add(time.Hour)))
		if got := b.saved.byID[host.ID]; got.Expected != row.expected || b.IsWrittenOff(host.ID) != (row.writeOff && !row.expected) {
			t.Errorf("%s: got %+v", row.name, got)
		}
	}
	if old := parsePeers([]byte("# member 1 a node host\n/ip4/10.0.0.1/tcp/1/p2p/"+host.ID.String()), noon); old[0].Expected {
		t.Error("a member is expected although an earlier release, which noted no goodbyes, has saved it")
	}
}

func TestGoodbyesDoNotPushOutALoss(t *testing.T) {
	s, lost := newSavedMembers(nil), connectedMember(t, "lost", "a", false)
	s.update([]topology.Member{lost}, noon)
	for range 2 * maxSaved {
		m := connectedMember(t, "polite", "b", false)
		s.update([]topology.Member{m}, noon.Add(time.Minute))
		s.update([]topology.Member{{Member: m.Member, Gone: true, Left: true}}, noon.Add(time.Minute))
	}
	if got := s.byID[lost.ID]; got == nil || !got.Expected {
		t.Errorf("got %+v", got)
	}
}

func TestGoodbyeCountsUntilTheMemberIsBack(t *testing.T) {
	there := connectedMember(t, "", "a", false)
	silent := topology.Member{Member: there.Member, Gone: true}
	left := topology.Member{Member: there.Member, Gone: true, Left: true}
	s := newSavedMembers(nil)
	for _, step := range []struct {
		name       string
		members    []topology.Member
		lost, left bool
	}{
		{"connected", []topology.Member{there}, false, false},
		{"goodbye", []topology.Member{left}, true, true},
		{"known from the file only", nil, true, true},
		{"back", []topology.Member{there}, false, false},
		{"gone without a word", []topology.Member{silent}, true, false},
	} {
		s = newSavedMembers(parsePeers(peersText(s.list()), noon)) // a restart
		s.update(step.members, noon)
		if got := s.list()[0]; got.Lost != step.lost || got.Left != step.left {
			t.Errorf("%s: got %+v", step.name, got)
		}
	}
}
