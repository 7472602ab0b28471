package swarmtest

import (
	"cmp"
	"container/heap"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// Net is a simulated network of nodes that each have a swarm.Core, with one origin and one blob.
type Net struct {
	Digest digest.Digest
	Size   int64
	Layer  swarm.Layer // the position of the blob, if it is a layer of an image
	Origin Origin
	Rate   float64 // of a transfer between two nodes, in bytes per second
	// LatencyInZone and LatencyBetweenZones are one way.
	LatencyInZone, LatencyBetweenZones time.Duration
	Config                             swarm.Config
	// Trace gets a line for each action of a core. nil: none.
	Trace io.Writer
	// AfterStep is called after each step of a core, before its actions are carried out. nil:
	// none.
	AfterStep func(nd *Node, ev swarm.Event)

	now       swarm.Time
	seq       int
	queue     events
	nodes     []*Node
	transfers uint64
}

// Origin is the registry.
type Origin struct {
	Rate    float64                                          // of one request, in bytes per second
	NoRange bool                                             // ignores ranges
	NoSize  bool                                             // does not tell the size, and ignores ranges
	Silent  bool                                             // with NoSize: sends nothing; readers give up after 30 s
	Wait    time.Duration                                    // before each answer
	Resumes time.Duration                                    // it begins no answer and no piece before this time
	Stops   int                                              // pieces after which each answer stops for ever; 0: never
	Stall   func(node swarm.PeerID, piece int) time.Duration // before a later piece of an answer; nil: none
	Corrupt bool                                             // its bytes do not match the digest
	Fail    swarm.OriginErrorKind                            // its answer to every request; 0: none
	FailFor func(node swarm.PeerID) bool                     // the nodes that get Fail; nil: all
	Sent    int64                                            // bytes sent so far
}

// New returns a network for a blob of size bytes, with 100 MB/s for each transfer and latencies
// of 0.25 ms within and 15 ms between zones.
func New(size int64) *Net {
	return &Net{
		Digest: digest.FromString("blob"), Size: size, Origin: Origin{Rate: 200e6},
		Rate: 100e6, LatencyInZone: 250 * time.Microsecond, LatencyBetweenZones: 15 * time.Millisecond, Config: swarm.DefaultConfig(),
	}
}

// Add adds a node and introduces it to all others.
func (n *Net) Add(zone string, seed bool) *Node {
	id := swarm.PeerID(fmt.Sprintf("n%d", len(n.nodes)))
	cfg := n.Config
	cfg.Self = id
	cfg.Zone = zone
	cfg.Seed = seed
	node := &Node{ID: id, Zone: zone, Seed: seed, Core: swarm.New(cfg, 1), net: n, SlowFactor: 1}
	node.distrust = map[swarm.PeerID]bool{}
	node.stoppedFetches = map[uint64]bool{}
	node.cancelled = map[string]bool{}
	node.uploads = map[uint64]func(bool, swarm.RefusePiece){}
	node.reset()
	n.nodes = append(n.nodes, node)
	for _, o := range n.nodes {
		if o != node && !o.Dead {
			o.Step(swarm.Member{ID: id, Zone: zone, Seed: seed, RTT: 2 * n.latency(o, node)})
			node.Step(swarm.Member{ID: o.ID, Zone: o.Zone, Seed: o.Seed, RTT: 2 * n.latency(o, node)})
		}
	}
	return node
}

// NextBlob replaces the blob by another of the same size, and forgets the results. The cores keep what
// they have learnt. Nothing may be under way.
func (n *Net) NextBlob() {
	n.Digest = digest.FromString(string(n.Digest))
	n.Origin.Sent = 0
	for _, nd := range n.nodes {
		nd.reset()
		clear(nd.cancelled)
		nd.DoneAt = 0
		nd.FromOrigin = 0
		nd.FromZone = 0
		nd.FromOtherZones = 0
		nd.Duplicate = 0
	}
}

// Nodes returns all nodes, including dead ones.
func (n *Net) Nodes() []*Node { return n.nodes }

func (n *Net) node(id swarm.PeerID) *Node {
	for _, nd := range n.nodes {
		if nd.ID == id {
			return nd
		}
	}
	return nil
}

func (n *Net) latency(a, b *Node) time.Duration {
	if a.Zone == b.Zone {
		return n.LatencyInZone
	}
	return n.LatencyBetweenZones
}

// Cut breaks all connections between two zones, with the transfers on them, or restores them if
// heal is set.
func (n *Net) Cut(a, b string, heal bool) {
	for _, x := range n.nodes {
		for _, y := range n.nodes {
			if x.Zone != a || y.Zone != b {
				continue
			}
			x.cutOff = setMember(x.cutOff, y.ID, !heal)
			y.cutOff = setMember(y.cutOff, x.ID, !heal)
			if heal {
				x.Step(swarm.Member{ID: y.ID, Zone: y.Zone, Seed: y.Seed})
				y.Step(swarm.Member{ID: x.ID, Zone: x.Zone, Seed: x.Seed})
			} else {
				x.Step(swarm.MemberLost{ID: y.ID})
				y.Step(swarm.MemberLost{ID: x.ID})
			}
		}
	}
}

func setMember(set map[swarm.PeerID]bool, id swarm.PeerID, in bool) map[swarm.PeerID]bool {
	if set == nil {
		set = map[swarm.PeerID]bool{}
	}
	set[id] = in
	return set
}

// Copies returns how many bytes the origin sent, and how many entered each zone from the origin
// or from other zones, both as multiples of the blob's size.
func (n *Net) Copies() (origin float64, zones map[string]float64) {
	zones = map[string]float64{}
	for _, nd := range n.nodes {
		zones[nd.Zone] += float64(nd.FromOrigin+nd.FromOtherZones) / float64(n.Size)
	}
	return float64(n.Origin.Sent) / float64(n.Size), zones
}

// At runs f at virtual time t.
func (n *Net) At(t time.Duration, f func()) { n.after(swarm.Time(t).Sub(n.now), f) }

func (n *Net) after(d time.Duration, f func()) {
	n.seq++
	heap.Push(&n.queue, event{at: n.now.Add(max(d, 0)), seq: n.seq, run: f})
}

// Now returns the virtual time.
func (n *Net) Now() time.Duration { return time.Duration(n.now) }

// Run runs until no event is left or the virtual time reaches limit.
func (n *Net) Run(limit time.Duration) {
	for len(n.queue) > 0 && n.queue[0].at <= swarm.Time(limit) {
		e := heap.Pop(&n.queue).(event)
		n.now = e.at
		e.run()
	}
}

type event struct {
	at  swarm.Time
	seq int
	run func()
}

type events []event

func (e events) Len() int { return len(e) }

func (e events) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(e[i].at, e[j].at), cmp.Compare(e[i].seq, e[j].seq)) < 0
}

func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }

func (e *events) Push(x any) { *e = append(*e, x.(event)) }

func (e *events) Pop() any {
	x := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return x
}
