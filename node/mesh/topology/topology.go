package topology

import (
	"context"
	"hash/fnv"
	"net/netip"
	"slices"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/internal/meshsize"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

var log = logging.Logger("meshd/topology")

// Config configures New. A zero value means the default.
type Config struct {
	// Zone is the zone of this node. It stays in effect for the lifetime of the Map.
	Zone string
	// Inferred makes the Map find out the node's zone, because none was configured. Zone is then
	// Undecided or the name found earlier, which is kept unless measurements contradict it.
	Inferred bool
	// Seed says that this node is a seed, to which all members stay connected.
	Seed bool
	// Sizes say when the mesh counts as small or large. Default: meshsize.Default.
	Sizes meshsize.Sizes
	// ZoneWindow is the time between two evaluations of the zone, jittered by a tenth.
	// Default 30 s.
	ZoneWindow time.Duration
	// ZoneChanged is called with the zone that this node should be in, when it was found or has
	// changed. This Map goes on with Config.Zone; the new zone takes effect in the next Map.
	ZoneChanged func(zone string)
	// Before is the Map that this node had before it restarted in another zone. The new Map
	// remembers its hosts as former members.
	Before *Map
	// Up is called when a member can be used, and again when its description has changed.
	Up func(Member)
	// Down is called when a member that was up can no longer be used.
	Down func(peer.ID)
	// Locate searches for the addresses of a peer that is no known member. The members in first are
	// likely to know them. Default: there are none.
	Locate func(ctx context.Context, id peer.ID, first []peer.ID) []ma.Multiaddr
}

func (c Config) withDefaults() Config {
	c.Sizes = c.Sizes.OrDefault()
	if c.ZoneWindow <= 0 {
		c.ZoneWindow = 30 * time.Second
	}
	if c.ZoneChanged == nil {
		c.ZoneChanged = func(string) {}
	}
	if c.Locate == nil {
		c.Locate = func(context.Context, peer.ID, []peer.ID) []ma.Multiaddr { return nil }
	}
	if c.Up == nil {
		c.Up = func(Member) {}
	}
	if c.Down == nil {
		c.Down = func(peer.ID) {}
	}
	return c
}

// Member is a node of the mesh as this node sees it.
type Member struct {
	gossip.Member
	Connected     bool
	OnDemand      bool          // the mesh is large, and this node connects to the member only for requests
	RTT           time.Duration // measured; 0 = not yet
	Rounds        int           // rounds of pings on this connection
	Measured      time.Time     // end of the last round
	Estimate      time.Duration // RTT by coordinates; 0 if unknown or RTT is measured
	EstimateError float64       // relative error of Estimate
	Distrust      bool          // its coordinate contradicts the measured RTT
	DataAddr      string        // IP:port that serves pieces, "" = unknown

	Unreachable bool       // it says that other members cannot dial it
	Via         peer.ID    // the member that forwards the connection, "" = none
	Detour      bool       // for Up only: its pieces have to pass a zone that is neither its own nor ours
	From        netip.Addr // its address on a direct connection, if there is one
	Silent      bool       // it is connected, but does not answer pings
	Failures    int        // dials that have failed since the last direct connection

	Agent    p2p.Agent // host name and version, as soon as the host has said them
	LastSeen time.Time // when it was last connected, or said that it is a member
	Gone     bool      // it is a member no more: see Map.Hosts
	Left     bool      // it is gone, and has said goodbye
}

// Distance is the value to order members by: the measured RTT, or else the estimate plus its
// error, so that a measured member ranks before one that only claims to be near. 0 = unknown.
func (m Member) Distance() time.Duration {
	if m.RTT > 0 {
		return m.RTT
	}
	return m.Estimate + time.Duration(m.EstimateError*float64(m.Estimate))
}

// Map is this node's view of the mesh.
type Map struct {
	cfg     Config
	host    host.Host
	self    peer.ID
	said    peerstore.PeerMetadata // what peers have said about themselves
	wakeups chan struct{}          // capacity 1: the loop has something to do

	// mu guards everything below and the entries.
	mu       sync.Mutex
	peers    map[peer.ID]*entry
	active   map[peer.ID]*entry // the entries of peers for which review may have work
	past     map[peer.ID]Member // former members
	coords   *coordinates
	inferrer zoneInferrer

	role        role
	large       bool // there are at least Sizes.Large members
	chooseAgain bool // the result of wanted may have changed since chooseNeighbours last ran

	entrances []netip.Addr // at which the mesh was found

	nextWindow time.Time // when inferrer runs next; zero before the first
}

// entry is one peer: a member, or another connected peer.
type entry struct {
	id        peer.ID
	weight    uint64        // rendezvous weight for this node, to pick neighbours
	member    gossip.Member // valid if known
	known     bool
	connected bool
	seen      time.Time // end of the last connection
	agent     p2p.Agent // what it has said about itself
	path      path

	wasConnected bool               // a connection that this node wanted has ended
	stopDial     context.CancelFunc // nil unless it is being dialed
	failures     int
	nextDial     time.Time
	protected    bool // this node wants to stay connected to it

	used     time.Time // when its connection was last opened, or seen to carry a request
	awaited  int       // how many responses are awaited; see WatchRequests
	downTime downTime  // after dials for requests have failed
	missing  bool      // a watcher has reported it, and it has not refuted that within refuteTime
	repeatUp time.Time // if set: when to call Config.Up again, although nothing has changed

	pingedAt time.Time // when the running round of pings began; zero if none runs
	missed   int       // rounds in a row without an answer
	nextPing time.Time
	rtts     rttSamples
	strikes  int // measurements that contradicted its coordinate

	dirty  bool    // report has to look at it
	lastUp summary // of the last argument of Config.Up
	isUp   bool    // Config.Up was called, Config.Down was not
}

// newEntry returns an entry for the peer id. Its rendezvous weight depends on id and self, so that
// different nodes choose different neighbours.
func newEntry(self, id peer.ID) *entry {
	h := fnv.New64a()
	h.Write([]byte(self)) //nolint:errcheck // never fails
	h.Write([]byte(id))   //nolint:errcheck
	return &entry{id: id, weight: h.Sum64()}
}

// New returns a map without members. Package gossip feeds it through SetMember and RemoveMember.
func New(h host.Host, cfg Config) *Map {
	m := &Map{
		cfg: cfg.withDefaults(), host: h, self: h.ID(), said: h.Peerstore(),
		wakeups: make(chan struct{}, 1), peers: make(map[peer.ID]*entry), past: make(map[peer.ID]Member),
		coords: newCoordinates(h.ID()), inferrer: zoneInferrer{self: h.ID()}, active: make(map[peer.ID]*entry),
	}
	if cfg.Zone != Undecided {
		m.inferrer.name = cfg.Zone
	}
	if cfg.Before != nil {
		for _, v := range cfg.Before.Hosts() {
			m.remember(v)
		}
	}
	return m
}

// SetMember adds a member or updates its description.
func (m *Map) SetMember(g gossip.Member) {
	if m.refresh(g) {
		return
	}
	m.update(g.ID, func(e *entry) {
		if before, ok := m.past[g.ID]; ok {
			e.agent, e.seen = before.Agent, before.LastSeen
			delete(m.past, g.ID)
		}
		if e.known && !sameAddrs(e.member, g) {
			e.dialSoon()
		}
		e.downTime.noteSign(g.Heard)
		e.noteReport(g.Reported)
		e.member, e.known = g, true
	})
}

// refresh updates a member if the change needs no call of Config.Up, which is true for most
// messages about it. This saves waking the loop in Run for each message, which is too expensive in
// a large mesh. refresh returns false if the loop has to look at the change.
func (m *Map) refresh(g gossip.Member) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := m.peers[g.ID]
	if e == nil || !e.known || !e.isUp || !sameAddrs(e.member, g) || rolesOf(e.member) != rolesOf(g) {
		return false
	}
	if !g.Reported.Equal(e.member.Reported) {
		return false
	}
	e.downTime.noteSign(g.Heard)
	e.member = g
	return !e.lastUp.differsFrom(m.describe(e))
}

