package lab

import (
	"container/heap"
	"time"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// Limits of a fabric. The queue of a pipe has room for what the pipe carries within queueTime, but
// at least for minQueue. The whole fabric holds at most maxHeld packets. Further packets are lost.
const (
	queueTime = 100 * time.Millisecond
	minQueue  = 64 << 10 // bytes
	maxHeld   = 1 << 15
)

// fabric is the network between zones. Its ports are the zones, followed by the registry. It
// decides when a packet leaves at another port, or that it is lost. It does no I/O and reads no
// clock: callers pass the time since some start, which must not go back.
type fabric struct {
	pipes  []*pipe
	pairs  map[[2]int]*pipe // from one zone to another
	routes [][][]hop        // by source port and destination port
	counts []count          // by port
	zones  int
	home   int

	waiting packets
	seq     uint64
	dropped int64
}

// count is the traffic that entered a port's zone from outside.
type count struct {
	packets int64 // bytes of all IP packets
	payload int64 // bytes of TCP payload in packets that carry blobs
}

// hop is a step of a route: through a pipe, if there is one, and then a delay.
type hop struct {
	pipe  *pipe
	after time.Duration
}

// pipe limits the rate of IP packets. Its queue drops new packets when it is full.
type pipe struct {
	rate float64       // 0: no limit
	free time.Duration // when the queue will be empty
	cut  bool          // nothing passes
	load pipeLoad
}

// pipeLoad is what a pipe has carried and dropped.
type pipeLoad struct {
	bytes int64 // of the IP packets that it accepted
	drops int64 // packets; a run of TCP segments counts as one
}

// zoneLoad is the load of both pipes of a zone.
type zoneLoad struct{ in, out pipeLoad }

// since returns the load that was added after an earlier reading.
func (l pipeLoad) since(before pipeLoad) pipeLoad {
	return pipeLoad{bytes: l.bytes - before.bytes, drops: l.drops - before.drops}
}

// enter returns when the last bit of a packet leaves the pipe. It reports false if the queue is
// full or the pipe is cut.
func (p *pipe) enter(now time.Duration, size int) (time.Duration, bool) {
	if p.cut {
		return 0, false
	}
	if p.rate <= 0 {
		return now, true
	}
	queued := max(p.free-now, 0)
	if room := max(queueTime, seconds(minQueue/p.rate)); queued > room {
		return 0, false
	}
	p.free = now + queued + seconds(float64(size)/p.rate)
	return p.free, true
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// packet is a packet on its way.
type packet struct {
	at      time.Duration // when it enters the next hop or arrives
	seq     uint64        // packets with the same time keep the order in which they came
	route   []hop         // remaining hops
	to      int
	head    header
	crosses bool // it enters or leaves a zone
	data    []byte
}

// newFabric returns the fabric of a scenario.
func newFabric(s *spec.Scenario, p *vnet.Script) *fabric {
	n := len(s.Zones)
	f := &fabric{zones: n, home: p.Home, counts: make([]count, n+1), pairs: map[[2]int]*pipe{}}
	for _, z := range s.Zones {
		f.pipes = append(f.pipes, &pipe{rate: float64(z.Out)}, &pipe{rate: float64(z.In)})
	}
	egress := &pipe{rate: float64(s.Origin.Egress)}
	for from := range n + 1 {
		var row [][]hop
		for to := range n + 1 {
			row = append(row, f.route(s, p, egress, from, to))
		}
		f.routes = append(f.routes, row)
	}
	return f
}

// route returns the hops from one port to another. The pipe of a pair of zones exists once for
// each direction, and the registry shares it with the nodes of its zone.
func (f *fabric) route(s *spec.Scenario, p *vnet.Script, egress *pipe, from, to int) []hop {
	var hops []hop
	if from == f.zones {
		hops = append(hops, hop{pipe: egress})
	}
	a, b := f.zoneOf(from), f.zoneOf(to)
	if a != b && a >= 0 {
		hops = append(hops, hop{pipe: f.out(a)})
	}
	if rate := pairRate(s, a, b); rate > 0 {
		pair := [2]int{a, b}
		if f.pairs[pair] == nil {
			f.pairs[pair] = &pipe{rate: rate}
		}
		hops = append(hops, hop{pipe: f.pairs[pair]})
	}
	var delay time.Duration
	if from < f.zones && to < f.zones {
		delay = p.OneWay[from][to]
	} else if zone := min(from, to); zone < f.zones {
		delay = p.ToOrigin[zone]
	}
	hops = append(hops, hop{after: delay})
	if a != b && b >= 0 {
		hops = append(hops, hop{pipe: f.in(b)})
	}
	return hops
}

func pairRate(s *spec.Scenario, a, b int) float64 {
	for _, p := range s.WAN.Pairs {
		if a >= 0 && b >= 0 && (p.A == s.Zones[a].Name && p.B == s.Zones[b].Name || p.A == s.Zones[b].Name && p.B == s.Zones[a].Name) {
			return float64(p.Rate)
		}
	}
	return 0
}

// zoneOf returns the zone of a port: for the registry its home zone, or -1 if it is outside all
// zones.
func (f *fabric) zoneOf(port int) int {
	if port == f.zones {
		return f.home
	}
	return port
}

func (f *fabric) out(zone int) *pipe { return f.pipes[2*zone] }
func (f *fabric) in(zone int) *pipe  { return f.pipes[2*zone+1] }

// loads returns the load of each zone's pipes so far.
func (f *fabric) loads() []zoneLoad {
	loads := make([]zoneLoad, f.zones)
	for z := range loads {
		loads[z] = zoneLoad{in: f.in(z).load, out: f.out(z).load}
	}
	return loads
}

// cut takes a zone off the network if on is set, and otherwise connects it again.
func (f *fabric) cut(zone int, on bool) { f.out(zone).cut, f.in(zone).cut = on, on }

// scale multiplies the rates of both pipes of a zone, into it and out of it, by a factor.
func (f *fabric) scale(zone int, factor float64) {
	f.out(zone).rate *= factor
	f.in(zone).rate *= factor
}

// offer accepts a packet from one port for another. The fabric keeps data until advance has passed
// the packet to done. It reports false if the packet is lost at once.
func (f *fabric) offer(now time.Duration, from, to int, head header, data []byte) bool {
	if len(f.waiting) >= maxHeld {
		f.dropped++
		return false
	}
	p := packet{at: now, seq: f.seq, route: f.routes[from][to], to: to, head: head, crosses: f.zoneOf(from) != f.zoneOf(to), data: data}
	f.seq++
	if !p.pass() {
		f.dropped++
		return false
	}
	heap.Push(&f.waiting, p)
	return true
}

// pass moves the packet through its next hop and sets the time at which it leaves that hop. It
// reports false if the packet is lost.
func (p *packet) pass() bool {
	h := p.route[0]
	p.route = p.route[1:]
	if h.pipe != nil {
		at, ok := h.pipe.enter(p.at, p.head.size)
		if !ok {
			h.pipe.load.drops++
			return false
		}
		h.pipe.load.bytes += int64(p.head.size)
		p.at = at
	}
	p.at += h.after
	return true
}

// next returns the time at which advance has to be called next, or false if no packet is waiting.
func (f *fabric) next() (time.Duration, bool) {
	if len(f.waiting) == 0 {
		return 0, false
	}
	return f.waiting[0].at, true
}

// advance moves packets in the order of time, up to now. It calls done for each packet that
// arrives, and with to = -1 for each packet that is lost. The packet is valid only during the
// call.
func (f *fabric) advance(now time.Duration, done func(to int, p *packet)) {
	for len(f.waiting) > 0 && f.waiting[0].at <= now {
		p := &f.waiting[0]
		switch {
		case len(p.route) == 0:
			f.arrived(p)
			done(p.to, p)
		case p.pass():
			heap.Fix(&f.waiting, 0)
			continue
		default:
			f.dropped++
			done(-1, p)
		}
		heap.Pop(&f.waiting)
	}
}

func (f *fabric) arrived(p *packet) {
	if p.crosses {
		f.counts[p.to].packets += int64(p.head.size)
		if p.head.bulk() {
			f.counts[p.to].payload += int64(p.head.payload)
		}
	}
}

// packets is a heap of packets by time.
type packets []packet

func (q packets) Len() int { return len(q) }

func (q packets) Less(a, b int) bool {
	if q[a].at != q[b].at {
		return q[a].at < q[b].at
	}
	return q[a].seq < q[b].seq
}

func (q packets) Swap(a, b int) { q[a], q[b] = q[b], q[a] }

// Push implements heap.Interface.
func (q *packets) Push(x any) { *q = append(*q, x.(packet)) }

// Pop implements heap.Interface.
func (q *packets) Pop() any {
	old := *q
	p := old[len(old)-1]
	old[len(old)-1] = packet{}
	*q = old[:len(old)-1]
	return p
}
