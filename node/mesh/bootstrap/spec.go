package bootstrap

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// defaultPort is the port of --p2p-addr, used where an address has none.
const defaultPort = "65003"

// kind says how a value of --bootstrap names members.
type kind uint8

const (
	kindAddr kind = iota + 1
	kindFile
	kindMDNS
)

// Spec is a parsed value of --bootstrap.
type Spec struct {
	kind   kind
	target        // kindAddr: may have a DNS name
	path   string // kindFile
}

// IsAddress reports whether the value names nodes by an address or a DNS name.
func (s Spec) IsAddress() bool { return s.kind == kindAddr }

// Canonical returns the same text for all spellings of an address in --bootstrap. It returns other
// values as they are.
func Canonical(value string) string {
	spec, err := parseAddr(value)
	if err != nil {
		return value
	}
	return spec.addr.String() + " " + spec.id.String()
}

// Parse parses a value of --bootstrap: HOST[:PORT], a multiaddr, dns:NAME[:PORT], file:PATH or mdns.
func Parse(s string) (Spec, error) {
	if path, ok := strings.CutPrefix(s, "file:"); ok && path != "" {
		return Spec{kind: kindFile, path: path}, nil
	}
	if s == "mdns" {
		return Spec{kind: kindMDNS}, nil
	}
	return parseAddr(s)
}

// parseAddr accepts HOST[:PORT], dns:NAME[:PORT], /ip4|ip6|dns|dns4|dns6/HOST/tcp/PORT
// with or without /p2p/ID, and /dnsaddr/NAME.
func parseAddr(s string) (Spec, error) {
	text := s
	if !strings.HasPrefix(s, "/") {
		if text = multiaddrOf(s); text == "" {
			return Spec{}, fmt.Errorf("%q: want HOST, HOST:PORT, a multiaddr, dns:NAME, file:PATH or mdns", s)
		}
	}
	text = strings.NewReplacer("/dns4/", "/dns/", "/dns6/", "/dns/").Replace(text) // any address of a name will do
	a, err := multiaddr.NewMultiaddr(text)
	if err != nil {
		return Spec{}, fmt.Errorf("%q is not a multiaddr: %w", s, err)
	}
	transport, id := peer.SplitAddr(a)
	spec := Spec{kind: kindAddr, target: target{transport, id}}
	if len(transport) == 0 {
		return Spec{}, fmt.Errorf("%q has no address", s)
	}
	first := transport[0].Protocol().Code
	if first == multiaddr.P_DNSADDR && len(transport) == 1 {
		return spec, nil
	}
	switch first {
	case multiaddr.P_IP4, multiaddr.P_IP6, multiaddr.P_DNS:
		if len(transport) == 2 && transport[1].Protocol().Code == multiaddr.P_TCP {
			return spec, nil
		}
	}
	return Spec{}, fmt.Errorf("%q: want /ip4/ADDR/tcp/PORT[/p2p/ID], /dns4/NAME/tcp/PORT[/p2p/ID] or /dnsaddr/NAME", s)
}

// multiaddrOf returns the multiaddr of HOST[:PORT] or dns:NAME[:PORT]. It returns "" for other text.
func multiaddrOf(s string) string {
	name, isName := strings.CutPrefix(s, "dns:")
	if isHost(s) || isName && !strings.Contains(name, ":") {
		name = net.JoinHostPort(name, defaultPort)
	}
	host, port, err := net.SplitHostPort(name)
	if err != nil || host == "" || port == "0" || strings.ContainsAny(host, "/ ") {
		return ""
	}
	kind := "dns"
	if ip, err := netip.ParseAddr(host); err == nil {
		kind = "ip6"
		if ip.Is4() {
			kind = "ip4"
		}
	}
	return "/" + kind + "/" + host + "/tcp/" + port
}

// dnsName matches a name whose last label is not a number, so it matches no mistyped IP address.
var dnsName = regexp.MustCompile(`^(\w[\w-]*\.)*(\d[\d-]*)?[A-Za-z][\w-]*\.?$`)

// reservedWords look like host names, but whoever writes them means something else. With a port
// they count as names.
var reservedWords = []string{"mdns", "dns", "file", "none", "true", "false"}

// isHost reports whether s is an IP address or a host name, without a port.
func isHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	return dnsName.MatchString(s) && !slices.Contains(reservedWords, strings.ToLower(s))
}
