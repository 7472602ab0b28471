// Package mirroraddr has the two addresses at which a node serves the clients on its host, and
// finds out which of them a client should use.
//
// Clients send their passwords to the mirror, and trust its tags. While the node is stopped, any
// user can listen on its default port. So a node with the default address also listens on a
// privileged port if it may, and clients use that one. Nothing holds either port for a stopped
// node, so that clients go to the registry at once.
package mirroraddr

import (
	"net"
	"os"
	"strconv"
	"strings"
)

// The ports and their addresses. Hosts with rootless containers often let all users listen from
// port 53, 80 or 443 on, so the privileged port is below those.
const (
	PlainPort      = "65001"
	PrivilegedPort = "16"

	Plain      = "127.0.0.1:" + PlainPort // the default of --mirror-addr
	Privileged = "127.0.0.1:" + PrivilegedPort
)

// PrivilegedFor returns the privileged address of a node with this --mirror-addr, or "" if it has
// none. Only the node that holds Plain has one, so the nodes of a machine never compete for it.
func PrivilegedFor(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	isAll := host == "" || net.ParseIP(host).IsUnspecified()
	hasLoopback := isAll || host == "127.0.0.1" || host == "localhost"
	if port == PlainPort && hasLoopback {
		return Privileged
	}
	return ""
}

// OtherPort returns the node's second port for one of its two ports, and "" for any other port.
func OtherPort(port string) string {
	switch port {
	case PlainPort:
		return PrivilegedPort
	case PrivilegedPort:
		return PlainPort
	}
	return ""
}

// SameNode reports whether two ports lead to the same node.
func SameNode(a, b string) bool { return a == b || a != "" && a == OtherPort(b) }

// AnyUserMayListen reports whether a user without privileges could listen on a port of this host.
func AnyUserMayListen(port string) bool {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_unprivileged_port_start")
	first, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		first = 1024 // the kernel's default
	}
	n, _ := strconv.Atoi(port)
	return n >= first
}
