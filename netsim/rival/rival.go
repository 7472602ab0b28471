package rival

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// systems has, for each rival system, the function that makes one of its nodes.
var systems = map[string]func(station) node{
	"direct":       func(st station) node { return newDirect(st) },
	"cdn":          func(st station) node { return newCDNNode(st) },
	"random-swarm": func(st station) node { return newSwarmPeer(st) },
	"tree":         func(st station) node { return newTreePeer(st) },
}

// node is a node of a rival system. Every system has its own type for it, which embeds a station;
// base returns that station.
type node interface {
	vnet.Agent
	base() *station
}

// mesh is all nodes of a rival system in one run, with what they share: the tracker of the random
// swarm and the scheduler of the tree.
type mesh struct {
	*vnet.Engine
	size        int64     // of the image, in bytes
	layers      [][]int64 // by zone: the sizes of those that its hosts lack
	pieceSize   int64
	pieces      int
	stations    []*station
	openPulls   int        // pulls that have not ended
	lastArrival swarm.Time // when the last pull begins
	dead        []bool

	announced   []int32 // nodes that announced themselves to the tracker, in order
	originReady bool    // the rival's own origin has the image
	scheduler   *scheduler
}

// Run simulates a scenario with a rival system. If the run stops early, it returns the result so
// far together with the error. workers is the number of goroutines; 0 is one per processor.
func Run(ctx context.Context, s *spec.Scenario, system string, workers int, progress func(report.Progress)) (*report.Result, error) {
	if err := checkSupported(s); err != nil {
		return nil, err
	}
	s = forRivals(s)
	if system != "direct" && !slices.ContainsFunc(s.Zones, func(z spec.Zone) bool { return z.Seeds > 0 }) {
		return nil, s.FieldError("zones", "%s needs a seed, to read from the registry", system)
	}
	if system != "direct" && slices.ContainsFunc(s.Zones, func(z spec.Zone) bool { return s.Lacks(z.Name) < s.ImageSize() }) {
		return nil, s.FieldError("layers", "%s needs an image that all zones pull and none has a part of", system)
	}
	m := newMesh(s, system)
	m.SetWorkers(workers)
	err := m.play(ctx, time.Duration(s.Limit), progress)
	return m.result(system), err
}

// forRivals returns a scenario without the rate limits that are settings of meshd. The seeds of rivals
// have no clients, so each gets a machine of its own.
func forRivals(s *spec.Scenario) *spec.Scenario {
	free := *s
	free.Zones = slices.Clone(s.Zones)
	for i := range free.Zones {
		free.Zones[i].Limits, free.Zones[i].SeedLimits = spec.Limits{}, spec.Limits{}
		free.Zones[i].Limit = 0
		free.Zones[i].SeparateSeeds()
	}
	return &free
}

// checkSupported refuses a scenario with parts that the models leave out.
func checkSupported(s *spec.Scenario) error {
	for i, f := range s.Faults {
		if f.Stop > 0 || f.StopSeeds > 0 || f.Cut != "" || f.Origin {
			return s.FieldError(fmt.Sprintf("faults[%d]", i), "rivals know kills and slow links only")
		}
	}
	switch {
	case len(s.Liars) > 0:
		return s.FieldError("liars", "rivals do not know liars")
	case len(s.Warm) > 0:
		return s.FieldError("warm", "rivals know baseline.warm only")
	case s.Churn.Rate > 0:
		return s.FieldError("churn", "rivals do not know churn")
	}
	return nil
}

