package dht

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"
)

// onlyOneIsLarge makes node 1 place its records as in a large mesh. The others search with small
// buckets, as all nodes do in their first minute.
func onlyOneIsLarge(i int) Config {
	if i == 1 {
		return Config{Zone: "a", Members: fixedMembers{count: 5000, of: 1}}
	}
	return Config{Zone: "a"}
}

// mustKeep checks how many records the nodes keep together.
func (m *changingMesh) mustKeep(want int) {
	m.t.Helper()
	if records, _ := totals(m.nodes); records != want {
		m.t.Errorf("%d records, want %d", records, want)
	}
}

func TestLargeMeshKeepsThreeCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 24
		m := startChangingMesh(t, size, size, onlyOneIsLarge)
		holder := m.nodes[1]
		provideMany(holder, churnBlobs)
		time.Sleep(10 * time.Second)
		m.mustKeep(2 * churnBlobs * minCopies)
		m.mustFindOneOf(size-1, 1)

		holder.Provide(numbered(churnBlobs))
		holder.Withdraw(numbered(0))
		holder.Withdraw(numbered(1))
		time.Sleep(10 * time.Second)
		m.mustKeep(2 * (churnBlobs - 1) * minCopies)
		before := holder.Stats()
		m.disconnect(1)
		time.Sleep(2 * time.Minute)
		if now := holder.Stats(); now.Placed != before.Placed || now.Failed > 0 {
			t.Errorf("closed connections have caused a round: %+v, before %+v", now, before)
		}

		for i := range size {
			if i != 1 {
				m.nodes[i].leases.apply(holder.host.ID(), update{kind: replace}) // as a restart does
			}
		}
		time.Sleep(2 * repairInterval)
		m.mustKeep(2 * (churnBlobs - 1) * minCopies)
	})
}

func TestLargeMeshReplacesDeadServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 24
		m := startChangingMesh(t, size, size, onlyOneIsLarge)
		provideMany(m.nodes[1], churnBlobs)
		time.Sleep(10 * time.Second)
		var living []*DHT
		for i, n := range m.nodes {
			if n.Stats().Records > 0 {
				m.remove(i)
			} else {
				living = append(living, n)
			}
		}
		time.Sleep(2 * time.Minute)
		if records, _ := totals(living); records < 2*churnBlobs*minCopies {
			t.Errorf("%d records, want at least %d", records, 2*churnBlobs*minCopies)
		}
	})
}

// The servers of a large mesh have no connections to the holders, so they name dead ones too.
func TestSearchFindsTheLivingAmongUnconnectedHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startChangingMesh(t, 3, 3, func(i int) Config { return Config{Zone: fmt.Sprint("z", i)} })
		m.stops[1]()
		m.disconnect(1)
		has := update{kind: change, zone: "z1", add: []position{globalRecord(numbered(0)).at}}
		m.nodes[0].leases.apply(m.hosts[1].ID(), has)
		for i := range 30 {
			m.nodes[0].leases.apply(peer.ID(globalKey(numbered(i)).Hash()), has)
		}
		time.Sleep(time.Second)
		if got := findAll(t, m.nodes[2], numbered(0)); !slices.Equal(got, []peer.ID{m.hosts[1].ID()}) {
			t.Errorf("found %v, want only the living holder", got)
		}
	})
}

// Node 2 neither has records nor anybody in its routing table, as when its zone is cut off.
func TestNeighbourIsFoundWithoutServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startChangingMesh(t, 3, 0, nil)
		holder := []peer.ID{m.hosts[1].ID()}
		m.config = func(int) Config {
			c := onlyOneIsLarge(1)
			c.InZone, c.Neighbours = func(peer.ID) bool { return true }, func() []peer.ID { return holder }
			return c
		}
		for i := range m.hosts {
			m.start(i)
		}
		m.connect(2, 1)
		provide(t, m.nodes[1], numbered(0))
		m.nodes[2].leases.apply(holder[0], update{kind: replace})
		k, _ := m.nodes[2].table.current()
		for _, id := range k.RoutingTable().ListPeers() {
			k.RoutingTable().RemovePeer(id)
		}
		if got := findAll(t, m.nodes[2], numbered(0)); !slices.Equal(got, holder) {
			t.Errorf("found %v", got)
		}
	})
}

func TestServerKnowsTheAddressOfAHolderAsLongAsItsRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startChangingMesh(t, 2, 2, onlyOneIsLarge)
		provide(t, m.nodes[1], numbered(0))
		m.remove(1)
		k, _ := m.nodes[0].table.current()
		k.RoutingTable().RemovePeer(m.hosts[1].ID())
		if time.Sleep(40 * time.Minute); len(m.hosts[0].Peerstore().Addrs(m.hosts[1].ID())) == 0 {
			t.Error("the address is forgotten")
		}
	})
}

func TestLocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startChangingMesh(t, 4, 3, inOneZone)
		target := m.hosts[2].ID()
		for _, first := range [][]peer.ID{{m.hosts[0].ID()}, nil} {
			_ = m.hosts[1].Network().ClosePeer(target)
			m.hosts[1].Peerstore().ClearAddrs(target)
			k, _ := m.nodes[1].table.current()
			k.RoutingTable().RemovePeer(target)
			if got := m.nodes[1].Locate(t.Context(), target, first); len(got) == 0 {
				t.Errorf("no addresses after asking %v first", first)
			}
			time.Sleep(10 * time.Second) // the routing table refills itself, and may dial the target
		}
		if got := m.nodes[1].Locate(t.Context(), m.hosts[3].ID(), nil); got != nil {
			t.Errorf("a host outside of the mesh is at %v", got)
		}
	})
}

// Whatever the size of the mesh, the servers of a key are among the nodes that a search for it
// asks.
func TestServersAreCloseToTheirKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name, size := rapid.String().Draw(t, "name"), rapid.IntRange(0, 5000).Draw(t, "size")
		s := newKeySpace("self", func(id peer.ID) bool { return id[len(id)-1] == '0' })
		for i := range size {
			s.add(contact{server: serverOf(peer.ID(fmt.Sprint(name, i)))})
		}
		at := position(rapid.Uint64().Draw(t, "key"))
		found, servers := s.around(at)
		servers = servers[:min(len(servers), minCopies)]
		near := func(c contact) bool { return s.inZone(c.id) && found.contains(c.at) }
		if slices.ContainsFunc(s.nodes, near) && !slices.ContainsFunc(servers, near) {
			t.Fatal("no server is in our zone")
		}
		if len(servers) != min(size, minCopies) {
			t.Fatalf("%d servers", len(servers))
		}
		for _, c := range servers {
			if n := s.closerThan(c.server, at); n >= smallBucket {
				t.Fatalf("%d nodes are closer than a server", n)
			}
		}
	})
}
