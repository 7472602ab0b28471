package spec

import (
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/report"
)

// Scenario is an experiment: the nodes, their network, what they pull, and what goes wrong. In
// YAML the fields have the same names in snake case.
type Scenario struct {
	Name  string
	About string // one paragraph for the reader of the results
	// Seed determines all random choices: the same scenario and seed give the same result, byte
	// for byte.
	Seed uint64
	// Limit ends a run at this virtual time. Default 1h.
	Limit quantity.Duration `check:"positive"`
	// Settle is how long a run of meshd goes on after the last pull has ended, so that the copies
	// include what seeds fetch afterwards. Default 0.
	Settle quantity.Duration
	// EarlierPulls is how many other images of the same shape the hosts have pulled before, an hour
	// apart and without faults. Nodes of meshd keep what they have measured. Default 0: they are new.
	EarlierPulls int
	// Host and SeedHost are the links of hosts and seeds, unless their zone has its own. Default
	// 250MB/s.
	Host, SeedHost Link
	Zones          []Zone
	WAN            WAN `yaml:"wan"`
	Origin         Origin
	// Layers are the blobs of the image that every host pulls. A file with Rollouts lists those of
	// all its Images, and each of its runs has those of one.
	Layers   []Layer
	Images   []Image
	Rollouts []Rollout
	Pull     Pull
	// Arrivals say when hosts begin to pull. Default: all at the same time.
	Arrivals []Arrival
	// Classes are groups of hosts whose links differ from those of the other hosts.
	Classes []Class
	Faults  []Fault
	Churn   Churn
	Liars   []Liars
	// Warm puts layers on disks before the start.
	Warm    []Warm
	Mesh    Mesh
	Network Network
	Delays  Delays
	// Processors are those of the machine that all nodes share. Default: each node has as many as it
	// can use.
	Processors Processors
	// Busy is the number of processors that other work on the machine takes from the nodes. A
	// simulation ignores it.
	Busy int
	// Swarm overrides fields of swarm.Config, by their names in snake case.
	Swarm map[string]string
	// Sweep runs the scenario once for each combination of values.
	Sweep []Sweep
	// Baseline configures the rival systems.
	Baseline Baseline
	// Goals are what a run with meshd has to reach, such as the longest time for the last host.
	Goals report.Goals

	rollout  *Rollout // the one that this run simulates
	variant  variant
	file     string
	lines    map[string]int
	warnings []error
	size     int // bytes, if the aliases, the zones with a count and the matrix were written out
}

// Link is the rate at which a host can send (Up) and receive (Down).
type Link struct {
	Up, Down quantity.Rate
	// Connections is the number of control connections at which an ordinary host turns further ones
	// away. 0 is the daemon's default. Only Scenario.Host has it, for the hosts of all zones.
	Connections int
}

// Zone is a data centre: hosts behind a pipe to the other zones.
type Zone struct {
	Name string
	// Count makes that many zones like this one, with a number appended to the name. Default 1.
	Count int
	// Hosts pull the image. Seeds come in addition; they only pull what others request from them.
	Hosts, Seeds int
	// SeedsAmongHosts is how many of the hosts are seeds too: the last ones. They pull like other
	// hosts and have the same links, but they have SeedLimits and can always be dialled.
	SeedsAmongHosts int
	// Host and SeedHost override the links given for all zones.
	Host, SeedHost Link
	// Out and In are the rates of the zone's pipe to all other zones. Default wan.out, wan.in.
	Out, In quantity.Rate
	// RTT between two hosts of the zone. Default 500us.
	RTT quantity.Duration `yaml:"rtt"`
	// Unreachable is the share of the ordinary hosts that no other node can dial, as behind NAT.
	Unreachable quantity.Share
	// Limits and SeedLimits are those of meshd on each host and on each seed. Rivals ignore them.
	Limits, SeedLimits Limits
	// Limit is the setting zone-limit of all its nodes. 0 is no limit. Rivals ignore it.
	Limit quantity.Rate `yaml:"zone_limit"`
	// Assumed marks the rates that a plan has only assumed. Link covers all rates of Host and
	// SeedHost.
	Assumed struct{ Link, In, Out Guess }
}

