package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/reach"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

const (
	maxHosts = 64 // other hosts whose ports are tried
	maxAsked = 8  // members that are asked to try the ports of this node
	maxNames = 5  // hosts in one message
)

// survey is what this node has found out about the other hosts, and from them.
type survey struct {
	hosts     []otherHost
	tests     []test
	strangers []string    // IP addresses from which somebody connects with another mesh key
	ports     reach.Ports // of this node
	own       []string    // addresses ip:port of this node
}

// otherHost is another host of the mesh, and how its ports answer.
type otherHost struct {
	name      string   // with its IP address
	addrs     []string // of its control port
	ports     reach.Ports
	seed      bool
	connected bool
	gone      time.Duration // how long ago it stopped being a member; 0 if it is one
	away      time.Duration // how long a formerly connected member has been unreachable; else 0
	silent    bool          // it is connected, but does not answer pings

	unreachable bool   // it says that others cannot dial it
	natAt       string // the address of the NAT that keeps others from it, "" if none is known
	via         string // the name of the member that forwards the connection, "" if none does

	control, data error // of connecting to its ports; nil if it answers
}

// test is a member's attempt to connect to the ports of this node.
type test struct {
	by string // its name
	reach.Answer
	err        error // it has not tried
	translated bool  // it sees this node at an address that this host does not have
}

// look tries the ports of other hosts, and lets some of them try those of this node.
func (n *Node) look(ctx context.Context) survey {
	list := n.otherHosts()
	control, data := make([]error, len(list)), make([]error, len(list))
	var wg sync.WaitGroup
	for i, h := range list {
		wg.Go(func() { control[i], data[i] = n.Reach.Try(ctx, h) })
	}
	s := n.askAround(ctx, list)
	wg.Wait()
	for i := range s.hosts {
		s.hosts[i].control, s.hosts[i].data = control[i], data[i]
	}
	return s
}

// askAround lets some of the listed hosts try the ports of this node. It does not try theirs.
func (n *Node) askAround(ctx context.Context, list []topology.Member) survey {
	s := survey{hosts: make([]otherHost, len(list)), ports: n.ownPorts()}
	for _, a := range n.Host.Addrs() {
		if _, addr, err := manet.DialArgs(a); err == nil {
			s.own = append(s.own, addr)
		}
	}
	var wg sync.WaitGroup
	var mu sync.Mutex // guards s.tests
	asked := 0
	for i, h := range list {
		s.hosts[i] = describe(h)
		if h.Via != "" {
			s.hosts[i].via = n.Topology.Name(h.Via)
		}
		if !h.Connected || h.Via != "" || asked == maxAsked {
			continue
		}
		asked++
		wg.Go(func() {
			a, err := n.Reach.Ask(ctx, h.ID)
			mu.Lock()
			defer mu.Unlock()
			s.tests = append(s.tests, test{describe(h).name, a, err, a.From.IsValid() && !n.Own.IsLocal(a.From)})
		})
	}
	wg.Wait()
	slices.SortFunc(s.tests, func(a, b test) int { return cmp.Compare(a.by, b.by) })
	for _, t := range s.tests {
		s.strangers = append(s.strangers, t.Strangers...)
	}
	s.strangers = append(s.strangers, n.Strangers()...)
	slices.Sort(s.strangers)
	s.strangers = slices.Compact(s.strangers)
	return s
}

// otherHosts returns the hosts whose ports to test: seeds first, then members, then hosts that are
// gone. It leaves out hosts that are not admitted, are written off, or are back with another
// identity. In a large mesh it takes only the neighbours, because without a connection, closed
// ports look like a NAT or a dead host.
func (n *Node) otherHosts() []topology.Member {
	list := n.Topology.Hosts()
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	present := make(map[string]bool)
	for _, h := range list {
		present[h.DataAddr] = present[h.DataAddr] || !h.Gone
	}
	list = slices.DeleteFunc(list, func(h topology.Member) bool {
		return h.OnDemand || !n.Gate.Admits(h.ID) || h.Gone && (present[h.DataAddr] || n.Bootstrap.IsWrittenOff(h.ID))
	})
	rank := func(h topology.Member) int {
		switch {
		case h.Seed:
			return 0
		case !h.Gone:
			return 1
		}
		return 2
	}
	slices.SortStableFunc(list, func(a, b topology.Member) int { return cmp.Compare(rank(a), rank(b)) })
	return list[:min(len(list), maxHosts)]
}

