package gossip

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

func TestTableApply(t *testing.T) {
	now := time.Unix(1000, 0)
	say := func(seq uint64, zone string) presence {
		return presence{Member: Member{ID: testID(1), Zone: zone}, Seq: seq}
	}
	type step struct {
		p      presence
		direct bool
		want   outcome
		zone   string // afterwards; "" = not a member
	}
	bye := say(9, "a")
	bye.Leaving = true
	for _, row := range []struct {
		name  string
		steps []step
	}{
		{"new member", []step{{say(1, "a"), false, updated, "a"}}},
		{"this node", []step{{presence{Member: Member{ID: testID(0), Zone: "x"}, Seq: 5}, false, ignored, ""}}},
		{"newer presence", []step{{say(1, "a"), false, updated, "a"}, {say(2, "a"), false, updated, "a"}}},
		{"older presence", []step{{say(2, "a"), false, updated, "a"}, {say(1, "b"), false, ignored, "a"}}},
		{"changed zone", []step{{say(1, "a"), false, updated, "a"}, {say(2, "b"), false, updated, "b"}}},
		{"hearsay does not change a connected member", []step{{say(1, "a"), true, updated, "a"}, {say(2, "b"), false, updated, "a"}}},
		{"the member itself replaces hearsay", []step{{say(9, "a"), false, updated, "a"}, {say(1, "b"), true, updated, "b"}}},
		{"goodbye", []step{{say(1, "a"), false, updated, "a"}, {bye, false, departed, ""}, {bye, false, ignored, ""}}},
		{"goodbye of a connected member from another node", []step{{say(1, "a"), true, updated, "a"}, {bye, false, departing, "a"}, {bye, false, ignored, "a"}}},
		{"old goodbye", []step{{say(10, "a"), false, updated, "a"}, {bye, false, ignored, "a"}}},
	} {
		t.Run(row.name, func(t *testing.T) {
			tab := table{self: testID(0), members: make(map[peer.ID]*member)}
			for i, s := range row.steps {
				if got := tab.apply(s.p, s.direct, now, 0); got != s.want {
					t.Errorf("step %d: got %d, want %d", i, got, s.want)
				}
				zone := ""
				if m := tab.members[testID(1)]; m != nil {
					zone = m.Zone
				}
				if zone != s.zone {
					t.Errorf("step %d: zone %q, want %q", i, zone, s.zone)
				}
			}
		})
	}
}

func TestCoordinateChanges(t *testing.T) {
	now := time.Unix(1000, 0)
	tab := table{self: testID(0), members: make(map[peer.ID]*member)}
	at := func(seq uint64, x float32) presence {
		return presence{Member: Member{ID: testID(1), Zone: "a", Coord: &Coordinate{Vec: [Dimensions]float32{x}}}, Seq: seq}
	}
	for i, step := range []struct {
		p      presence
		direct bool
		want   outcome
		x      float32
	}{
		{at(1, 0), true, updated, 0},
		{at(2, 0.0003), false, updated, 0.0003},
		{at(4, 0.1), false, updated, 0.1}, // a connected member, reported by another node
		{at(3, 5), false, ignored, 0.1},
	} {
		if got := tab.apply(step.p, step.direct, now, 0); got != step.want {
			t.Errorf("step %d: got %d, want %d", i, got, step.want)
		}
		if got := tab.members[testID(1)].Coord.Vec[0]; got != step.x {
			t.Errorf("step %d: at %v, want %v", i, got, step.x)
		}
	}
	p := at(5, 0)
	p.Inferred = true
	if tab.apply(p, true, now, 0) != updated || !tab.members[testID(1)].Inferred {
		t.Error("the change to an inferred zone was lost")
	}
}

func TestSilentMembersExpire(t *testing.T) {
	now := time.Unix(1000, 0)
	tab := table{self: testID(0), members: make(map[peer.ID]*member)}
	tab.apply(presence{Member: Member{ID: testID(1), Zone: "a"}, Every: 10 * time.Second}, false, now, 34*time.Second)
	tab.apply(presence{Member: Member{ID: testID(2), Zone: "a"}, Every: 10 * time.Second}, false, now, 36*time.Second)
	tab.apply(presence{Member: Member{ID: testID(3), Zone: "a"}, Every: 10 * time.Second}, true, now, 36*time.Second)
	tab.apply(presence{Member: Member{ID: testID(4), Zone: "a"}, Every: 20 * time.Second}, false, now, 36*time.Second) // in a larger mesh
	gone := tab.expire(now, func(id peer.ID) bool { return id == testID(3) })
	if want := []peer.ID{testID(2)}; !slices.Equal(gone, want) {
		t.Errorf("expired %v, want %v", gone, want)
	}
}

