package vnet

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Network carries transfers as flows over links of fixed capacity, which they share max-min fairly
// at every moment. One goroutine runs it window by window, in parallel with the agents.
type Network struct {
	topo     *Topology
	solver   *solver
	flows    []Flow // indexed as in the solver
	progress []flowProgress
	// cancelled has the keys of flows whose command to stop came before their command to start.
	// That can happen because slow start delays the command to start.
	cancelled map[uint64]bool
	kept      map[pieceAt]int64 // proven bytes of pieces whose transfer was stopped; the next transfer resumes there
	dead      []bool            // killed nodes
	endings   []ending          // heap of the flows that have a rate, by the end of their current stretch
	commands  *calendar[Command]
	order     []*Command // buffer of run
	now       swarm.Time
	width     swarm.Time
	out       []Event
	reporting bool // a command reportFlows is waiting

	caps    []float64 // capacity of each link
	scale   []float64 // factor on each link's capacity, from faults
	widest  []float64 // highest capacity that each link has had
	blocked []int     // number of faults that block the link
	traffic traffic

	credits     []credit // by node
	openCredits []*credit
}

// Command starts or stops a flow at a given time.
type Command struct {
	At  swarm.Time
	Op  CommandOp
	Key uint64
	Flow
}

// CommandOp is what a Command does.
type CommandOp uint8

const (
	StartFlow   CommandOp = iota
	StopFlow              // up to Size more bytes have left the sender, and are lost
	ExtendFlow            // its sender has got more of an arriving piece: all up to Size
	AllowBytes            // the node Dst may take Size bytes from outside its zone, for the time PassTime
	checkFlow             // end it if it still waits for more than the first Size bytes of an arriving piece
	reportFlows           // tell the receivers of all slow flows how far these are
)

// Flow is a transfer in parts of equal size; the last may be shorter. A part is a piece. A
// transfer between nodes has one part, a response of the registry many.
type Flow struct {
	Src, Dst int32 // Src is OriginNode for the registry
	PartSize int64
	Size     int64 // of all parts
	MaxRate  float64
	Block    int64 // the receiver can pass the piece on in blocks of this size; 0: only as a whole
	// PassTime applies to a response of the registry. After the first part, the receiver passes a
	// part on while it arrives only if the part before took at least this long.
	PassTime time.Duration
	Blob     int32
	Piece    uint32 // of the current part
	Attester int32  // of the piece: see Event
	Flags    uint8  // of the piece

	Key uint64 // unique in the run

	via    int32      // the node that forwards it, or noForwarder
	live   bool       // the flow is under way
	began  swarm.Time // start of the current stretch
	sent   int64      // bytes of the stretches that are complete
	part   part       // the current one
	stored swarm.Time // when the receiver has stored the parts that are complete

	// A flow moves its parts in stretches, see nextStretch. A stretch is a whole part unless the
	// piece is passed on while it arrives.
	stretch   int64
	from      int64 // bytes of the piece that an earlier flow has brought
	ready     int64 // bytes that the sender has, if it is still receiving the piece
	waits     bool  // the flow has sent all of that, and waits for more
	followed  bool  // the receiver is sending the piece on already
	duplicate bool  // another flow has brought the whole piece
}

// part is the part of a flow that is under way.
type part struct {
	off   int64      // in the flow
	began swarm.Time // when the one before it was complete
	whole bool       // the receiver does not pass it on before all of it is there
	told  int64      // bytes of it that the receiver was told of
}

// nextPart begins the next part of a response.
func (fl *Flow) nextPart(now swarm.Time) {
	fl.part = part{off: fl.sent, began: now, whole: now.Sub(fl.part.began) < fl.PassTime}
	fl.Piece++
	fl.followed = false
}

// flowProgress is the state of a flow that changes whenever its rate does.
type flowProgress struct {
	left  float64 // bytes of the current stretch that were missing at the time last
	rate  float64
	last  swarm.Time
	drawn float64 // bytes of the current stretch that are already in the series of shared links
	place int32   // index in endings; -1: none
}

// ending is the time at which the current stretch of a flow will be complete.
type ending struct {
	at   swarm.Time
	key  uint64
	flow int32
}

// OriginNode is the Src of flows from the registry.
const OriginNode = -1

// Never is a time after the end of every run.
const Never = swarm.Time(math.MaxInt64)

