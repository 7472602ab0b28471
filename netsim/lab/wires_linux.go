package lab

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// Limits of the registry's send buffer for a connection, in bytes. The largest is Linux's default.
const (
	minRegistrySend = 512 << 10
	maxRegistrySend = 4 << 20
)

// registrySend returns how large the registry's send buffer for a connection may become: enough to
// fill the longest and fastest path. With more, the registry would count too much if clients die:
// it counts bytes in the buffer as written, even if the client never gets them.
func registrySend(s *spec.Scenario, p *vnet.Script) int {
	size := minRegistrySend
	for _, n := range p.Nodes {
		inFlight := float64(min(n.Down, s.Origin.Egress)) * 2 * p.ToOrigin[n.Zone].Seconds()
		size = max(size, int(min(2*inFlight, maxRegistrySend))) // the kernel's overhead counts too
	}
	return size
}

const (
	mtu       = 1500
	tunName   = "wan"
	cardName  = "eth0"
	hostQueue = 50 * time.Millisecond // length of a card's queue, at its rate
	hostBurst = 5 * time.Millisecond  // length of a burst, at the card's rate
	minBurst  = 16 << 10              // bytes
	tunQueue  = 2000                  // packets that wait for the router
)

// wires are the namespaces of a lab and the links between them. One goroutine creates and closes
// them. While they are open, any goroutine may call slow and unplug.
type wires struct {
	zones    []*namespace // with a bridge for the cards of its hosts and a TUN device to the router
	hosts    []*namespace
	cards    []card // by host
	registry *namespace
	tuns     []io.ReadWriteCloser // by zone, followed by the registry's

	mu sync.Mutex // guards the rates of cards
}

// card is the network card of a host.
type card struct {
	zone            int
	inside, outside netlink.Link // the host's end, the bridge's end
	up, down        float64      // bytes a second
}

// build creates the namespaces and links of a scenario. The caller closes the wires, also after an
// error.
func (w *wires) build(s *spec.Scenario, p *vnet.Script) error {
	for z := range s.Zones {
		if err := w.addZone(z); err != nil {
			return fmt.Errorf("set up zone %s: %w", s.Zones[z].Name, err)
		}
	}
	inZone := make([]int, len(s.Zones))
	for _, n := range p.Nodes {
		if err := w.addHost(n, inZone[n.Zone]); err != nil {
			return fmt.Errorf("set up host %s: %w", n.Name, err)
		}
		inZone[n.Zone]++
	}
	if err := w.addRegistry(registrySend(s, p)); err != nil {
		return fmt.Errorf("set up the registry: %w", err)
	}
	return nil
}

func (w *wires) addZone(z int) error {
	ns, err := newNamespace()
	if err != nil {
		return err
	}
	w.zones = append(w.zones, ns)
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "hosts", MTU: mtu}}
	if err := ns.Links.LinkAdd(bridge); err != nil {
		return fmt.Errorf("add a bridge: %w", err)
	}
	return errors.Join(ns.up(bridge, gateway(z), 16), w.openTUN(ns, nil))
}

func (w *wires) addRegistry(sendBuffer int) error {
	var err error
	if w.registry, err = newNamespace(); err != nil {
		return err
	}
	sizes := fmt.Sprintf("4096 65536 %d", sendBuffer) // smallest, initial and largest
	return errors.Join(w.registry.set("ipv4/tcp_wmem", sizes), w.openTUN(w.registry, registryAddress()))
}

// openTUN creates the device that connects a namespace with all other namespaces.
func (w *wires) openTUN(ns *namespace, addr net.IP) error {
	err := ns.Do(func() error {
		dev, err := createTUN()
		if err != nil {
			return err
		}
		w.tuns = append(w.tuns, dev)
		return nil
	})
	if err != nil {
		return fmt.Errorf("open /dev/net/tun: %w", err)
	}
	link, err := ns.Links.LinkByName(tunName)
	if err != nil {
		return fmt.Errorf("find the TUN device: %w", err)
	}
	if err := errors.Join(ns.Links.LinkSetMTU(link, mtu), ns.Links.LinkSetTxQLen(link, tunQueue), ns.up(link, addr, 32)); err != nil {
		return err
	}
	return ns.route(link, everywhere(), nil)
}

// createTUN opens a TUN device in the namespace of the calling thread. The kernel leaves checksums
// and the cutting of TCP segments to it.
func createTUN() (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	req, err := unix.NewIfreq(tunName)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err == nil {
		err = unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4)
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "/dev/net/tun"), nil
}

