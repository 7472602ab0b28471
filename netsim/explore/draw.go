package explore

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// family is a kind of fleet: its number of zones, and what sets it apart.
type family struct {
	name               string
	minZones, maxZones int
	change             func(*drawer)
}

// Consecutive seeds take turns at these families. Adding a family here would change the fleet of
// every seed.
var families = []family{
	{"one-zone", 1, 1, func(*drawer) {}},
	{"many-zones", 2, 5, func(*drawer) {}},
	{"rolling", 1, 4, (*drawer).rollOut},
	{"thin-sites", 2, 4, (*drawer).thinSites},
	{"busy", 1, 3, (*drawer).busyHosts},
	{"faults", 1, 3, (*drawer).addFault},
}

// slowUplinks is the family of an extra fleet. Each seed that gets the last entry of families also
// gets such a fleet.
var slowUplinks = family{"slow-uplinks", 1, 3, (*drawer).limitUplinks}

// These families have a fleet for every seed. They are drawn only if they are asked for by name, so
// that the scores of the others stay comparable.
var (
	manySites    = family{"many-sites", 1, 1, (*drawer).addSites}
	thinLinks    = family{"thin-links", 2, 6, (*drawer).thinAllLinks}
	crawling     = family{"crawling", 1, 3, (*drawer).addCrawlers}
	unequalSites = family{"unequal-sites", 2, 6, (*drawer).mixLinks}
	byName       = []family{manySites, thinLinks, crawling, unequalSites}
)

// Families returns the names of the kinds of fleets.
func Families() []string {
	var names []string
	for _, f := range slices.Concat(families, []family{slowUplinks}, byName) {
		names = append(names, f.name)
	}
	return names
}

// Fleets returns count fleets, from the seed first on. If family is not empty, it skips the fleets
// of other families. An empty family stands for all but those of byName.
func Fleets(first uint64, count int, family string) ([]Fleet, error) {
	if family != "" && !slices.Contains(Families(), family) {
		return nil, fmt.Errorf("there is no family %q: %v", family, Families())
	}
	var all []Fleet
	for seed := first; len(all) < count; seed++ {
		for _, f := range byName {
			if f.name == family {
				all = append(all, draw(f, seed))
			}
		}
		for _, f := range familiesOf(seed) {
			if family == "" || f.name == family {
				all = append(all, draw(f, seed))
			}
		}
	}
	return all[:max(count, 0)], nil
}

// familiesOf returns the families in which a seed has a fleet.
func familiesOf(seed uint64) []family {
	i := int(seed % uint64(len(families)))
	if i == len(families)-1 {
		return []family{families[i], slowUplinks}
	}
	return []family{families[i]}
}

func draw(family family, seed uint64) Fleet {
	d := &drawer{rng: rand.New(rand.NewPCG(seed, 1))}
	d.Seed, d.Family, d.About = seed, family.name, "a fleet that meshd sim explore drew"
	d.drawRegistry()
	d.drawZones(d.between(family.minZones, family.maxZones))
	d.placeSeeds()
	d.drawImage()
	d.drawClients()
	d.trim()
	family.change(d)
	d.rng = rand.New(rand.NewPCG(seed, 2)) // so that it does not depend on the draws above
	d.hideHosts()
	return d.Fleet
}

// drawer is a fleet while it is drawn.
type drawer struct {
	Fleet
	rng        *rand.Rand
	withoutNAT bool // the family has no hosts behind NAT
}

// between returns a number from lo to hi, both included.
func (d *drawer) between(lo, hi int) int { return lo + d.rng.IntN(hi-lo+1) }

func (d *drawer) chance(percent int) bool { return d.rng.IntN(100) < percent }

// oneOf returns one of some values. A value that is listed twice is twice as likely.
func oneOf[T any](d *drawer, values ...T) T { return values[d.rng.IntN(len(values))] }

func (d *drawer) drawRegistry() {
	r := &d.registry
	r.egress = oneOf[mbit](d, 300, 1000, 1000, 2000, 5000, 10000, 10000, 25000)
	r.rtt = oneOf[time.Duration](d, 1, 1, 2, 5) * time.Millisecond
	if r.cloud = d.chance(40); r.cloud {
		r.rtt = oneOf[time.Duration](d, 5, 10, 20, 40, 80, 120) * time.Millisecond
		r.perConnection = oneOf[mbit](d, 0, 0, 400, 800)
	}
}

func (d *drawer) drawLink() mbit { return oneOf[mbit](d, 1000, 1000, 2500, 10000, 10000, 25000) }

