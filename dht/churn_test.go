package dht

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/e2e/testkit"
)

const churnBlobs = 30

// changingMesh has nodes that a test starts and stops. Node 0 stays, and is the others' entrance.
// The nodes do not learn the number of members, as they do not of other zones.
type changingMesh struct {
	t      *testing.T
	hosts  []host.Host
	config func(i int) Config
	nodes  []*DHT
	stops  []func()
}

// startChangingMesh makes hosts, and starts nodes on the first of them.
func startChangingMesh(t *testing.T, hosts, started int, config func(i int) Config) *changingMesh {
	t.Helper()
	m := &changingMesh{t, simHosts(t, hosts), config, make([]*DHT, hosts), make([]func(), hosts)}
	for i := range started {
		m.start(i)
	}
	time.Sleep(10 * time.Second)
	return m
}

func (m *changingMesh) start(i int) {
	d, err := New(m.hosts[i], m.config(i))
	if err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	m.nodes[i], m.stops[i] = d, sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-done, d.Close()); err != nil {
			m.t.Error(err)
		}
	})
	m.t.Cleanup(m.stops[i])
	if i > 0 {
		m.connect(i, 0)
	}
}

func (m *changingMesh) connect(from, to int) {
	if err := m.hosts[from].Connect(m.t.Context(), peer.AddrInfo{ID: m.hosts[to].ID(), Addrs: m.hosts[to].Addrs()}); err != nil {
		m.t.Fatal(err)
	}
}

func (m *changingMesh) disconnect(i int) {
	for _, c := range m.hosts[i].Network().Conns() {
		c.Close()
	}
}

func (m *changingMesh) restart(i int) {
	m.stops[i]()
	m.disconnect(i)
	time.Sleep(2 * time.Second)
	m.start(i)
}

func (m *changingMesh) remove(i int) {
	m.stops[i]()
	m.hosts[i].Close()
}

// mustFindOneOf checks that a node finds one of the holders for each blob.
func (m *changingMesh) mustFindOneOf(from int, holders ...int) {
	m.t.Helper()
	var searches sync.WaitGroup
	for blob := range churnBlobs {
		searches.Go(func() {
			found := false
			_ = m.nodes[from].Find(m.t.Context(), numbered(blob), func(peers []peer.AddrInfo) {
				for _, p := range peers {
					found = found || slices.ContainsFunc(holders, func(i int) bool { return m.hosts[i].ID() == p.ID })
				}
			})
			if !found {
				m.t.Errorf("node %d finds no living holder of blob %d", from, blob)
			}
		})
	}
	searches.Wait()
}

func inOneZone(int) Config { return Config{Zone: "a"} }

// Nodes 1 to 8 hold the blobs, and all but the first are switched off.
func TestDeadHoldersDoNotHideTheLiving(t *testing.T) {
	for name, row := range map[string]struct {
		living, dead, searcher Config
	}{
		"from another zone":         {Config{Zone: "a"}, Config{Zone: "a"}, Config{Zone: "b"}},
		"in a zone of many holders": {Config{Zone: "a"}, Config{Zone: "a"}, Config{Zone: "a", ZoneAnnouncers: 4}},
		"in another zone":           {Config{Zone: "b"}, Config{Zone: "a"}, Config{Zone: "a"}},
		"dead seeds":                {Config{Zone: "a"}, Config{Zone: "a", Seed: true}, Config{Zone: "b", ZoneAnnouncers: 4}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := startChangingMesh(t, 12, 12, func(i int) Config {
					c := row.searcher
					if i == 1 {
						c = row.living
					} else if i >= 2 && i <= 8 {
						c = row.dead
					}
					c.ZoneAnnouncers = row.searcher.ZoneAnnouncers
					return c
				})
				for _, n := range m.nodes[1:9] {
					provideMany(n, churnBlobs)
				}
				time.Sleep(10 * time.Second)
				for i := 2; i <= 8; i++ {
					m.remove(i)
				}
				time.Sleep(time.Minute)
				m.mustFindOneOf(11, 1)
			})
		})
	}
}

