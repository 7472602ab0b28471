package swarm_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/swarm/swarmtest"
	"github.com/meshd-project/meshd/internal/meshsize"
)

// newNetWithCells returns a network in which a zone of a dozen nodes is large.
func newNetWithCells(size int64) *swarmtest.Net {
	n := swarmtest.New(size)
	n.Config = n.Config.WithSizes(meshsize.Lowered())
	return n
}

// newLargeZone draws a large zone, and perhaps a small one beside it. Some of the nodes may take
// the zone for small, and form no cells.
func newLargeZone(t *rapid.T) *randomMesh {
	draw := func(what string, least, most int) int { return rapid.IntRange(least, most).Draw(t, what) }
	size := int64(draw("MiB", 1, 20)) << 20
	m := &randomMesh{net: newNetWithCells(size)}
	withCells := m.net.Config
	withCells.Cell = draw("cell", 6, 20)
	withoutCells := withCells
	withoutCells.SmallMesh = 1000
	near, far, seeds := draw("near", 12, 24), draw("far", 0, 3), draw("seeds", 0, 1)
	apart := draw("without cells", 0, 1) * draw("how many", 1, near)
	m.logf("%d bytes, cells of %d, %d+%d nodes, %d seeds, %d without cells", size, withCells.Cell, near, far, seeds, apart)
	for i := range near + far {
		m.net.Config = withCells
		if i >= near-apart && i < near {
			m.net.Config = withoutCells
		}
		zone := "a"
		if i >= near {
			zone = "b"
		}
		m.want(t, m.net.Add(zone, i < seeds), time.Duration(draw("ms", 0, 100))*time.Millisecond)
	}
	return m
}

func TestLargeZonesReadOneCopy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newLargeZone(t)
		m.net.Run(2 * time.Minute)
		if m.net.Origin.Sent != m.net.Size {
			t.Errorf("the origin has sent %d bytes", m.net.Origin.Sent)
		}
		m.checkEnd(t)
	})
}

// Whatever happens to scouts and introducers, the other hosts get the blob.
func TestDisturbedLargeZones(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newLargeZone(t)
		for range rapid.IntRange(1, 6).Draw(t, "disturbances") {
			m.disturb(t)
		}
		m.net.Run(6 * time.Minute)
		m.checkEnd(t)
	})
}

// rollOut adds 60 hosts to a zone, which want the blob one after the other.
func rollOut(n *swarmtest.Net) []*swarmtest.Node {
	var hosts []*swarmtest.Node
	for i := range 60 {
		nd := n.Add("a", false)
		hosts = append(hosts, nd)
		n.At(time.Duration(i)*time.Millisecond, func() { nd.Want(n.Size) })
	}
	return hosts
}

func TestDependentsReplaceScoutsThatDie(t *testing.T) {
	n := newNetWithCells(4 * mib)
	n.Origin.Wait = 100 * time.Millisecond
	for _, nd := range rollOut(n)[:20] {
		n.At(70*time.Millisecond, nd.Kill)
	}
	n.Run(3 * time.Second)
	checkPulled(t, n, 1, 1)
}

// Some dependents have only the first hosts as neighbours. They must find others before they race the origin.
func TestDependentsReplaceNeighboursThatHang(t *testing.T) {
	for _, row := range []struct{ name, seedZone string }{{"no seed", ""}, {"a near seed", "a"}, {"a far seed", "b"}} {
		t.Run(row.name, func(t *testing.T) {
			n := newNetWithCells(4 * mib)
			n.Origin.Wait = 100 * time.Millisecond
			if row.seedZone != "" {
				n.Add(row.seedZone, true)
			}
			for _, nd := range rollOut(n)[:20] {
				n.At(70*time.Millisecond, func() { nd.Dead = true }) // nobody is told
			}
			n.Run(5 * time.Second)
			checkPulled(t, n, 1, 1)
		})
	}
}

// Only scouts talk to the arbiters, so nobody has much more to do than the introducer of a cell.
func TestNoHostTalksToItsWholeZone(t *testing.T) {
	n := newNetWithCells(mib)
	partners := map[*swarmtest.Node]map[swarm.PeerID]bool{}
	n.AfterStep = func(nd *swarmtest.Node, ev swarm.Event) {
		if msg, ok := ev.(swarm.Received); ok {
			partners[nd][msg.From] = true
		}
	}
	for range 200 {
		partners[n.Add("a", false)] = map[swarm.PeerID]bool{}
	}
	for _, nd := range n.Nodes() {
		nd.Want(n.Size)
	}
	n.Run(time.Minute)
	checkPulled(t, n, 1, 1)
	for nd, all := range partners {
		if len(all) > 3*n.Config.Cell {
			t.Errorf("%s has heard from %d peers", nd.ID, len(all))
		}
	}
}

// While the origin pauses, the dependents go to the arbiters one after the other. They keep their neighbours.
func TestLateScoutsTakeFewNewNeighbours(t *testing.T) {
	partners := func(pause time.Duration) int {
		n := swarmtest.New(mib)
		n.Origin.Resumes = pause
		pairs := map[[2]swarm.PeerID]bool{}
		n.AfterStep = func(nd *swarmtest.Node, ev swarm.Event) {
			if msg, ok := ev.(swarm.Received); ok {
				pairs[[2]swarm.PeerID{nd.ID, msg.From}] = true
			}
		}
		rollOut(n)
		rollOut(n)
		n.Run(pause + time.Second)
		for _, nd := range n.Nodes() {
			if nd.DoneAt == 0 {
				t.Errorf("%s does not have the blob", nd.ID)
			}
		}
		return len(pairs) / len(n.Nodes())
	}
	if usual, paused := partners(0), partners(20*time.Second); paused > usual*4/3 {
		t.Errorf("the average host has %d partners, and %d without a pause", paused, usual)
	}
}

