package doctor

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// otherIPVersion returns a message if this node and the members that it knows have no IP version in
// common, and "" otherwise.
func (n *Node) otherIPVersion() string {
	var theirs []string
	for _, m := range n.Topology.Members() {
		theirs = append(theirs, ipVersions(m.Addrs)...)
	}
	return differentVersions(ipVersions(n.Host.Addrs()), theirs)
}

// differentVersions describes two lists of IP versions if they have none in common.
func differentVersions(own, theirs []string) string {
	if len(own) == 0 || len(theirs) == 0 || slices.ContainsFunc(own, func(v string) bool { return slices.Contains(theirs, v) }) {
		return ""
	}
	return fmt.Sprintf("this node has only %s addresses, the others only %s", own[0], theirs[0])
}

// ipVersions returns the IP version of each address, IPv4 or IPv6.
func ipVersions(addrs []multiaddr.Multiaddr) (out []string) {
	for _, a := range addrs {
		if ip, err := manet.ToIP(a); err == nil {
			out = append(out, ipVersion(ip))
		}
	}
	return out
}

func ipVersion(ip net.IP) string {
	if ip.To4() != nil {
		return "IPv4"
	}
	return "IPv6"
}

// unroutable returns the IP version of an address that this host has no route to, "" if err is
// about something else.
func unroutable(err error) string {
	var dial *net.OpError
	if !errors.As(err, &dial) || !errors.Is(dial, syscall.ENETUNREACH) && !errors.Is(dial, syscall.EADDRNOTAVAIL) {
		return ""
	}
	if to, ok := dial.Addr.(*net.TCPAddr); ok {
		return ipVersion(to.IP)
	}
	return ""
}