// Node 1 holds the blobs. Its records are in place again long before its next regular round.
func TestRecordsOutliveTheirServers(t *testing.T) {
	testkit.Long(t)
	const size = 20
	for name, row := range map[string]struct {
		hosts  int
		change func(m *changingMesh)
	}{
		"one restart after the other": {size, func(m *changingMesh) {
			for i := 2; i < size; i++ {
				m.restart(i)
			}
		}},
		"new identities": {2*size - 2, func(m *changingMesh) {
			for i := 2; i < size; i++ {
				m.remove(i)
				m.start(size + i - 2)
				time.Sleep(5 * time.Second)
			}
		}},
		"the servers of one record leave": {size, func(m *changingMesh) {
			for i := 2; i < size-1; i++ {
				if m.keeps(m.nodes[i], 1, 0) {
					m.remove(i)
				}
			}
		}},
		"many join": {2 * size, func(m *changingMesh) {
			for i := size; i < 2*size; i++ {
				m.start(i)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := startChangingMesh(t, row.hosts, size, inOneZone)
				provideMany(m.nodes[1], churnBlobs)
				time.Sleep(10 * time.Second)
				row.change(m)
				time.Sleep(90 * time.Second)
				m.mustFindOneOf(row.hosts-1, 1)
				m.mustHaveCopies(1)
			})
		})
	}
}

// keeps reports whether a node names a holder under the global key of a blob.
func (m *changingMesh) keeps(n *DHT, holder, blob int) bool {
	return slices.Contains(n.leases.providers(globalKey(numbered(blob)).Hash(), n.isConnected), m.hosts[holder].ID())
}

// mustHaveCopies checks that most of the nodes that are closest to each record of a holder have it.
func (m *changingMesh) mustHaveCopies(holder int) {
	m.t.Helper()
	living, nodes := new(serverMap), make(map[peer.ID]*DHT)
	for i, h := range m.hosts {
		if len(h.Network().Peers()) > 0 {
			living.add(h.ID())
			nodes[h.ID()] = m.nodes[i]
		}
	}
	for blob := range churnBlobs {
		copies := 0
		closest := assign([]record{globalRecord(numbered(blob))}, living.servers, smallBucket)
		for id := range closest {
			if m.keeps(nodes[id], holder, blob) {
				copies++
			}
		}
		if 2*copies < len(closest) {
			m.t.Errorf("%d of its %d servers know of blob %d", copies, len(closest), blob)
		}
	}
}

// A host that closes connections because it has too many must not be dialed again and again.
func TestServersAreAskedOnlyWithReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startChangingMesh(t, 4, 4, inOneZone)
		provideMany(m.nodes[1], churnBlobs)
		time.Sleep(10 * time.Second)
		step := func(name string, want int64, change func()) {
			t.Helper()
			_, before := totals(m.nodes)
			looks := m.nodes[1].Stats().Looks
			change()
			time.Sleep(time.Minute)
			if _, after := totals(m.nodes); after-before != want || m.nodes[1].Stats().Looks != looks {
				t.Errorf("%s: %d updates, want %d; %+v", name, after-before, want, m.nodes[1].Stats())
			}
		}
		hangUp := func() { _ = m.hosts[2].Network().ClosePeer(m.hosts[1].ID()) }
		step("idle", 0, func() {})
		step("a connection closes", 1, hangUp)
		step("it closes again", 0, hangUp)
		step("the server calls", 1, func() { m.connect(2, 1) })
	})
}

func TestServersNameEachHolderThatIsNotConnected(t *testing.T) {
	s, r := newLeases(Config{}.withDefaults()), globalRecord(numbered(0))
	for _, id := range []peer.ID{"a", "b", "c", "d", "e"} {
		s.apply(id, update{kind: change, add: []position{r.at}})
	}
	named := make(map[peer.ID]int)
	for range 100 {
		for _, id := range s.providers(r.key(""), func(id peer.ID) bool { return id == "a" }) {
			named[id]++
		}
	}
	if len(named) != 5 || named["a"] != 100 {
		t.Errorf("named %v", named)
	}
}
