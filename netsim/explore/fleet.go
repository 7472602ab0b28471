package explore

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Fleet is some hosts, their network and the image that they pull.
type Fleet struct {
	Seed   uint64
	Family string
	About  string // for the scenario file
	// EarlierPulls is how many other images the hosts have pulled before: see spec.Scenario.
	EarlierPulls int
	// Manifest makes the clients ask for the manifest before the layers, as real ones do.
	Manifest bool

	zones    []zone
	registry registry
	layers   []kB
	parallel int           // layers that a client pulls at a time
	arrival  string        // as Arrival.Kind; empty: all at once
	over     time.Duration // within which the hosts arrive
	slowLink mbit          // of a fifth of the hosts; 0: they have that of their zone
	trickle  kB            // what a fifth of the hosts send in a second; 0: they have the usual uplink
	wait     time.Duration // of each node for a processor, after each turn
	fault    fault
}

// Fleets have whole numbers only, which are the same on all processors and easy to read in a file.
type (
	mbit int // a rate in Mbit/s
	kB   int // a size in kB
)

func (r mbit) String() string {
	if r%1000 == 0 {
		return strconv.Itoa(int(r/1000)) + "Gbit/s"
	}
	return strconv.Itoa(int(r)) + "Mbit/s"
}

func (n kB) String() string {
	if n%1000 == 0 {
		return strconv.Itoa(int(n/1000)) + "MB"
	}
	return strconv.Itoa(int(n)) + "kB"
}

// at returns how long n bytes take at a rate.
func (n kB) at(r mbit) time.Duration {
	return time.Duration(n) * 8 * time.Millisecond / time.Duration(r)
}

// zone is a data centre or a site.
type zone struct {
	name           string
	hosts, seeds   int
	link, seedLink mbit
	uplink         mbit // what a host can send; 0: as much as link
	in, out        mbit // of its link to all others
	x, y           int  // its place, in milliseconds of round trip
	unreachable    int  // per cent of its hosts
}

// leastRTT is the round trip between two zones at the same place.
const leastRTT = 30 * time.Millisecond

// rtt returns the round trip to another zone. No detour over a third zone is shorter.
func (z zone) rtt(o zone) time.Duration {
	return leastRTT + time.Duration(max(z.x-o.x, o.x-z.x)+max(z.y-o.y, o.y-z.y))*time.Millisecond
}

type registry struct {
	cloud                 bool // it is outside all zones; otherwise it is in the first
	egress, perConnection mbit
	crawling              int // per cent of its responses
	rtt                   time.Duration
}

// fault is the one thing that goes wrong in a fleet.
type fault struct {
	at   time.Duration
	what string // the other fields of a Fault, in YAML; empty: nothing goes wrong
}

// turn is how long a busy node has a processor each time.
const turn = 100 * time.Millisecond

// settle is how long a run goes on after the last pull, to count what seeds fetch afterwards.
const settle = 10 * time.Second

// Name returns the name of the fleet's scenario, such as "many-zones-7".
func (f Fleet) Name() string { return fmt.Sprintf("%s-%d", f.Family, f.Seed) }

// Scenario returns the scenario of the fleet's file.
func (f Fleet) Scenario() (*spec.Scenario, error) { return spec.Parse(f.Name()+".yaml", f.File()) }