// addHost creates a host's namespace and its card, and connects the card to the zone's bridge.
func (w *wires) addHost(n vnet.Node, i int) error {
	ns, err := newNamespace()
	if err != nil {
		return err
	}
	w.hosts = append(w.hosts, ns)
	zone := w.zones[n.Zone]
	bridge, err := zone.Links.LinkByName("hosts")
	if err != nil {
		return fmt.Errorf("find the bridge: %w", err)
	}
	c := card{zone: n.Zone, up: float64(n.Up), down: float64(n.Down)}
	name := fmt.Sprintf("h%d", i)
	pair := &netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: name, MTU: mtu, MasterIndex: bridge.Attrs().Index},
		PeerName:  cardName, PeerNamespace: ns.FD(),
	}
	if err := zone.Links.LinkAdd(pair); err != nil {
		return fmt.Errorf("add a veth pair: %w", err)
	}
	if c.outside, err = zone.Links.LinkByName(name); err != nil {
		return err
	}
	if c.inside, err = ns.Links.LinkByName(cardName); err != nil {
		return err
	}
	w.cards = append(w.cards, c)
	near := &net.IPNet{IP: net.IPv4(10, byte(1+n.Zone), 0, 0).To4(), Mask: net.CIDRMask(16, 32)}
	return errors.Join(
		zone.up(c.outside, nil, 0), ns.up(c.inside, hostAddress(n.Zone, i), 32), w.shape(len(w.cards)-1),
		ns.route(c.inside, near, nil), ns.route(c.inside, everywhere(), gateway(n.Zone)),
	)
}

func everywhere() *net.IPNet { return &net.IPNet{IP: net.IPv4zero.To4(), Mask: net.CIDRMask(0, 32)} }

// route adds a route to the namespace: packets for dst go through a link, directly or via a
// gateway.
func (n *namespace) route(link netlink.Link, dst *net.IPNet, gateway net.IP) error {
	r := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: dst, Gw: gateway, Congctl: congestion}
	if gateway == nil {
		r.Scope = netlink.SCOPE_LINK
	}
	if err := n.Links.RouteAdd(r); err != nil {
		return fmt.Errorf("route %v to %s with TCP congestion control %s: %w", dst, link.Attrs().Name, congestion, err)
	}
	return nil
}

// slow multiplies the rates of a host's network card, in both directions, by a factor.
func (w *wires) slow(host int, factor float64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cards[host].up *= factor
	w.cards[host].down *= factor
	return w.shape(host)
}

// unplug disconnects a host's card from its zone for good.
func (w *wires) unplug(host int) error {
	c := &w.cards[host]
	return w.zones[c.zone].Links.LinkSetDown(c.outside)
}

// up switches a link on, after giving it the address addr unless that is nil.
func (n *namespace) up(link netlink.Link, addr net.IP, bits int) error {
	if addr != nil {
		a := &netlink.Addr{IPNet: &net.IPNet{IP: addr, Mask: net.CIDRMask(bits, 32)}}
		if err := n.Links.AddrAdd(link, a); err != nil {
			return fmt.Errorf("give %s the address %v: %w", link.Attrs().Name, addr, err)
		}
	}
	if err := n.Links.LinkSetUp(link); err != nil {
		return fmt.Errorf("set up %s: %w", link.Attrs().Name, err)
	}
	return nil
}

// shape makes the rates in a host's card (up and down) take effect, at both ends of the card's
// link.
func (w *wires) shape(host int) error {
	c := &w.cards[host]
	return errors.Join(w.hosts[host].tbf(c.inside, c.up), w.zones[c.zone].tbf(c.outside, c.down))
}

// tbf limits the rate at which a link sends, in bytes per second; 0 is no limit.
func (n *namespace) tbf(link netlink.Link, rate float64) error {
	if rate <= 0 {
		return nil
	}
	burst := max(uint32(rate*hostBurst.Seconds()), minBurst)
	q := &netlink.Tbf{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT},
		Rate:       uint64(rate),
		Limit:      uint32(rate*hostQueue.Seconds()) + burst,
		Buffer:     netlink.Xmittime(uint64(rate), burst),
	}
	if err := n.Links.QdiscReplace(q); err != nil {
		return fmt.Errorf("shape %s with tbf (kernel module sch_tbf): %w", link.Attrs().Name, err)
	}
	return nil
}

// close closes everything. The kernel then removes the namespaces that no process uses.
func (w *wires) close() {
	for _, dev := range w.tuns {
		_ = dev.Close() // an error does not keep it open
	}
	for _, ns := range append(append(w.hosts, w.zones...), w.registry) {
		if ns != nil {
			ns.Close()
		}
	}
}