// Limits are the settings download-limit, upload-limit and origin-limit of a node. 0 is no limit.
type Limits struct{ Download, Upload, Origin quantity.Rate }

// Guess says that a rate is assumed for as long as it has the value Rate. Seen is the least that
// the link is known to carry.
type Guess struct{ Rate, Seen quantity.Rate }

// Closed reports whether no node of the zone can be dialled, not even by the others there.
func (z *Zone) Closed() bool { return z.Seeds+z.Hosts <= z.UnreachableHosts() }

// UnreachableHosts returns the number of hosts that no other node can dial.
func (z *Zone) UnreachableHosts() int {
	return int(float64(z.Unreachable)*float64(z.OrdinaryHosts()) + 0.5)
}

// OrdinaryHosts returns the number of hosts that are not seeds.
func (z *Zone) OrdinaryHosts() int { return z.Hosts - z.SeedsAmongHosts }

// AllSeeds returns the number of seeds, including those among the hosts.
func (z *Zone) AllSeeds() int { return z.Seeds + z.SeedsAmongHosts }

// SeparateSeeds moves each seed among the hosts to a machine of its own. The hosts go on pulling.
func (z *Zone) SeparateSeeds() {
	if z.Seeds == 0 && z.SeedsAmongHosts > 0 {
		z.SeedHost = z.Host
	}
	z.Seeds += z.SeedsAmongHosts
	z.SeedsAmongHosts = 0
}

// WAN is the network between zones.
type WAN struct {
	RTT     quantity.Duration `yaml:"rtt"` // between zones. Default 30ms
	Out, In quantity.Rate     // of each zone. Default 1.25GB/s
	Pairs   []Pair
	// Matrix names a CSV file with the round-trip times of pairs of zones. See addMatrix.
	Matrix string
}

// Pair overrides the network between two zones.
type Pair struct {
	A, B string
	RTT  quantity.Duration `yaml:"rtt"`
	Rate quantity.Rate     `check:"positive"` // of a pipe of its own, in each direction; the zones' pipes limit it further
}

// Origin is the registry.
type Origin struct {
	// Zone is where the registry is: bytes from it to other zones cross the zones' pipes. "" is
	// outside all zones. Default: the first zone.
	Zone string
	// Egress is the highest rate at which the registry sends, all responses together. Default
	// 500MB/s. PerConnection is the highest rate of a single response. Default: no limit.
	Egress, PerConnection quantity.Rate
	// Crawling is the share of meshd's requests whose response comes at CrawlRate.
	Crawling quantity.Share
	// RTT is the round trip to the nodes of the registry's zone, or to all nodes if it is outside
	// all zones. Nodes of other zones add the round trip between the two zones. Default 20ms.
	RTT     quantity.Duration `yaml:"rtt"`
	NoRange bool              // it ignores Range headers
	Down    bool              // it cannot be reached
	// Assumed marks the values that a plan has only assumed. Origin.Zone is assumed while it equals
	// Assumed.Zone.
	Assumed struct {
		Egress Guess
		Zone   string
	}
}

// CrawlRate is the rate of a response that crawls, in bytes a second.
const CrawlRate = 20e3

// Layer is a blob, or Count blobs of the same size.
type Layer struct {
	Size  quantity.Bytes
	Count int
	Name  string // for Image.Layers
	// PresentIn names the zones whose hosts and seeds have it at the start.
	PresentIn []string
	// Cached says where meshd has it at the start. Rivals have to fetch it all the same.
	Cached []Cached
}

// Cached says that the first Hosts hosts of a zone have a layer, and whether the zone's seeds have it.
type Cached struct {
	Zone  string
	Hosts int
	Seeds bool
}