func newMesh(s *spec.Scenario, system string) *mesh {
	t := vnet.NewTopology(s)
	m := &mesh{
		Engine: vnet.NewEngine(t), size: s.ImageSize(), pieceSize: int64(s.Baseline.PieceSize),
		dead: make([]bool, len(t.Nodes)), originReady: s.Baseline.Warm,
	}
	m.pieces = int((m.size + m.pieceSize - 1) / m.pieceSize)
	m.layers = make([][]int64, len(s.Zones))
	for z, zone := range s.Zones {
		for _, l := range s.Layers {
			if !slices.Contains(l.PresentIn, zone.Name) {
				m.layers[z] = append(m.layers[z], slices.Repeat([]int64{int64(l.Size)}, l.Count)...)
			}
		}
	}
	m.Apply = m.applyUpdate
	m.scheduler = newScheduler(m)
	arrivals := vnet.Arrivals(t)
	for i, n := range t.Nodes {
		st := station{
			mesh: m, id: int32(i), isClient: !n.Seed && arrivals[i] != vnet.Never, have: swarm.NewBitmap(m.pieces),
			started: vnet.Never, firstByte: vnet.Never, nextTick: vnet.Never,
		}
		if n.Seed && s.Baseline.Warm {
			st.have, st.count = swarm.FullBitmap(m.pieces), m.pieces
		}
		a := systems[system](st)
		m.Agents[i] = a
		m.stations = append(m.stations, a.base())
		m.Events.Put(vnet.Event{Node: int32(i), Kind: vnet.EventNodeUp})
		if st.isClient {
			m.openPulls++
			m.lastArrival = max(m.lastArrival, arrivals[i])
			m.Events.Put(vnet.Event{At: arrivals[i], Node: int32(i), Kind: vnet.EventPullStarts})
		}
	}
	m.scheduleFaults()
	return m
}

func (m *mesh) scheduleFaults() {
	for _, k := range m.Topo.Strikes() {
		at, node, zone := vnet.PullStart.Add(k.At), int32(k.Node), int32(k.Zone)
		switch k.Harm {
		case vnet.HarmKill:
			m.Schedule(at, func(now swarm.Time) { m.kill(node, now) })
		case vnet.HarmSlow:
			m.ScheduleScaling(k, m.Net.Uplink(node), m.Net.Downlink(node))
		case vnet.HarmPipe:
			m.ScheduleScaling(k, m.Net.PipeIn(zone), m.Net.PipeOut(zone))
		}
	}
}

// kill ends a node. All others learn it after one message delay.
func (m *mesh) kill(i int32, now swarm.Time) {
	if m.dead[i] {
		return
	}
	m.dead[i] = true
	if st := m.stations[i]; st.isClient && st.ended == 0 {
		m.openPulls--
	}
	m.Net.KillNode(i)
	for _, st := range m.stations {
		if !m.dead[st.id] {
			m.Events.Put(vnet.Event{At: now.Add(m.Topo.MessageDelay(i, st.id)), Node: st.id, From: i, Kind: vnet.EventPeerLost})
		}
	}
}

// Updates that nodes make to the state of the mesh.
const (
	updatePullEnded   vnet.UpdateKind = iota // the node's client has the image
	updateOriginReady                        // the rival's own origin has the image
	updateFindParents                        // the node asks the scheduler for parents
	updateAnnounce                           // the node announces itself to the tracker and asks for peers
)

func (m *mesh) applyUpdate(u vnet.Update) {
	switch u.Kind {
	case updatePullEnded:
		m.openPulls--
	case updateOriginReady:
		m.originReady = true
	case updateFindParents:
		m.scheduler.assignParents(u)
	case updateAnnounce:
		m.answerTracker(u)
	}
}

// trackerPeers is the most peers that the tracker returns, as in Kraken.
const trackerPeers = 50

// answerTracker answers an announcement to the tracker with the origins and a random sample of the
// announced nodes, or with nobody as long as no origin has the image.
func (m *mesh) answerTracker(u vnet.Update) {
	if !slices.Contains(m.announced, u.Node) {
		m.announced = append(m.announced, u.Node)
	}
	var peers []int32
	if m.originReady {
		peers = m.Topo.Sample(m.announced, trackerPeers, uint64(u.At)^uint64(u.Node)<<40)
		peers = append(peers, m.Topo.Seeds...)
	}
	m.answer(u, peers)
}