func newNetwork(t *Topology, width swarm.Time) *Network {
	n, z := len(t.Nodes), len(t.Scenario.Zones)
	net := &Network{
		topo: t, solver: newSolver(2*n + 2*z + 1 + z*z + 2*n + 1), cancelled: map[uint64]bool{}, kept: map[pieceAt]int64{}, width: width,
		commands: newCalendar(width, func(c *Command) swarm.Time { return c.At }),
	}
	net.solver.tolerance = float64(t.Scenario.Network.Tolerance)
	net.caps = make([]float64, len(net.solver.links))
	net.scale, net.blocked = make([]float64, len(net.caps)), make([]int, len(net.caps))
	for i := range net.caps {
		net.caps[i], net.scale[i] = math.Inf(1), 1
	}
	for i, nd := range t.Nodes {
		net.caps[net.Uplink(int32(i))], net.caps[net.Downlink(int32(i))] = nd.Up, nd.Down
		if nd.OriginLimit > 0 {
			net.caps[net.originLimit(int32(i))] = nd.OriginLimit
		}
	}
	for i, zone := range t.Scenario.Zones {
		net.caps[net.PipeOut(int32(i))], net.caps[net.PipeIn(int32(i))] = float64(zone.Out), float64(zone.In)
	}
	for _, p := range t.Scenario.WAN.Pairs {
		if p.Rate > 0 {
			a, b := int32(t.Scenario.ZoneIndex(p.A)), int32(t.Scenario.ZoneIndex(p.B))
			net.caps[net.pairPipe(a, b)], net.caps[net.pairPipe(b, a)] = float64(p.Rate), float64(p.Rate)
		}
	}
	net.caps[net.OriginEgress()] = float64(t.Scenario.Origin.Egress)
	if p := t.Scenario.Processors; p.Count > 0 {
		net.caps[net.processors()] = float64(p.Count) * float64(p.Rate) * (1 + float64(t.Scenario.Network.Overhead))
	}
	for l := range net.caps {
		net.caps[l] /= 1 + float64(t.Scenario.Network.Overhead)
		net.solver.setCap(int32(l), net.caps[l])
	}
	net.widest = slices.Clone(net.caps)
	net.blockCredits()
	net.dead = make([]bool, n)
	net.traffic = newTraffic(t, len(net.caps))
	return net
}

// Uplink and the functions below return the index of a link.
func (net *Network) Uplink(node int32) int32 { return 2 * node }

func (net *Network) Downlink(node int32) int32 { return 2*node + 1 }

func (net *Network) PipeOut(zone int32) int32 { return int32(2*len(net.topo.Nodes)) + 2*zone }

func (net *Network) PipeIn(zone int32) int32 { return net.PipeOut(zone) + 1 }

func (net *Network) OriginEgress() int32 {
	return int32(2*len(net.topo.Nodes) + 2*len(net.topo.Scenario.Zones))
}

func (net *Network) pairPipe(from, to int32) int32 {
	return net.OriginEgress() + 1 + from*int32(len(net.topo.Scenario.Zones)) + to
}

// originLimit returns the index of the link that stands for a node's limit on reads from the registry.
func (net *Network) originLimit(node int32) int32 {
	return net.processors() - int32(len(net.topo.Nodes)) + node
}

// processors returns the index of the link that stands for the processors of all nodes: each byte
// needs some of their time.
func (net *Network) processors() int32 { return int32(len(net.caps) - 1) }

// Path appends the links between src and dst to the list links, in the order in which bytes cross
// them.
func (net *Network) Path(links []int32, src, dst int32) []int32 {
	via, _ := net.forwarder(src, dst)
	return net.pathVia(links, src, via, dst)
}

// pathVia is Path with a given forwarder, which may be noForwarder.
func (net *Network) pathVia(links []int32, src, via, dst int32) []int32 {
	if via != noForwarder {
		links, src = append(net.linksToZone(links, src, via), net.Downlink(via)), via
	}
	links = net.linksToZone(links, src, dst)
	if !math.IsInf(net.topo.ZoneLimit(src, dst), 1) {
		links = append(links, net.creditLink(dst))
	}
	if !math.IsInf(net.caps[net.processors()], 1) {
		links = append(links, net.processors())
	}
	return append(links, net.Downlink(dst))
}

// linksToZone appends the links from src into the zone of dst.
func (net *Network) linksToZone(links []int32, src, dst int32) []int32 {
	to := net.topo.Nodes[dst].Zone
	from := net.topo.OriginZone
	if src == OriginNode {
		links = append(links, net.OriginEgress())
		if net.topo.Nodes[dst].OriginLimit > 0 {
			links = append(links, net.originLimit(dst))
		}
	} else {
		links = append(links, net.Uplink(src))
		from = net.topo.Nodes[src].Zone
	}
	if from != to {
		if from >= 0 {
			links = append(links, net.PipeOut(from))
			if !math.IsInf(net.caps[net.pairPipe(from, to)], 1) {
				links = append(links, net.pairPipe(from, to))
			}
		}
		links = append(links, net.PipeIn(to))
	}
	return links
}