func describe(h topology.Member) otherHost {
	out := otherHost{name: h.Agent.Host, ports: reach.PortsOf(h), seed: h.Seed, connected: h.Connected, silent: h.Silent, unreachable: h.Unreachable}
	if !h.Connected && h.Failures > 0 && h.Agent.Host != "" { // only a connection tells the name
		out.away = max(time.Since(h.LastSeen), time.Second)
	}
	announced := slices.ContainsFunc(h.Addrs, func(a multiaddr.Multiaddr) bool { return p2p.IPOf(a) == h.From })
	if h.Unreachable && h.From.IsValid() && !h.From.IsLoopback() && !announced {
		out.natAt = h.From.String()
	}
	if h.Gone {
		out.gone = max(time.Since(h.LastSeen), time.Second)
	}
	for _, a := range h.Addrs {
		if _, addr, err := manet.DialArgs(a); err == nil {
			out.addrs = append(out.addrs, addr)
		}
	}
	ip, _, _ := net.SplitHostPort(h.DataAddr)
	switch {
	case ip != "" && out.name != "":
		out.name += " (" + ip + ")"
	case out.name == "":
		out.name = cmp.Or(ip, h.ID.String())
	}
	return out
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// hasOtherKey reports whether a node with another key answers at a host's address. It returns
// false if the host is connected. The answer then comes from a different machine, since private
// networks use the same addresses.
func (h *otherHost) hasOtherKey() bool { return !h.connected && errors.Is(h.control, p2p.ErrOtherKey) }

// isMissingSeed reports whether a host is a seed that does not run.
func (h *otherHost) isMissingSeed() bool {
	return h.seed && !h.connected && h.control != nil && !h.hasOtherKey()
}

// closed names the ports of a member that do not answer, "" if both do.
func (h *otherHost) closed() string {
	if h.gone > 0 || h.hasOtherKey() || h.isMissingSeed() || h.isIndirect() || h.hasVanished() {
		return ""
	}
	return h.ports.Closed(h.control == nil, h.data == nil)
}

// names reports whether one of the checks of other hosts reports the host at an address ip:port.
func (s *survey) names(addr string) bool {
	return slices.ContainsFunc(s.hosts, func(h otherHost) bool {
		return slices.Contains(h.addrs, addr) && (h.hasOtherKey() || h.isMissingSeed() || h.hasVanished() || h.closed() != "")
	})
}

// withOtherKey returns the names of the hosts with another mesh key, sorted. It judges a known
// host by how its port answers, not by the lists of strangers. Those lists keep a host for a
// minute after the key was corrected on either side.
func (s *survey) withOtherKey() (others []string) {
	known := slices.Clone(s.own)
	for _, h := range s.hosts {
		known = append(known, h.addrs...)
		if h.hasOtherKey() {
			others = append(others, h.name)
		}
	}
	for _, ip := range s.strangers {
		if !isAt(known, ip) {
			others = append(others, ip)
		}
	}
	slices.Sort(others)
	return others
}

// checkKeys names the hosts with another mesh key. It is for a node that is in the mesh, or has
// not found it yet.
func (m *mesh) checkKeys() []Check {
	others := m.withOtherKey()
	if len(others) == 0 {
		return one(OK, "mesh key", cmp.Or(m.keyFile, "none"), "")
	}
	return one(Warn, "mesh key", "not the same on "+someOf(others)+", which cannot join the mesh",
		"run `meshd doctor` there. A host of another mesh must not get this key: correct its --bootstrap, if that names this mesh")
}

// isAt reports whether one of the addresses ip:port has this IP address.
func isAt(addrs []string, ip string) bool {
	return slices.ContainsFunc(addrs, func(a string) bool {
		ap, err := netip.ParseAddrPort(a)
		return err == nil && ap.Addr().String() == ip
	})
}

// checkMissingSeeds names the seeds that do not run.
func (m *mesh) checkMissingSeeds() []Check {
	var missing []string
	for _, h := range m.hosts {
		if h.isMissingSeed() {
			missing = append(missing, h.name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return one(Warn, "seeds", "no answer from "+someOf(missing), "start meshd there again, or on another node of that zone, set --seed")
}

// checkPortsOfOthers names the hosts to whose ports this node cannot connect.
func (m *mesh) checkPortsOfOthers() []Check {
	hosts := make(map[string][]string) // by what is closed
	tried, theirs := 0, false          // theirs: other members cannot dial one of them either
	for _, h := range m.hosts {
		if h.gone > 0 || h.isIndirect() || h.hasVanished() {
			continue
		}
		tried++
		if closed := h.closed(); closed != "" {
			hosts[closed] = append(hosts[closed], h.name)
			theirs = theirs || h.unreachable
		}
	}
	for closed, names := range hosts {
		if len(names) == tried && tried > 1 && !theirs {
			return one(Fail, "ports of others", fmt.Sprintf("this host cannot connect to %s of any other host", closed),
				"allow these outgoing connections: look at this host's own firewall first")
		}
	}
	return closedChecks(hosts, Warn, "ports of others", "%s closed on %s", "there")
}

// closedChecks returns a check for each key of hosts. A key names the closed ports, and its value
// has the hosts on which they are closed. found is the format of the check's result, and where
// says whose firewall to open.
func closedChecks(hosts map[string][]string, level Level, what, found, where string) []Check {
	var out []Check
	for _, closed := range slices.Sorted(maps.Keys(hosts)) {
		names := hosts[closed]
		slices.Sort(names)
		out = append(out, Check{
			level, what, fmt.Sprintf(found, closed, someOf(names)),
			"open " + closed + " for all hosts of the mesh, in the firewall " + where + " and in any firewall between the hosts",
		})
	}
	return out
}

// checkOwnPorts says whether other hosts can connect to the ports of this node.
func (m *mesh) checkOwnPorts() []Check {
	const what = "ports from outside"
	if nat := m.checkOwnNAT(); nat != nil {
		return nat
	}
	hosts := make(map[string][]string) // by what is closed to them
	var problem error
	tried := 0
	for _, t := range m.tests {
		if t.err != nil {
			problem = t.err
			continue
		}
		tried++
		closed := m.ports.Closed(t.Control, t.Data)
		hosts[closed] = append(hosts[closed], t.by)
	}
	if tried == 0 && problem != nil {
		return one(Skipped, what, "not known: none of the hosts that were asked has tested them: "+problem.Error(), "")
	}
	open := hosts[""]
	delete(hosts, "")
	level := Warn
	switch {
	case len(hosts) == 0 && tried > 0:
		return one(OK, what, "open to "+someOf(open)+m.outsideAddr(), "")
	case len(open) == 0:
		level = Fail
	}
	return closedChecks(hosts, level, what, "%s of this host closed to %s", "of this host")
}

// someOf lists the first names, and says how many more there are.
func someOf(names []string) string {
	text := strings.Join(names[:min(len(names), maxNames)], ", ")
	if more := len(names) - maxNames; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// ownPorts returns the ports on which this node listens.
func (n *Node) ownPorts() reach.Ports {
	p := reach.Ports{Data: portOf(n.DataAddr)}
	for _, a := range n.Host.Network().ListenAddresses() {
		if _, addr, err := manet.DialArgs(a); err == nil {
			p.Control = portOf(addr)
		}
	}
	return p
}