func (d *drawer) drawZones(n int) {
	usual := d.drawLink()
	for i := range n {
		z := zone{name: string(rune('a' + i)), link: usual, x: d.between(0, 60), y: d.between(0, 60)}
		z.hosts = d.between(1, 2+16/n)
		if d.chance(25) {
			z.link = d.drawLink()
		}
		if z.seedLink = z.link; d.chance(30) {
			z.seedLink = max(z.link, d.drawLink())
		}
		z.in = oneOf[mbit](d, 500, 1000, 1000, 2000, 5000, 10000, 10000, 25000)
		z.out = z.in
		d.zones = append(d.zones, z)
	}
	if n == 1 {
		d.zones[0].hosts = max(d.zones[0].hosts, 2)
	}
	if d.chance(10) {
		d.slowLink = oneOf[mbit](d, 100, 200, 500)
	}
}

// placeSeeds puts seeds nowhere, in the first zone, or in each zone. Some zones with a seed lose
// their hosts: nobody pulls this image there.
func (d *drawer) placeSeeds() {
	withSeeds := d.zones[:oneOf(d, 0, 1, len(d.zones), len(d.zones))]
	seeds, pulling := oneOf(d, 1, 1, 2), d.rng.IntN(len(d.zones))
	for i := range withSeeds {
		withSeeds[i].seeds = seeds
		if i != pulling && d.chance(30) {
			withSeeds[i].hosts = 0
		}
	}
}

// hideHosts puts hosts of a fifth of the fleets behind NAT. Some node of the first zone can always be
// reached.
func (d *drawer) hideHosts() {
	if d.withoutNAT || !d.chance(20) {
		return
	}
	for i := range d.zones {
		z := &d.zones[i]
		if z.unreachable = oneOf(d, 0, 30, 50, 100); i == 0 && z.seeds == 0 {
			z.unreachable = min(z.unreachable, 30)
		}
	}
}

// drawImage draws the layers: a base system, and then one large layer or several of mixed sizes.
func (d *drawer) drawImage() {
	d.layers = []kB{oneOf[kB](d, 3600, 29000, 29000, 49000, 78000)}
	if d.chance(20) {
		d.layers = append(d.layers, kB(d.between(200, 1500))*1000)
		return
	}
	for range d.between(2, 11) {
		sizes := oneOf(d, [2]int{1, 20}, [2]int{20, 1000}, [2]int{1000, 10000}, [2]int{10000, 60000})
		d.layers = append(d.layers, kB(d.between(sizes[0], sizes[1])))
	}
	if d.chance(40) {
		d.layers[d.between(1, len(d.layers)-1)] = kB(d.between(60, 400)) * 1000
	}
}

func (d *drawer) drawClients() {
	d.parallel = oneOf(d, 3, 3, 3, 3, 6)
	if d.chance(30) {
		d.arrival, d.over = "uniform", time.Duration(d.between(1, 5))*time.Second
	}
}

// Limits of a fleet, so that a hundred take less than a minute of CPU time.
const (
	maxPieces    = 6000             // see Fleet.pieces
	maxLeastTime = 15 * time.Second // see Fleet.leastTime
)

// trim takes hosts away and halves layers until the fleet is within the limits.
func (d *drawer) trim() {
	for d.pieces() > maxPieces || d.leastTime() > maxLeastTime {
		most := slices.MaxFunc(d.zones, func(a, b zone) int { return cmp.Compare(a.hosts, b.hosts) })
		if most.hosts > 2 && d.pieces() > maxPieces && d.chance(70) {
			d.zones[slices.Index(d.zones, most)].hosts--
		} else {
			d.halveLargestLayer()
		}
	}
}

func (d *drawer) halveLargestLayer() { d.layers[slices.Index(d.layers, slices.Max(d.layers))] /= 2 }

// rollOut lets the hosts pull one after the other, zone by zone or in any order.
func (d *drawer) rollOut() {
	hosts, _ := d.nodes()
	d.arrival = oneOf(d, "rolling", "uniform")
	d.over = time.Duration(hosts) * oneOf[time.Duration](d, 1, 2, 5, 10, 30, 90) * time.Second
}

// thinSites turns all zones but the first into sites behind thin links, which may send less than
// they receive.
func (d *drawer) thinSites() {
	for i := 1; i < len(d.zones); i++ {
		z := &d.zones[i]
		z.link, z.seedLink = 1000, 1000
		z.in = oneOf[mbit](d, 20, 50, 100, 200)
		z.out = z.in / oneOf[mbit](d, 1, 1, 5)
	}
	d.trim()
}

// thinAllLinks puts every zone behind a thin link, and has the hosts pull a small image. In some fleets
// the links of the hosts are as thin.
func (d *drawer) thinAllLinks() {
	link := oneOf[mbit](d, 5, 10, 10, 20, 50)
	host := oneOf(d, link, link, 100, 1000)
	for i := range d.zones {
		z := &d.zones[i]
		z.link, z.seedLink = host, 5*host
		z.in = link * oneOf[mbit](d, 1, 1, 1, 2)
		z.out = z.in
		z.x, z.y = z.x/4, z.y/4
	}
	d.registry = registry{cloud: d.chance(80), egress: link * oneOf[mbit](d, 2, 5, 5, 20), rtt: time.Millisecond}
	if d.registry.cloud {
		d.registry.rtt = oneOf[time.Duration](d, 20, 40, 80) * time.Millisecond
	}
	d.slowLink = 0
	d.Manifest = true
	d.layers = nil
	for range d.between(1, 5) {
		d.layers = append(d.layers, kB(d.between(1000, 16000)))
	}
	for d.leastTime() > 2*maxLeastTime {
		d.halveLargestLayer()
	}
}