// Pull is how the local client of a host reads the image.
type Pull struct {
	Parallel int  // layers at a time. Default 3, as in Docker
	Unsized  bool // the client does not know the sizes
	Shards   bool // the layers are the files of a model, which have no order
	// Manifest makes the client ask for the manifest by its tag before it requests the layers.
	Manifest bool
	// Own gives each host an image of its own, with layers of the same sizes. It needs whole nodes.
	Own bool
	// Retry is how long a client waits after a failure before it requests the layer again, at most a
	// minute. Default 0: it gives up.
	Retry quantity.Duration
}

// Arrival says when a share of the hosts begins to pull.
type Arrival struct {
	// Kind is "at_once"; "poisson", with Rate hosts per second; "rolling", one after the other
	// within Over, zone by zone; or "uniform", at random times within Over.
	Kind  string
	Share quantity.Share    // of all hosts. Default: the hosts that no other entry takes
	Seeds bool              // instead of hosts, all seeds: without this, they have no clients
	At    quantity.Duration // the earliest start
	Over  quantity.Duration
	Rate  float64 // hosts per second
}

// Class is a group of hosts, drawn at random, whose links differ from those of the other hosts.
type Class struct {
	Name  string
	Share quantity.Share
	Host  Link
	// Slow leaves these hosts out of the times of the result and out of the bound.
	Slow bool
}

// Fault is something that goes wrong at a given time. Exactly one of Kill, KillSeeds, KillHosts,
// KillRelays, Restart, Stop, StopSeeds, Slow, Cut, Pipe and Origin is set.
type Fault struct {
	At quantity.Duration
	// Kill ends the processes of a share of the hosts, which resets their connections. KillSeeds
	// and KillHosts give a number instead.
	Kill                 quantity.Share
	KillSeeds, KillHosts int
	// KillRelays kills a number of the hosts that are relays of their zones.
	KillRelays int
	// Restart shuts a share of all nodes down, seeds too, and starts each again after the time For. They
	// keep their disks. With Spread it is a rolling restart. It needs whole nodes.
	Restart quantity.Share
	// Silent hosts are killed without a reset of their connections. Other nodes notice only that
	// these hosts stop answering.
	Silent bool
	// Stop halts the processes of a share of the hosts, with their connections open, for the time
	// For. StopSeeds gives a number of seeds instead.
	Stop      quantity.Share
	StopSeeds int
	// Slow scales the links of a share of the hosts by Factor, for the time For or for good.
	Slow   quantity.Share
	Factor float64
	// Cut takes a zone off the network for the time For.
	Cut string
	// Pipe scales a zone's pipe by Factor, for the time For or for good.
	Pipe string
	// Origin makes the registry unreachable for the time For, or for good.
	Origin bool
	For    quantity.Duration
	// Spread delays the fault for each host by a random time up to this one.
	Spread quantity.Duration
}

// Churn replaces hosts during the run: between From and Until, random hosts are killed, and for
// each of them another host begins to pull.
type Churn struct {
	Rate  float64 // hosts killed per second
	From  quantity.Duration
	Until quantity.Duration
}

// Liars are hosts that break the protocol's rules from the start.
type Liars struct {
	Share quantity.Share
	// How is "corrupt": sends wrong bytes; "forge": signs wrong bytes as if they came from the
	// registry; "stall": accepts requests and sends nothing; "boast": says that it has all pieces.
	How   string
	Seeds int // number of seeds, instead of a share of the hosts
}

// Warm puts layers on the disks of some nodes before the start.
type Warm struct {
	Share quantity.Share
	Part  quantity.Share // share of each layer's pieces. Default all
	Seeds bool           // all seeds, instead of a share of the hosts
	Zone  string
}

// Mesh says which nodes know each other at the start.
type Mesh struct {
	// Relays is the number of hosts in each zone that all nodes know. Default 4.
	Relays int
	// Contacts is the number of hosts that a host knows in every zone but its own, from the
	// announcements of relays. Default 8. In a mesh of at most Small nodes, all nodes know each
	// other. The default of Small is 256.
	Contacts, Small int
	// Lowered lowers the sizes at which a mesh counts as small or large, so that 40 nodes behave as a
	// large mesh does. See meshsize.Lowered.
	Lowered bool
}

