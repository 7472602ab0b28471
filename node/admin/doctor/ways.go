package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/outdated"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

const (
	// reportZoneFor is how long a lost zone is reported as a problem. After that, the operator has
	// probably given it up.
	reportZoneFor = 24 * time.Hour
	// reportHostsFor is the same for hosts of a zone that is still there, and for an old address.
	reportHostsFor = time.Hour
)

// isIndirect reports whether a member is behind NAT, or is reached only through another one.
// Advice about its firewall would then be wrong.
func (h *otherHost) isIndirect() bool {
	return h.gone == 0 && !h.silent && (h.natAt != "" || h.via != "")
}

// hasVanished reports whether a member has been connected, and answers no more.
func (h *otherHost) hasVanished() bool {
	return h.gone == 0 && (h.silent || h.away > 0 && h.control != nil && !h.hasOtherKey() && !h.isMissingSeed())
}

// checkIndirectHosts names the members that are behind NAT, and those that another one forwards
// to.
func (m *mesh) checkIndirectHosts() (out []Check) {
	var natted, forwarded []string
	for _, h := range m.hosts {
		switch {
		case !h.isIndirect():
		case h.natAt != "":
			natted = append(natted, h.name+" at "+h.natAt)
		default:
			forwarded = append(forwarded, h.name+", reached through "+h.via)
		}
	}
	slices.Sort(natted)
	slices.Sort(forwarded)
	if len(natted) > 0 {
		out = one(Warn, "NAT of others", "behind NAT: "+someOf(natted)+". Pieces come over connections that they open",
			"nothing on this host. To spare other hosts the forwarding, see `meshd doctor` there")
	}
	if len(forwarded) > 0 {
		out = append(out, Check{
			Warn, "forwarded", "NAT or a firewall blocks direct connections to " + someOf(forwarded),
			"nothing, if the host between them has enough bandwidth on its link for all pieces; else let one of the two accept connections from the other",
		})
	}
	return out
}

// checkOwnNAT reports whether a NAT keeps members from the ports of this node.
func (m *mesh) checkOwnNAT() []Check {
	for _, t := range m.tests {
		closed := m.ports.Closed(t.Control, t.Data)
		switch {
		case t.err != nil || closed == "":
		case m.advertised != "":
			return one(Fail, "ports from outside", fmt.Sprintf("%s cannot connect to %s of this host at --advertise-addr %s", t.by, closed, m.advertised),
				"correct or remove --advertise-addr and --advertise-data-port, or forward and open the ports there")
		case t.translated:
			return one(Warn, "ports from outside", fmt.Sprintf("this host is behind NAT: %s sees it at %s, and cannot connect to %s there", t.by, t.From, closed),
				"nothing, if one host of the mesh can be reached by all: it forwards pieces. Else forward or publish "+closed+
					" to this host; for other numbers outside, set --advertise-addr and --advertise-data-port")
		}
	}
	return nil
}

// outsideAddr returns a clause that names the address outside of this host at which members reach
// it. It returns "" if they reach it at its own address.
func (m *mesh) outsideAddr() string {
	for _, t := range m.tests {
		if t.translated && t.ControlAtFrom {
			return fmt.Sprintf(", at %s (published ports, or NAT that forwards them)", t.From)
		}
	}
	return ""
}

// checkVanished names the members that answer no more.
func (m *mesh) checkVanished() []Check {
	var names []string
	for _, h := range m.hosts {
		if h.hasVanished() {
			names = append(names, h.name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return one(Warn, "lost hosts", "no answer any more from "+someOf(names)+": switched off, hanging, or cut off from the network",
		"nothing, if that is intended: pulls do not wait for them. Else look at those hosts and the link to them")
}

// checkSplit reports whether the mesh seems to have fallen apart.
func (n *Node) checkSplit(context.Context) []Check {
	lost := slices.DeleteFunc(n.Bootstrap.Lost(), func(m bootstrap.Saved) bool { return outdated.Is(n.Host, m.ID) })
	return splitChecks(n.Zone.Name, n.Topology.Members(), lost, time.Now())
}

// splitChecks names the zones that are lost as a whole, or else the lost hosts if they are about
// half of the mesh. A node without any peer has other checks.
func splitChecks(ownZone string, members []topology.Member, lost []bootstrap.Saved, now time.Time) []Check {
	const do = "if those hosts still run, repair the link to them: this node keeps trying them, and joins them again by itself"
	there, connected := map[string]bool{ownZone: true, "": true, topology.Undecided: true}, 0
	for _, m := range members {
		if m.Connected {
			there[m.Zone], connected = true, connected+1
		}
	}
	var zones, hosts []string
	for _, m := range lost {
		// In a large mesh the lost host may have been this node's only connection to its zone.
		outlives := func(o topology.Member) bool {
			return o.OnDemand && o.Zone == m.Zone && o.LastSeen.Sub(m.Seen) > time.Minute
		}
		if away := now.Sub(m.Seen); !there[m.Zone] && !slices.ContainsFunc(members, outlives) && away < reportZoneFor {
			zones = append(zones, m.Zone)
		} else if m.Host != "" && away < reportHostsFor {
			hosts = append(hosts, m.Host)
		}
	}
	slices.Sort(zones)
	slices.Sort(hosts)
	switch {
	case connected == 0:
	case len(zones) > 0:
		return one(Warn, "split", "the mesh may be split: no host answers in zone "+someOf(slices.Compact(zones)), do)
	case len(hosts) > connected:
		return one(Warn, "split", "the mesh may be split: no answer from "+someOf(hosts), do)
	}
	return nil
}

// checkAddresses reports a new address of this host, and which of several networks carries pieces.
func (n *Node) checkAddresses(context.Context) []Check {
	var own []netip.Addr
	for _, a := range n.Host.Addrs() {
		if ip := p2p.IPOf(a); ip.Is4() && n.Own.IsLocal(ip) { // hosts have several IPv6 addresses in one network
			own = append(own, ip)
		}
	}
	var sources []netip.Addr
	for _, m := range n.Topology.Members() {
		if a, err := netip.ParseAddrPort(m.DataAddr); err == nil && m.Connected && m.Via == "" {
			sources = append(sources, a.Addr())
		}
	}
	out := networkCheck(own, sources)
	if lost := n.Own.Lost(); time.Since(lost.At) < reportHostsFor && !n.Own.IsLocal(lost.IP) {
		out = append(out, Check{
			Warn, "address", fmt.Sprintf("the address of this host has changed: it lost %s %s ago", lost.IP, units.DurationText(time.Since(lost.At).Truncate(time.Second))),
			"nothing, unless --bootstrap of other hosts names the old one: members learn the new one by themselves",
		})
	}
	return out
}

// networkCheck says which networks carry pieces, if this host has several. own has its addresses,
// and sources those from which it takes pieces.
func networkCheck(own, sources []netip.Addr) []Check {
	if len(own) < 2 || len(sources) == 0 {
		return nil
	}
	var all, used []string
	for _, ip := range own {
		all = append(all, ip.String())
	}
	for _, source := range sources {
		used = append(used, slices.MaxFunc(own, func(a, b netip.Addr) int {
			return topology.CommonBits(a, source) - topology.CommonBits(b, source)
		}).String())
	}
	slices.Sort(used)
	return one(OK, "networks", fmt.Sprintf("this host is in several (%s), and exchanges pieces over %s; --bootstrap or --advertise-addr choose another",
		someOf(all), someOf(slices.Compact(used))), "")
}