func sameAddrs(a, b gossip.Member) bool {
	return slices.EqualFunc(a.Addrs, b.Addrs, ma.Multiaddr.Equal)
}

// RemoveMember removes a member that left or stopped responding.
func (m *Map) RemoveMember(id peer.ID) {
	m.update(id, func(e *entry) {
		// In a large mesh a node hears of most members of other zones by chance, and forgets them again.
		if e.known && (e.member.Zone == m.cfg.Zone || !m.isOnDemand(e)) {
			m.remember(m.describe(e))
		}
		e.known = false
		if e.stopDial != nil {
			e.stopDial()
		}
	})
}

// NoteGoodbye notes that a member that was just removed has left on purpose.
func (m *Map) NoteGoodbye(id peer.ID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v, ok := m.past[id]; ok {
		v.Left = true
		m.past[id] = v
	}
}

// update calls change with the entry of a peer, which it makes if there is none, and wakes the
// loop in Run.
func (m *Map) update(id peer.ID, change func(*entry)) {
	if id == m.self {
		return
	}
	m.mu.Lock()
	e := m.peers[id]
	if e == nil {
		e = newEntry(m.self, id)
		if id > m.self { // let it dial first, in case it has found us too
			e.nextDial = time.Now().Add(dialDelay)
		}
		m.peers[id] = e
	}
	known, roles, reachable := e.known, rolesOf(e.member), e.isReachable()
	change(e)
	if known != e.known || roles != rolesOf(e.member) || reachable != e.isReachable() {
		m.chooseAgain = true
	}
	m.touch(e)
	m.mu.Unlock()
	m.wake()
}

// touch makes the next review look at an entry that has changed. mu is held.
func (m *Map) touch(e *entry) { e.dirty, m.active[e.id] = true, e }

func (m *Map) wake() {
	select {
	case m.wakeups <- struct{}{}:
	default:
	}
}