// A host that pulls alone asks further introducers, and does not wait for those that hang.
func TestHangingIntroducersDelayLittle(t *testing.T) {
	n := newNetWithCells(mib)
	for range 60 {
		n.Add("a", false)
	}
	host, hanging := n.Nodes()[0], 0
	n.AfterStep = func(nd *swarmtest.Node, ev swarm.Event) {
		msg, _ := ev.(swarm.Received)
		if _, joins := msg.Msg.(swarm.Join); joins && n.Now() < time.Millisecond {
			nd.Dead = true // its response is lost, and nobody is told
			hanging++
		}
	}
	host.Want(n.Size)
	n.Run(time.Second)
	if hanging != 2 || host.DoneAt == 0 {
		t.Errorf("%d introducers hang, and the host is done at %v", hanging, time.Duration(host.DoneAt))
	}
}

func TestDependentsReadIfTheOriginRefusesTheScouts(t *testing.T) {
	n := newNetWithCells(4 * mib)
	hosts := rollOut(n)
	refused := map[swarm.PeerID]bool{}
	for _, nd := range hosts[:20] {
		refused[nd.ID] = true
	}
	n.Origin.Fail = swarm.OriginUnauthorized
	n.Origin.FailFor = func(id swarm.PeerID) bool { return refused[id] }
	n.Run(10 * time.Second)
	for _, nd := range hosts[20:] {
		if nd.DoneAt == 0 {
			t.Errorf("%s does not have the blob", nd.ID)
		}
	}
	if n.Origin.Sent != n.Size {
		t.Errorf("the origin has sent %d bytes", n.Origin.Sent)
	}
}

func TestScoutsFindTheOnlyHolderInAnOutage(t *testing.T) {
	n := newNetWithCells(4 * mib)
	holder := n.Add("a", false)
	holder.Want(n.Size)
	var hosts []*swarmtest.Node
	for range 60 {
		hosts = append(hosts, n.Add("a", false))
	}
	const later = 3 * time.Minute // the arbiters and introducers have forgotten the holder
	n.At(later, func() {
		n.Origin.Fail = swarm.OriginUnreachable
		holder.Step(swarm.Held{Digest: n.Digest, Size: n.Size, Have: swarm.FullBitmap(swarm.LayoutOf(n.Size).Pieces())})
		for _, nd := range hosts {
			nd.Want(n.Size)
		}
	})
	n.Run(later + time.Second)
	checkPulled(t, n, 1, 1)
}

// The arbiters turn away every other host. These hosts must not take the leases of another arbiter.
func TestFullArbitersGrantNoSecondCopy(t *testing.T) {
	for _, row := range []struct {
		name   string
		admits func(host int) bool
		within time.Duration
	}{
		{"some hosts get through", func(host int) bool { return host%2 == 1 }, 3 * time.Second},
		{"no host gets through", func(int) bool { return false }, 6 * time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			n := newNetWithCells(40 * mib)
			seed := n.Add("a", true) // the only arbiter of the origin
			n.Origin.Fail = swarm.OriginUnauthorized
			n.Origin.FailFor = func(id swarm.PeerID) bool { return id == seed.ID }
			seed.TurnsAway = map[swarm.PeerID]bool{}
			hosts := rollOut(n)
			for i, nd := range hosts {
				seed.TurnsAway[nd.ID] = !row.admits(i)
			}
			n.Run(row.within)
			seed.Dead = true // it needs no copy
			checkPulled(t, n, 1, 1)
		})
	}
}

// Only an arbiter can tell that the seed is still reading a blob whose size the origin does not tell.
func TestDependentsWaitForASlowBlobOfUnknownSize(t *testing.T) {
	n := newNetWithCells(4 * mib)
	n.Origin.NoSize = true
	n.Origin.Rate = 40e3
	n.Add("a", true)
	for range 16 {
		nd := n.Add("a", false)
		n.At(0, func() { nd.Want(-1) })
	}
	n.Run(3 * time.Minute)
	checkPulled(t, n, 1, 1)
}

// The origin may be silent for the scouts alone, as behind a firewall that drops packets.
func TestDependentsBecomeScoutsWhileTheOriginIsSilent(t *testing.T) {
	n := newNetWithCells(4 * mib)
	n.Origin.Resumes = time.Minute
	claimed := map[swarm.PeerID]bool{}
	n.AfterStep = func(_ *swarmtest.Node, ev swarm.Event) {
		msg, _ := ev.(swarm.Received)
		if claim, ok := msg.Msg.(swarm.Claim); ok && len(claim.Units) > 0 {
			claimed[msg.From] = true
		}
	}
	hosts := rollOut(n)
	n.Run(10 * time.Second)
	if len(claimed) < len(hosts)*9/10 {
		t.Errorf("%d of %d hosts have asked for the lease", len(claimed), len(hosts))
	}
}