// mixLinks gives each zone a link of its own rate. About half of the links send only a fifth or a tenth
// of what they receive. The registry is strong and outside all zones, and all hosts pull at once and
// can be reached. So only the links decide how long a site takes, with meshd as with a caching proxy.
func (d *drawer) mixLinks() {
	for i := range d.zones {
		z := &d.zones[i]
		z.hosts = max(z.hosts, 2)
		z.in = oneOf[mbit](d, 50, 100, 200, 500, 1000)
		z.out = z.in / oneOf[mbit](d, 1, 1, 5, 10)
		z.x, z.y = z.x/3, z.y/3
	}
	d.registry = registry{cloud: true, egress: 10000, rtt: oneOf[time.Duration](d, 10, 20, 40, 80) * time.Millisecond}
	d.slowLink = 0
	d.arrival = ""
	d.withoutNAT = true
	d.Manifest = true
	d.keepCheap()
}

// addCrawlers lets some responses of the registry crawl, some hosts send only a trickle, or both.
func (d *drawer) addCrawlers() {
	connections := d.chance(50)
	if connections {
		d.registry.crawling = oneOf(d, 5, 10, 25)
	}
	if !connections || d.chance(30) {
		d.slowLink = 0
		d.trickle = oneOf[kB](d, 2, 10, 30)
	}
}

// addSites makes the only zone a head office, and adds many small sites behind thin links. The link
// of the head office carries between a fifth and all of what the sites can receive together.
func (d *drawer) addSites() {
	sites, in := d.between(10, 40), oneOf[mbit](d, 50, 100, 100, 200)
	out := in / oneOf[mbit](d, 1, 2, 5, 5)
	office := &d.zones[0]
	office.hosts = min(office.hosts, 4)
	office.out = in * mbit(sites) / oneOf[mbit](d, 1, 2, 5)
	office.in = office.out
	for i := range sites {
		d.zones = append(d.zones, zone{
			name: fmt.Sprintf("site%d", i+1), hosts: d.between(1, 3), link: 1000, seedLink: 1000,
			in: in, out: out, x: d.between(0, 30), y: d.between(0, 30),
		})
	}
	d.keepCheap()
}

// keepCheap halves layers until the fleet has half the pieces that it may have, and then trims it. trim
// alone would take the hosts away first.
func (d *drawer) keepCheap() {
	for d.pieces() > maxPieces/2 {
		d.halveLargestLayer()
	}
	d.trim()
}

// limitUplinks gives the fleet seeds that are much slower than their hosts, hosts that send much
// less than they receive, or both.
func (d *drawer) limitUplinks() {
	slowSeeds := d.chance(60)
	limitedHosts := !slowSeeds || d.chance(30)
	if slowSeeds {
		d.zones[0].seeds = max(d.zones[0].seeds, 1)
	}
	d.slowLink = 0
	for i := range d.zones {
		z := &d.zones[i]
		z.link = oneOf[mbit](d, 100, 1000, 1000)
		if slowSeeds {
			z.seedLink = z.link / oneOf[mbit](d, 4, 10, 20)
		}
		if limitedHosts {
			z.uplink = z.link / oneOf[mbit](d, 2, 5, 10)
		}
	}
	d.trim()
}

func (d *drawer) busyHosts() { d.wait = oneOf[time.Duration](d, 10, 30, 100, 300) * time.Millisecond }

// addFault lets one thing go wrong while all hosts pull.
func (d *drawer) addFault() {
	lasts := fmt.Sprintf("for: %ds", d.between(2, 12))
	kinds := []string{"slow: 30%, factor: 0.1, " + lasts}
	hosts, seeds := d.nodes()
	if hosts > 1 {
		kinds = append(kinds, "kill_hosts: 1", "kill_hosts: 1, silent: true")
	}
	if seeds > 0 {
		kinds = append(kinds, "kill_seeds: 1", "kill_seeds: 1, silent: true", "stop_seeds: 1, "+lasts)
	}
	if len(d.zones) > 1 {
		name := oneOf(d, d.zones...).name
		kinds = append(kinds, "pipe: "+name+", factor: 0.1, "+lasts, "cut: "+name+", "+lasts)
	}
	at := 4*d.registry.rtt + d.leastTime()*time.Duration(d.between(20, 90))/100
	d.arrival, d.fault = "", fault{at.Round(time.Millisecond), oneOf(d, kinds...)}
}