// File returns the fleet as a scenario file.
func (f Fleet) File() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "name: %s\nabout: %q\nseed: %d\n", f.Name(), f.About, f.Seed)
	f.writeZones(&b)
	f.writeRegistry(&b)
	b.WriteString("layers:\n")
	for _, size := range f.layers {
		fmt.Fprintf(&b, "  - {size: %v}\n", size)
	}
	pull := fmt.Sprintf("parallel: %d", f.parallel)
	if f.Manifest {
		pull += ", manifest: true"
	}
	if f.fault.what == "" {
		fmt.Fprintf(&b, "pull: {%s}\n", pull)
	} else {
		fmt.Fprintf(&b, "pull: {%s, retry: 1s}\n", pull)
		fmt.Fprintf(&b, "faults: [{at: %v, %s}]\n", f.fault.at, f.fault.what)
	}
	if f.arrival != "" {
		fmt.Fprintf(&b, "arrivals: [{kind: %s, over: %v}]\n", f.arrival, f.over)
	}
	if f.slowLink > 0 {
		fmt.Fprintf(&b, "classes: [{name: old, share: 20%%, host: {up: %v, down: %[1]v}}]\n", f.slowLink)
	}
	if f.trickle > 0 {
		fmt.Fprintf(&b, "classes: [{name: trickling, share: 20%%, host: {up: %v/s}}]\n", f.trickle)
	}
	if f.wait > 0 {
		fmt.Fprintf(&b, "processors: {wait: %v, turn: %v}\n", f.wait, turn)
	}
	if f.EarlierPulls > 0 {
		fmt.Fprintf(&b, "earlier_pulls: %d\n", f.EarlierPulls)
	}
	fmt.Fprintf(&b, "settle: %v\n", settle)
	return b.Bytes()
}

func (f Fleet) writeZones(b *bytes.Buffer) {
	b.WriteString("zones:\n")
	for _, z := range f.zones {
		fmt.Fprintf(b, "  - {name: %s, in: %v, out: %v", z.name, z.in, z.out)
		if z.hosts > 0 {
			fmt.Fprintf(b, ", hosts: %d, host: {up: %v, down: %v}", z.hosts, cmp.Or(z.uplink, z.link), z.link)
		}
		if z.hosts > 0 && z.unreachable > 0 {
			fmt.Fprintf(b, ", unreachable: %d%%", z.unreachable)
		}
		if z.seeds > 0 {
			fmt.Fprintf(b, ", seeds: %d, seed_host: {up: %v, down: %[2]v}", z.seeds, z.seedLink)
		}
		b.WriteString("}\n")
	}
	if len(f.zones) > 1 {
		b.WriteString("wan:\n  pairs:\n")
	}
	for i, z := range f.zones {
		for _, o := range f.zones[i+1:] {
			fmt.Fprintf(b, "    - {a: %s, b: %s, rtt: %v}\n", z.name, o.name, z.rtt(o))
		}
	}
}

func (f Fleet) writeRegistry(b *bytes.Buffer) {
	r, home := f.registry, f.zones[0].name
	if r.cloud {
		home = `""`
	}
	fmt.Fprintf(b, "origin: {zone: %s, egress: %v, rtt: %v", home, r.egress, r.rtt)
	if r.crawling > 0 {
		fmt.Fprintf(b, ", crawling: %d%%", r.crawling)
	}
	if r.perConnection > 0 {
		fmt.Fprintf(b, ", per_connection: %v", r.perConnection)
	}
	b.WriteString("}\n")
}

// clone returns a fleet that shares nothing with f.
func (f Fleet) clone() Fleet {
	f.zones, f.layers = slices.Clone(f.zones), slices.Clone(f.layers)
	return f
}

// nodes returns the number of hosts and that of seeds.
func (f Fleet) nodes() (hosts, seeds int) {
	for _, z := range f.zones {
		hosts, seeds = hosts+z.hosts, seeds+z.seeds
	}
	return hosts, seeds
}

// size returns the size of the image.
func (f Fleet) size() kB {
	var sum kB
	for _, n := range f.layers {
		sum += n
	}
	return sum
}

// pieces returns how many pieces all nodes together can get. The CPU time of a run grows with it.
func (f Fleet) pieces() int {
	sum := 0
	for _, n := range f.layers {
		sum += swarm.LayoutOf(int64(n) * 1000).Pieces()
	}
	hosts, seeds := f.nodes()
	return sum * (hosts + seeds)
}

// leastTime returns how long the image takes over the slowest link of a host or zone that it has to
// pass.
func (f Fleet) leastTime() time.Duration {
	slowest := f.registry.egress
	for i, z := range f.zones {
		if z.hosts > 0 {
			slowest = min(slowest, z.link)
		}
		if i > 0 || f.registry.cloud {
			slowest = min(slowest, z.in)
		}
	}
	if f.slowLink > 0 {
		slowest = min(slowest, f.slowLink)
	}
	return f.size().at(slowest)
}
