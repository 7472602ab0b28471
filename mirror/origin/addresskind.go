package origin

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
)

// addressKinds is a set of kinds of IP addresses.
type addressKinds uint8

const (
	public    addressKinds = 1 << iota
	private                // RFC 1918, RFC 4193, RFC 6598
	loopback               // this machine
	linkLocal              // includes the metadata services of clouds
)

func (k addressKinds) String() string {
	if k == 0 {
		return "unusable"
	}
	var names []string
	for i, n := range []string{"public", "private", "loopback", "link-local"} {
		if k&(1<<i) != 0 {
			names = append(names, n)
		}
	}
	return strings.Join(names, "|")
}

var (
	shared = netip.MustParsePrefix("100.64.0.0/10")
	nat64  = netip.MustParsePrefix("64:ff9b::/96")
	thisV4 = netip.MustParsePrefix("0.0.0.0/8")

	// metadata services outside of 169.254.0.0/16: EC2 over IPv6, Alibaba, Azure's wire server,
	// Oracle.
	metadata = []netip.Addr{
		netip.MustParseAddr("fd00:ec2::254"),
		netip.MustParseAddr("100.100.100.200"),
		netip.MustParseAddr("168.63.129.16"),
		netip.MustParseAddr("192.0.0.192"),
	}
)

// kindOf returns the kind of an address, or 0 for one that no server can have, like a multicast
// address.
func kindOf(a netip.Addr) addressKinds {
	a = a.Unmap().WithZone("")
	if nat64.Contains(a) { // the IPv4 address is in the last four bytes
		b := a.As16()
		a = netip.AddrFrom4([4]byte(b[12:]))
	}
	for _, m := range metadata {
		if a == m {
			return linkLocal
		}
	}
	switch {
	case a.IsLoopback(), a.IsUnspecified(), thisV4.Contains(a): // connecting to 0.0.0.0 reaches this machine
		return loopback
	case a.IsLinkLocalUnicast():
		return linkLocal
	case a.IsPrivate(), shared.Contains(a):
		return private
	case a.IsGlobalUnicast():
		return public
	}
	return 0
}

// kindOfConn returns the kind of a connection's remote address.
func kindOfConn(addr net.Addr) addressKinds {
	if carried, ok := addr.(addressKinds); ok {
		return carried
	}
	ap, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return 0
	}
	return kindOf(ap.Addr())
}

// control refuses to connect to an address whose kind is not in k. Use it as the Control function
// of a [net.Dialer], which calls it with the resolved address.
func (k addressKinds) control(_, address string, _ syscall.RawConn) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: address %q", ErrRefused, address)
	}
	if kind := kindOf(ap.Addr()); kind&k == 0 {
		return &addressError{ap.Addr(), kind}
	}
	return nil
}

// addressError is an ErrRefused for an address of a kind that is not allowed.
type addressError struct {
	addr netip.Addr
	kind addressKinds
}

func (e *addressError) Error() string {
	return fmt.Sprintf("%v: %s is a %s address", ErrRefused, e.addr, e.kind)
}
func (e *addressError) Unwrap() error { return ErrRefused }

// explainAddress adds to an addressError which host has the address, and the setting that allows it
// if there is one. It returns other errors unchanged.
func (ep *endpoint) explainAddress(u *url.URL, err error) error {
	var refused *addressError
	if !errors.As(err, &refused) {
		return err
	}
	cause, remedy := ErrRefused, ""
	isLocal := refused.kind == loopback && sameOrigin(u, ep.base)
	if isLocal && refused.addr.IsLoopback() { // name servers give 0.0.0.0 for a blocked name
		cause = ErrLoopback
	}
	if !ep.configured && (refused.kind == private || isLocal) {
		remedy = fmt.Sprintf(" (to allow that, add %s=%s://%s to the setting registry)", ep.name, ep.base.Scheme, ep.base.Host)
	}
	return fmt.Errorf("%w: %s has the %s address %s%s", cause, clip(u.Host), refused.kind, refused.addr, remedy)
}

// GuardClient refuses to connect to loopback and link-local addresses and to metadata services. It
// allows public and private addresses. Use it as the Control function of a [net.Dialer] for
// connections that clients of meshd ask for.
func GuardClient(network, address string, c syscall.RawConn) error {
	return (public | private).control(network, address, c)
}

// OwnAddress reports whether an address belongs to this machine: it is loopback, unspecified, or
// in the list local.
func OwnAddress(address netip.Addr, local []netip.Addr) bool {
	if kindOf(address) == loopback {
		return true
	}
	for _, a := range local {
		if a.Unmap().WithZone("") == address.Unmap().WithZone("") {
			return true
		}
	}
	return false
}