// ScaleLink multiplies the capacity of a link by a factor, from the next window on.
func (net *Network) ScaleLink(l int32, by float64) {
	net.scale[l] *= by
	net.widest[l] = max(net.widest[l], net.Capacity(l))
	net.updateCapacity(l)
}

// BlockLink adds a block to a link if by is 1, and removes one if by is -1. Nothing passes the
// link until all its blocks are removed.
func (net *Network) BlockLink(l int32, by int) {
	net.blocked[l] += by
	net.updateCapacity(l)
}

func (net *Network) updateCapacity(l int32) {
	cap := net.Capacity(l)
	if net.blocked[l] > 0 {
		cap = 0
	}
	net.solver.setCap(l, cap)
}

// Capacity returns how many bytes per second a link can carry when it is not blocked.
func (net *Network) Capacity(l int32) float64 { return net.caps[l] * net.scale[l] }

// next returns the time of the next command or of the next end of a stretch, whichever is earlier.
func (net *Network) next() (swarm.Time, bool) {
	at, ok := Never, false
	if w, some := net.commands.next(); some {
		at, ok = swarm.Time(w)*net.width, true
	}
	if len(net.endings) > 0 && net.endings[0].at < at {
		at, ok = net.endings[0].at, true
	}
	if _, end := net.firstCredit(); end < at {
		at, ok = end, true
	}
	return at, ok
}

// run simulates the network up to the end of window w. It collects the events for the agents in
// net.out.
func (net *Network) run(w int64) {
	end := swarm.Time(w+1) * net.width
	cmds := net.commands.take(w)
	net.order = sortInto(net.order, cmds, func(a, b *Command) int { return cmp.Compare(a.At, b.At) })
	left := net.order
	net.updateRates() // for faults since the last window
	for {
		at, cmd := Never, false
		if len(net.endings) > 0 {
			at = net.endings[0].at
		}
		if len(left) > 0 && left[0].At < at {
			at, cmd = left[0].At, true
		}
		credit, creditEnd := net.firstCredit()
		if min(at, creditEnd) >= end {
			break
		}
		net.now = max(net.now, min(at, creditEnd))
		switch {
		case creditEnd < at:
			net.closeCredit(credit)
		case cmd:
			net.execute(left[0])
			left = left[1:]
		default:
			net.stretchEnded(net.endings[0].flow)
		}
		net.updateRates()
	}
	for _, c := range left {
		net.execute(c)
		net.updateRates()
	}
	net.commands.release(cmds)
	net.now = max(net.now, end)
}

func (net *Network) execute(c *Command) {
	switch c.Op {
	case reportFlows:
		net.reportProgress()
		return
	case AllowBytes:
		net.openCredit(c.Dst, c.Size, c.PassTime)
		return
	case ExtendFlow:
		if i := net.findFlow(c.Src, c.Key); i >= 0 {
			net.extend(i, c.Size)
		}
		return
	case checkFlow:
		if i := net.findFlow(c.Src, c.Key); i >= 0 {
			net.endIfStalled(i, c.Size)
		}
		return
	case StopFlow:
		if i := net.findFlow(c.Src, c.Key); i >= 0 {
			net.stopFlow(i, c.Size)
		} else {
			net.cancelled[c.Key] = true
		}
		return
	}
	if len(net.cancelled) > 0 && net.cancelled[c.Key] {
		delete(net.cancelled, c.Key)
		return
	}
	fl := c.Flow
	if net.dead[fl.Dst] || fl.Src != OriginNode && net.dead[fl.Src] {
		return
	}
	via, ok := net.forwarder(fl.Src, fl.Dst)
	if !ok {
		return // the request times out
	}
	fl.Key, fl.began, fl.live, fl.via = c.Key, net.now, true, via
	fl.part.began, fl.part.whole = net.now, fl.Flags&FlagWhole != 0
	net.resume(&fl)
	var links [maxPath]int32
	i := net.solver.add(net.pathVia(links[:0], fl.Src, via, fl.Dst), fl.MaxRate)
	for int(i) >= len(net.flows) {
		net.flows, net.progress = append(net.flows, Flow{}), append(net.progress, flowProgress{})
	}
	net.flows[i] = fl
	net.progress[i] = flowProgress{place: -1}
	if fl.Block > 0 || fl.Flags&FlagArriving != 0 {
		net.follow(i)
	}
	net.beginStretch(i)
	net.scheduleReport()
	net.askForCredit(fl.Dst)
	if fl.Src >= 0 {
		net.emit(Event{At: net.now.Add(net.topo.OneWay(fl.Src, fl.Dst)), Node: fl.Dst, From: fl.Src, Kind: EventPieceStarted, Xfer: fl.Key})
	}
	if fl.Size == 0 {
		net.setEnd(i, net.now)
	}
}