// answer sends a list of nodes to the node that asked the tracker or the scheduler for it. Tracker
// and scheduler are in the first zone.
func (m *mesh) answer(u vnet.Update, nodes []int32) {
	t := m.Topo
	at := u.At.Add(2 * (t.ZoneDelay[t.ZoneOf[u.Node]][0] + time.Duration(t.Scenario.Delays.Process)))
	m.Events.Put(vnet.Event{At: max(at, m.Now), Node: u.Node, Kind: vnet.EventProviders, Msg: nodes})
}

// play runs the simulation until all pulls have ended. It fails with a *report.StalledError if no
// piece moves for vnet.StallTimeout.
func (m *mesh) play(ctx context.Context, limit time.Duration, progress func(report.Progress)) error {
	var last int64
	var lastChange swarm.Time
	calls := 0
	err := m.Run(ctx, swarm.Time(limit), func() (bool, error) {
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if calls++; calls%256 != 0 || m.openPulls == 0 {
			return m.openPulls == 0, nil
		}
		var pieces, reports int64
		for _, st := range m.stations {
			pieces, reports = pieces+st.counts.Pieces, reports+st.reports
		}
		if progress != nil {
			progress(report.Progress{
				Virtual: time.Duration(m.Now), Pieces: pieces, Total: int64(m.pieces) * int64(len(m.Topo.Hosts)), Open: m.openPulls,
			})
		}
		if pieces+reports != last || m.Pending() || m.Now < m.lastArrival {
			last, lastChange = pieces+reports, m.Now
		}
		if m.Now.Sub(lastChange) > vnet.StallTimeout {
			return false, m.stalled(fmt.Sprintf("no piece has moved for %v", vnet.StallTimeout))
		}
		return false, nil
	})
	var stalled *report.StalledError
	if errors.Is(err, vnet.ErrNothingLeft) {
		return m.stalled(err.Error())
	} else if errors.As(err, &stalled) {
		return m.stalled(stalled.Why)
	}
	return err
}

// stalled returns the error of a run that stopped early, with the progress of each host that has
// not finished.
func (m *mesh) stalled(why string) *report.StalledError {
	var waits []string
	for _, st := range m.stations {
		if st.isClient && st.ended == 0 && !m.dead[st.id] {
			waits = append(waits, fmt.Sprintf("%s has %d of %d pieces", m.Topo.Nodes[st.id].Name, st.count, m.pieces))
		}
	}
	return report.NewStalled(time.Duration(m.Now), why, waits)
}

func (m *mesh) result(system string) *report.Result {
	m.Finish()
	s := m.Topo.Scenario
	r := &report.Result{Scenario: s.Name, System: system, Seed: s.Seed, Nodes: len(m.Topo.Nodes), Zones: len(s.Zones), Bytes: m.size}
	var outcomes []report.Outcome
	var c vnet.Counts
	for _, st := range m.stations {
		c.Add(&st.counts)
		if st.isClient {
			outcomes = append(outcomes, report.Outcome{
				Name: m.Topo.Nodes[st.id].Name, Zone: s.Zones[m.Topo.ZoneOf[st.id]].Name, Arrival: st.started.Sub(vnet.PullStart),
				Judged: m.Topo.Judged(st.id), Done: st.ended != 0, Killed: m.dead[st.id],
				Took: st.ended.Sub(st.started), First: st.firstByte.Sub(st.started), End: st.ended.Sub(vnet.PullStart),
			})
		}
	}
	report.SetOutcomes(r, outcomes)
	m.Net.FillResult(r, &c)
	var full []int32
	if s.Baseline.Warm {
		full = m.Topo.Seeds
	}
	report.SetBound(r, m.Topo.Bound(m.Topo.Missing(full...)))
	return r
}