func TestNodesAgreeOnRelays(t *testing.T) {
	const n, relays = 40, 4
	var ids []peer.ID
	for i := range n {
		ids = append(ids, testID(i+1))
	}
	chosen := 0
	for _, self := range ids {
		tab := table{self: self, members: make(map[peer.ID]*member)}
		for _, id := range ids {
			tab.apply(presence{Member: Member{ID: id, Zone: "a"}, Seq: 1}, false, time.Time{}, 0)
		}
		tab.apply(presence{Member: Member{ID: testID(999), Zone: "b"}, Seq: 1}, false, time.Time{}, 0)
		if relay, _ := tab.isRelay("a", relays, time.Time{}); relay {
			chosen++
		}
	}
	if chosen != relays {
		t.Errorf("%d nodes consider themselves relays, want %d", chosen, relays)
	}
}

// Some members rank higher than this node but are not connected, because they died or never
// existed. This node waits for them for relayTimeout, and then becomes a relay in their place.
// Members that are connected keep their place.
func TestMissingRelayIsReplaced(t *testing.T) {
	const relays = 2
	now := time.Unix(1000, 0)
	self := testID(1)
	tab := table{self: self, members: make(map[peer.ID]*member)}
	var higher []peer.ID
	for i := 2; len(higher) < relays+1; i++ {
		if id := testID(i); rank("a", id) > rank("a", self) {
			higher = append(higher, id)
			tab.apply(presence{Member: Member{ID: id, Zone: "a", Relay: true}, Seq: 1, Every: time.Hour}, true, now, 0)
		}
	}
	slices.SortFunc(higher, func(a, b peer.ID) int { return cmp.Compare(rank("a", a), rank("a", b)) })
	check := func(after time.Duration, want bool) {
		t.Helper()
		if got, _ := tab.isRelay("a", relays, now.Add(after)); got != want {
			t.Errorf("after %v: relay %t, want %t", after, got, want)
		}
	}
	check(0, false)
	tab.members[higher[0]].Direct = false
	check(0, false)
	check(relayTimeout, false) // the third one is connected
	tab.members[higher[1]].Direct = false
	check(relayTimeout, false)
	check(2*relayTimeout, true)
	tab.members[higher[1]].Direct = true
	check(2*relayTimeout, false)
	tab.members[higher[1]].Direct = false
	check(3*relayTimeout, false) // the wait starts again
	check(4*relayTimeout, true)
}

// If somebody forges a presence with a sequence number far in the future, the member is heard
// again from its next presence on. The same holds for a member whose clock was ahead and is
// corrected.
func TestSequenceNumberFarInTheFuture(t *testing.T) {
	now := time.UnixMilli(1e12)
	tab := table{self: testID(0), members: make(map[peer.ID]*member)}
	for i, step := range []struct {
		seq  uint64
		want outcome
	}{
		{1e12, updated},
		{1 << 62, updated},    // forged
		{1e12 + 1, updated},   // the member
		{1e12 + 1, ignored},   // a duplicate
		{1 << 62, updated},    // its clock is ahead
		{1<<62 + 1, updated},  // still
		{1 << 62, ignored},    // duplicates are still ignored
		{1e12 + 1e6, updated}, // its clock was corrected
		{1e12 + 2e6, updated},
		{1e12, ignored}, // an older message
	} {
		if got := tab.apply(presence{Member: Member{ID: testID(1), Zone: "a"}, Seq: step.seq}, false, now, 0); got != step.want {
			t.Errorf("step %d: got %d, want %d", i, got, step.want)
		}
	}
}