// findFlow returns the index of the flow from src that has the given key, or -1 if there is none.
func (net *Network) findFlow(src int32, key uint64) int32 {
	l := net.OriginEgress()
	if src != OriginNode {
		l = net.Uplink(src)
	}
	for _, c := range net.solver.links[l].flows {
		if net.flows[c.flow].Key == key {
			return c.flow
		}
	}
	return -1
}

// updateRates lets the solver compute new rates, and sets them for the flows whose rate changed.
func (net *Network) updateRates() {
	if len(net.solver.queue) == 0 && len(net.solver.touched) == 0 {
		return
	}
	for _, i := range net.solver.solve() {
		net.setRate(i, net.solver.rate(i))
	}
	net.countCredits()
}

// setRate changes the rate of a flow from now on.
func (net *Network) setRate(i int32, rate float64) {
	net.settle(i)
	net.progress[i].rate = rate
	net.scheduleEnd(i)
}

// settle records what a flow has moved since its rate last changed.
func (net *Network) settle(i int32) {
	p := &net.progress[i]
	moved := min(p.rate*net.now.Sub(p.last).Seconds(), p.left)
	if moved > 0 && (net.flows[i].Src == OriginNode || net.solver.flows[i].n > 2) { // over a shared link
		net.traffic.draw(net, i, moved)
		p.drawn += moved
	}
	p.left, p.last = p.left-moved, net.now
}

// scheduleEnd computes when the current stretch of a flow will be complete at its present rate,
// and puts that time into the heap endings.
func (net *Network) scheduleEnd(i int32) {
	p := &net.progress[i]
	end := Never
	switch {
	case net.flows[i].waits: // until ExtendFlow
	case p.left <= 0:
		end = net.now
	case p.rate > 0:
		if d := math.Ceil(p.left / p.rate * 1e9); d < 1e15 {
			end = net.now.Add(time.Duration(d))
		}
	}
	net.setEnd(i, end)
}

// stretchEnded counts a complete stretch, reports what it completes to the agents, and begins the
// next.
func (net *Network) stretchEnded(i int32) {
	fl := &net.flows[i]
	n := fl.stretch
	fl.sent += n
	net.traffic.add(net, i, n)
	switch {
	case fl.Src == OriginNode && (fl.sent >= fl.Size || fl.sent >= fl.part.off+fl.PartSize):
		net.reportOriginPart(fl, fl.sent-fl.part.off)
		fl.nextPart(net.now)
	case fl.sent >= fl.Size:
		net.markDuplicates(fl)
		net.reportPeerPart(fl)
	case fl.Block > 0:
		net.passOn(fl)
	}
	if fl.sent >= fl.Size {
		net.removeFlow(i)
		return
	}
	net.beginStretch(i)
}

// reportOriginPart reports a part of n bytes of a response, and the end of the response after its
// last part. Parts are stored in order: a short one does not overtake the one before it.
func (net *Network) reportOriginPart(fl *Flow, n int64) {
	at := max(net.now.Add(net.topo.OriginDelay(fl.Dst)+net.topo.storeTime(n)), fl.stored)
	fl.stored = at
	net.emit(Event{At: at, Node: fl.Dst, Kind: EventOriginPiece, Blob: fl.Blob, Piece: fl.Piece, Xfer: fl.Key, Flags: fl.Flags})
	if fl.sent >= fl.Size {
		net.emit(Event{At: at, Node: fl.Dst, Kind: EventOriginDone, Blob: fl.Blob, Xfer: fl.Key})
	}
}

func (net *Network) reportPeerPart(fl *Flow) {
	net.emit(Event{At: net.now, Node: fl.Src, From: fl.Dst, Kind: EventUploadEnded, Xfer: fl.Key, Flags: FlagOK})
	net.emit(Event{
		At: net.now.Add(net.topo.OneWay(fl.Src, fl.Dst) + net.topo.storeTime(fl.Size)), Node: fl.Dst, From: fl.Src,
		Kind: EventPieceArrived, Blob: fl.Blob, Piece: fl.Piece, Xfer: fl.Key, Attester: fl.Attester, Flags: fl.Flags,
	})
}

