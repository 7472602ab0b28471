package topology

import (
	"math/bits"
	"net/netip"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/node/mesh/p2p"
)

const (
	maxDataAddrs = 4 // the most addresses of one member that are tried
	// minCommonBits is how many leading bits two addresses need in common to be in related
	// networks.
	minCommonBits = 8
)

// DataAddrs returns the addresses ip:port at which a member may serve pieces, the best one first.
func (m *Map) DataAddrs(id peer.ID) (out []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.peers[id]; e != nil {
		for _, a := range e.dataAddrs(m.entrances) {
			out = append(out, a.String())
		}
	}
	return out
}

// SetEntrances sets the addresses at which this node has found the mesh. If members are in several
// networks, pieces are exchanged over the network of these addresses.
func (m *Map) SetEntrances(ips []netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Equal(ips, m.entrances) {
		return
	}
	m.entrances = ips
	for _, e := range m.peers {
		m.touch(e)
	}
	m.wake()
}

// dataAddr returns the first of dataAddrs, "" if there is none.
func (e *entry) dataAddr(entrances []netip.Addr) string {
	if addrs := e.dataAddrs(entrances); len(addrs) > 0 {
		return addrs[0].String()
	}
	return ""
}

// dataAddrs returns the addresses at which the peer may serve pieces. If the peer names a host for
// this, there is no other. Otherwise they are, in this order:
//
//  1. the one in the network by which the mesh was found
//  2. that of the connection, if this node dialed it or the peer advertises it
//  3. all that the peer advertises
//  4. the one from which the peer came
func (e *entry) dataAddrs(entrances []netip.Addr) (out []netip.AddrPort) {
	if !e.known || e.member.DataPort == 0 {
		return nil
	}
	var ips []netip.Addr
	if named, err := netip.ParseAddr(e.member.DataHost); err == nil {
		ips = append(ips, named)
	} else {
		ips = e.hosts(entrances)
	}
	for _, ip := range ips {
		if a := netip.AddrPortFrom(ip, e.member.DataPort); !slices.Contains(out, a) && len(out) < maxDataAddrs {
			out = append(out, a)
		}
	}
	return out
}

// hosts returns the IP addresses for dataAddrs, if the peer names none. Some may be there twice.
func (e *entry) hosts(entrances []netip.Addr) (ips []netip.Addr) {
	for _, a := range e.member.Addrs {
		if ip := p2p.IPOf(a); ip.IsValid() {
			ips = append(ips, ip)
		}
	}
	from := e.path.remote
	if e.path.dialed || slices.Contains(ips, from) {
		ips = slices.Insert(ips, 0, from)
	}
	if ips = preferNear(ips, entrances); from.IsValid() && (len(ips) == 0 || !from.IsLoopback()) {
		ips = append(ips, from)
	}
	return ips
}

// preferNear moves to the front the address that shares the longest prefix with one of the
// entrances. In a tie, the earlier address wins. A public address never overtakes a private one,
// because clouds charge for its traffic.
func preferNear(ips, entrances []netip.Addr) []netip.Addr {
	best, most := 0, minCommonBits-1
	for i, ip := range ips {
		if ips[0].IsPrivate() && !ip.IsPrivate() {
			continue
		}
		for _, entrance := range entrances {
			if n := CommonBits(ip, entrance); n > most {
				best, most = i, n
			}
		}
	}
	if best > 0 {
		return slices.Insert(ips, 0, ips[best])
	}
	return ips
}

// CommonBits returns how many leading bits two addresses have in common.
func CommonBits(a, b netip.Addr) int {
	if a.Is4() != b.Is4() {
		return 0
	}
	x, y := a.As16(), b.As16()
	n := a.BitLen() - 128 // the prefix of IPv4 addresses in this form does not count
	for i := range x {
		if n += bits.LeadingZeros8(x[i] ^ y[i]); x[i] != y[i] {
			break
		}
	}
	return n
}
