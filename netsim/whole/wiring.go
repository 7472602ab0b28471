package whole

import (
	"net/netip"

	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
	"github.com/meshd-project/meshd/netsim/whole/memnet"
)

// outside is the zone of a registry that is in none.
const outside = -1

// duplex is the two links of a host, or the two pipes of a zone.
type duplex struct{ out, in *memnet.Link }

// block makes both links drop all packets, until undo is called.
func (d duplex) block() (undo func()) { return both(d.out.Block(), d.in.Block()) }

// scale multiplies the rates of both links by a factor, until undo is called.
func (d duplex) scale(factor float64) (undo func()) {
	return both(d.out.Scale(factor), d.in.Scale(factor))
}

func both(first, second func()) func() {
	return func() {
		first()
		second()
	}
}

// station is the place of a node or of the registry in the network.
type station struct {
	*memnet.Host
	zone  int // index in Scenario.Zones, or outside
	links duplex
}

// wiring is the network of a scenario. It does not change after newWiring.
type wiring struct {
	script   *vnet.Script
	network  *memnet.Network
	pipes    []duplex   // by zone
	nodes    []*station // as in the script
	registry *station
	byIP     map[netip.Addr]*station
}

func newWiring(s *spec.Scenario, script *vnet.Script) *wiring {
	w := &wiring{script: script, byIP: make(map[netip.Addr]*station)}
	w.network = memnet.New(w.route)
	for _, z := range s.Zones {
		w.pipes = append(w.pipes, w.newDuplex(z.Out, z.In))
	}
	w.registry = w.addStation(script.Home, s.Origin.Egress, s.Origin.Egress)
	for _, n := range script.Nodes {
		w.nodes = append(w.nodes, w.addStation(n.Zone, n.Up, n.Down))
	}
	return w
}

func (w *wiring) newDuplex(out, in quantity.Rate) duplex {
	return duplex{w.network.NewLink(float64(out)), w.network.NewLink(float64(in))}
}

func (w *wiring) addStation(zone int, up, down quantity.Rate) *station {
	const perSubnet = 250
	n := len(w.byIP)
	ip := netip.AddrFrom4([4]byte{10, 200, byte(n / perSubnet), byte(1 + n%perSubnet)})
	w.byIP[ip] = &station{Host: w.network.AddHost(ip), zone: zone, links: w.newDuplex(up, down)}
	return w.byIP[ip]
}

// route implements memnet.Router.
func (w *wiring) route(fromIP, toIP netip.Addr) memnet.Path {
	from, to := w.byIP[fromIP], w.byIP[toIP]
	path := memnet.Path{Links: []*memnet.Link{from.links.out, to.links.in}}
	if from.zone != to.zone && from.zone != outside {
		path.Links = append(path.Links, w.pipes[from.zone].out)
	}
	if from.zone != to.zone && to.zone != outside {
		path.Links = append(path.Links, w.pipes[to.zone].in)
	}
	switch w.registry {
	case from:
		path.RTT = 2 * w.script.ToOrigin[to.zone]
	case to:
		path.RTT = 2 * w.script.ToOrigin[from.zone]
	default:
		path.RTT = 2 * w.script.OneWay[from.zone][to.zone]
	}
	return path
}