// emit sends an event to an agent. It arrives in the next window at the earliest: the agent may be
// running already.
func (net *Network) emit(e Event) {
	e.At = max(e.At, net.now.Add(time.Duration(net.width)))
	net.out = append(net.out, e)
}

// stopFlow ends a flow early. The bytes of its current part count as wasted, except those that the
// receiver keeps. The parameter lost is how many more bytes may have left the sender without
// arriving; they count as wasted too. They lay in buffers and took no time on a link, so they are
// part of the totals but not of a link's load.
func (net *Network) stopFlow(i int32, lost int64) {
	moved := net.movedBytes(i)
	if moved > 0 {
		net.traffic.add(net, i, moved)
	}
	lost = min(lost, net.flows[i].Size-net.flows[i].sent-moved)
	net.traffic.count(net, i, lost)
	moved += lost
	if fl := &net.flows[i]; fl.Src != OriginNode {
		moved += fl.sent - fl.from
		moved -= net.keepBlocks(fl, fl.from+moved)
	}
	net.traffic.wasted += moved
	net.removeFlow(i)
}

// movedBytes returns how many bytes of its current stretch a flow has moved so far.
func (net *Network) movedBytes(i int32) int64 {
	p := &net.progress[i]
	left := p.left - p.rate*net.now.Sub(p.last).Seconds()
	return max(net.flows[i].stretch-int64(math.Ceil(max(left, 0))), 0)
}

func (net *Network) removeFlow(i int32) {
	net.setEnd(i, Never)
	net.flows[i].live = false
	net.solver.remove(i)
}

// StopAll stops and returns all flows over a link.
func (net *Network) StopAll(l int32) []Flow {
	var stopped []Flow
	for len(net.solver.links[l].flows) > 0 {
		i := net.solver.links[l].flows[0].flow
		stopped = append(stopped, net.flows[i])
		net.stopFlow(i, 0)
	}
	return stopped
}

// KillNode stops and returns all flows from, to and through a node. Later commands to start
// flows from or to that node have no effect.
func (net *Network) KillNode(node int32) []Flow {
	net.dead[node] = true
	return append(net.StopAll(net.Uplink(node)), net.StopAll(net.Downlink(node))...)
}

// countUnfinished counts what the flows under way have moved at the end of a run.
func (net *Network) countUnfinished() {
	for i := range net.flows {
		if net.flows[i].live {
			if moved := net.movedBytes(int32(i)); moved > 0 {
				net.traffic.add(net, int32(i), moved)
			}
		}
	}
}

// before is the order of the heap Network.endings: by time, then by key, so that simultaneous
// endings have a fixed order.
func (e *ending) before(o *ending) bool { return e.at < o.at || e.at == o.at && e.key < o.key }

// setEnd sets when the current stretch of a flow will be complete. With Never the flow leaves the
// heap.
func (net *Network) setEnd(i int32, at swarm.Time) {
	place := net.progress[i].place
	switch {
	case at == Never && place < 0:
	case at == Never:
		last := len(net.endings) - 1
		moved := net.endings[last]
		net.endings = net.endings[:last]
		net.progress[i].place = -1
		if int(place) < last {
			net.placeEnding(place, moved)
		}
	case place < 0:
		net.endings = append(net.endings, ending{})
		net.placeEnding(int32(len(net.endings)-1), ending{at, net.flows[i].Key, i})
	default:
		net.placeEnding(place, ending{at, net.flows[i].Key, i})
	}
}

// placeEnding puts e into the heap, which has a gap at index at. Each entry has four children.
func (net *Network) placeEnding(at int32, e ending) {
	ends := net.endings
	for at > 0 {
		p := (at - 1) / 4
		if !e.before(&ends[p]) {
			break
		}
		ends[at] = ends[p]
		net.progress[ends[at].flow].place = at
		at = p
	}
	for {
		least, first := int32(-1), 4*at+1
		for c := first; c < first+4 && int(c) < len(ends); c++ {
			if least < 0 || ends[c].before(&ends[least]) {
				least = c
			}
		}
		if least < 0 || !ends[least].before(&e) {
			break
		}
		ends[at] = ends[least]
		net.progress[ends[at].flow].place = at
		at = least
	}
	ends[at] = e
	net.progress[e.flow].place = at
}