// When the table is full, a peer that connects still gets a place in it: it replaces the member
// that was silent for longest among those that are not connected.
func TestConnectedPeerGetsAPlaceInAFullTable(t *testing.T) {
	now := time.Unix(1000, 0)
	var lost []peer.ID
	cfg := Config{Zone: "a", MemberLost: func(id peer.ID) { lost = append(lost, id) }}.withDefaults()
	g := &Gossip{cfg: cfg, host: hostWithoutConns{}, wakeCallbacks: make(chan struct{}, 1), wakePresence: make(chan struct{}, 1)}
	g.table = table{self: testID(0), members: make(map[peer.ID]*member)}
	for i := range maxMembers {
		g.table.apply(presence{Member: Member{ID: testID(i + 2), Zone: "a"}, Seq: 1}, false, now, time.Duration(i)*time.Second)
	}
	g.applyHello(hello{self: presence{Member: Member{ID: testID(1), Zone: "a"}, Seq: 1}})
	oldest := testID(maxMembers + 1)
	if g.table.members[testID(1)] == nil || g.table.members[oldest] != nil || len(g.table.members) != maxMembers {
		t.Errorf("%d members, the newcomer and the oldest among them: %t, %t",
			len(g.table.members), g.table.members[testID(1)] != nil, g.table.members[oldest] != nil)
	}
	for _, call := range g.callbacks {
		call()
	}
	if len(g.callbacks) != 2 || !slices.Equal(lost, []peer.ID{oldest}) {
		t.Errorf("%d callbacks, lost %v", len(g.callbacks), lost)
	}
}

// hostWithoutConns is a host without connections.
type hostWithoutConns struct{ host.Host }

func (hostWithoutConns) Network() network.Network { return noConns{} }

type noConns struct{ network.Network }

func (noConns) Connectedness(peer.ID) network.Connectedness { return network.NotConnected }

func TestContactsPerZone(t *testing.T) {
	const contactsPerZone = 8
	tab := table{self: testID(0), members: make(map[peer.ID]*member)}
	for i := range 40 {
		tab.apply(presence{Member: Member{ID: testID(i + 1), Zone: "b", Seed: i < 3}, Seq: 1}, false, time.Time{}, 0)
	}
	n := 0
	for id := range tab.members {
		if tab.isContact(id, contactsPerZone) {
			n++
		}
	}
	if want := 3 + contactsPerZone; n != want {
		t.Errorf("%d contacts, want %d", n, want)
	}
}

func TestHoldings(t *testing.T) {
	now := time.Unix(1000, 0)
	h := newHoldings()
	d := testDigest("layer")
	near := func(id peer.ID) (bool, bool) { return id < testID(10), id != testID(5) }
	h.add(testID(11), item{d, true}, now)
	h.add(testID(1), item{d, false}, now)
	h.add(testID(2), item{d, true}, now)
	h.add(testID(5), item{d, true}, now) // no longer a member
	h.add(testID(12), item{d, false}, now)
	want := []peer.ID{testID(2), testID(1), testID(11), testID(12)}
	if got := h.holders(d, now, near); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	want = []peer.ID{testID(2), testID(11)}
	if got := h.holders(d, now.Add(importingTTL+1), near); !slices.Equal(got, want) {
		t.Errorf("after the importers expired: got %v, want %v", got, want)
	}
	if got := h.holders(testDigest("other"), now, near); got != nil {
		t.Errorf("unknown blob: got %v", got)
	}
}

func TestHoldingsAreBounded(t *testing.T) {
	h := newHoldings()
	now := time.Unix(1000, 0)
	d := digest.FromString("popular")
	for i := range 100 {
		h.add(testID(i), item{d, true}, now.Add(time.Duration(i)))
	}
	got := h.holders(d, now, func(peer.ID) (bool, bool) { return true, true })
	if len(got) != maxHolders || !slices.Contains(got, testID(99)) {
		t.Errorf("%d holders kept, want the %d latest", len(got), maxHolders)
	}
	for i := range maxBlobs + 10 {
		h.add(testID(1), item{digest.FromBytes([]byte{byte(i), byte(i >> 8)}), true}, now)
	}
	if n := h.blobs.Len(); n != maxBlobs {
		t.Errorf("%d blobs kept, want %d", n, maxBlobs)
	}
}

func TestPublishedCountExpires(t *testing.T) {
	var s announcements
	now := time.Unix(1000, 0)
	f := announcement{zone: "a", item: item{Digest: testDigest("x")}}
	for want := range 3 {
		if got := s.count(f, now); got != want {
			t.Errorf("count %d, want %d", got, want)
		}
		s.add(f, now)
	}
	if got := s.count(f, now.Add(publishWindow)); got != 3 {
		t.Errorf("one window later: %d, want 3", got)
	}
	if got := s.count(f, now.Add(3*publishWindow)); got != 0 {
		t.Errorf("three windows later: %d, want 0", got)
	}
}