// Network has the settings of the simulated network other than rates and round-trip times.
type Network struct {
	// Jitter raises the latency of each pair of hosts by a random share up to this one. Default
	// 10%.
	Jitter quantity.Share
	// Loss is the share of packets that are lost. A lost control message arrives after a
	// retransmission, and later messages wait for it. Transfers slow down as TCP does (Mathis
	// 1997).
	Loss quantity.Share
	// Overhead is the share of each link's rate that packet headers take. The bound is computed
	// without it. Default 0. TCP with time stamps over Ethernet has 4.6% (1514 bytes for 1448).
	Overhead quantity.Share
	// Window limits the bytes in flight on a connection, and so its rate. Default 3MiB:
	// Linux's send buffer has 4 MiB, and the kernel's overhead takes a quarter of it.
	Window quantity.Bytes `check:"positive"`
	// InitialWindow is the window of a new connection. It doubles each round trip. Default 14600.
	InitialWindow quantity.Bytes `check:"positive"`
	// Tolerance is the relative change below which the computation of fair shares stops. Default
	// 0.1%.
	Tolerance quantity.Share
}

// Delays are the times of steps that the model does not simulate in detail.
type Delays struct {
	Process quantity.Duration // a node handles a message, on top of the network. Default 100us
	Store   quantity.Rate     `check:"positive"` // a node hashes and writes a piece, after its last byte. Default 2GB/s
	Open    quantity.Duration // the store makes room for a blob. Default 2ms
	Verify  quantity.Duration // the rest of the check of the whole blob, fsync and rename. Default 20ms
	Gossip  quantity.Duration // an announcement reaches the zone by gossip. Default 10ms
	ZoneDHT quantity.Duration `yaml:"zone_dht"` // look-up of the zone's key. Default 20ms
	DHT     quantity.Duration `yaml:"dht"`      // look-up of the global key. Default 150ms
	Detect  quantity.Duration // a connection counts as lost after this much silence. Default 15s
}

// Processors describes a machine with too few processors for what the links can carry, so that
// nodes have to wait for them. The lab uses only Count.
type Processors struct {
	Count int
	// Rate is how many bytes a second one processor can bring from one node to the next: read,
	// encrypt, send, receive, check and write them. Default 40MB/s.
	Rate quantity.Rate `check:"positive"`
	// Wait is how long a node waits for a processor each time, and Turn how long it then has one, both
	// on average. A node handles all that came while it waited at once. Default 0: it never waits.
	Wait, Turn quantity.Duration
}

// Sweep runs the scenario once for each value of a field.
type Sweep struct {
	Field  string // "origin.egress", "zones[0].hosts", "swarm.outstanding"
	Values []string
	// With has fields that change along with this one, such as a goal.
	With []With
}

// With is a field that changes along with the swept field. It has a value for each value of the
// sweep.
type With struct {
	Field  string
	Values []string
}

// Baseline configures the rival systems.
type Baseline struct {
	// Warm puts the layers into the rival's own origin before the start.
	Warm bool
	// Tie is how the random swarm chooses among the rarest pieces: "random", or "same" for the
	// same order on every host. Default "random".
	Tie string
	// PieceSize of the random swarm and the tree. Default 4MiB.
	PieceSize quantity.Bytes
	// Start is the time that an agent of the random swarm needs before its first connection.
	// Default 1.4s: with it one agent takes as long as was measured with Kraken.
	Start quantity.Duration
}

// Nodes returns the number of hosts and seeds.
func (s *Scenario) Nodes() int {
	n := 0
	for _, z := range s.Zones {
		n += z.Hosts + z.Seeds
	}
	return n
}

// ZoneNames returns the names of the zones.
func (s *Scenario) ZoneNames() []string {
	names := make([]string, len(s.Zones))
	for i := range s.Zones {
		names[i] = s.Zones[i].Name
	}
	return names
}

// ImageSize returns the bytes of all layers.
func (s *Scenario) ImageSize() int64 {
	var n int64
	for _, l := range s.Layers {
		n += int64(l.Size) * int64(l.Count)
	}
	return n
}
