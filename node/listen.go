package node

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/p2p"
)

// listeners has the open ports of a node, except for those of the libp2p host.
type listeners struct {
	mirror, admin, data net.Listener

	preheat, metrics, models net.Listener // nil without their flags
}

// address is one that the node listens on: HOST:PORT or unix:PATH.
type address struct{ flag, addr string }

// addresses returns the addresses of the node's servers, without those that are not configured.
func addresses(cfg *Config) []address {
	data := cfg.Exchange.DataAddr
	if cfg.P2P.MeshKey == "" {
		data = p2p.LoopbackOnlyHostPort(data)
	}
	return slices.DeleteFunc([]address{
		{"mirror-addr", cfg.Mirror.Addr},
		{"models-addr", cfg.Mirror.ModelsAddr},
		{"admin-addr", cfg.Admin.Addr},
		{"data-addr", data},
		{"preheat-addr", cfg.Preheat.Addr},
		{"metrics-addr", cfg.Admin.MetricsAddr},
	}, func(a address) bool { return a.addr == "" })
}

// listen opens the TCP ports. It runs early in the start, so that a node whose address is in use
// fails before it has done anything else. It adds the sockets to open, by flag. If the node has
// restarted within this process, it uses the sockets that are there.
func listen(cfg *Config, open map[string]sockets.Socket, c *closers) (_ *listeners, err error) {
	lent := make(map[string]net.Listener)
	for _, a := range addresses(cfg) {
		socket := open[a.flag]
		if socket == nil {
			if socket, err = sockets.Listen(a.flag, a.addr); err != nil {
				return nil, err
			}
			open[a.flag] = socket
		}
		if lent[a.flag], err = sockets.Lend(socket); err != nil {
			return nil, err
		}
		c.add(lent[a.flag].Close)
	}
	return &listeners{
		mirror: lent["mirror-addr"], admin: lent["admin-addr"], data: lent["data-addr"],
		preheat: lent["preheat-addr"], metrics: lent["metrics-addr"], models: lent["models-addr"],
	}, nil
}

// ports returns the numbers of the TCP ports.
func (l *listeners) ports() (ports []uint16) {
	for _, l := range []net.Listener{l.mirror, l.admin, l.data, l.preheat, l.metrics, l.models} {
		if l == nil {
			continue
		}
		if a, ok := l.Addr().(*net.TCPAddr); ok {
			ports = append(ports, uint16(a.Port))
		}
	}
	return ports
}

// listensOnIPv4Only reports whether a port is open on all IPv4 addresses of this host, and on no
// IPv6 address.
func listensOnIPv4Only(l net.Listener) bool {
	a, ok := l.Addr().(*net.TCPAddr)
	return ok && a.IP.Equal(net.IPv4zero)
}

// isAnyIPv6 reports whether an address stands for all IPv6 addresses of this host.
func isAnyIPv6(a multiaddr.Multiaddr) bool {
	ip, err := manet.ToIP(a)
	return err == nil && ip.Equal(net.IPv6unspecified)
}

// advertisedDataAddr returns the address of the data port that this node advertises to members.
// host is "" if the port is open on all addresses, and the operator has set none.
func advertisedDataAddr(l net.Listener, c config.P2P) (host string, port uint16, err error) {
	a, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return "", 0, fmt.Errorf("--data-addr: %s is not a TCP address", l.Addr())
	}
	if !a.IP.IsUnspecified() {
		host = a.AddrPort().Addr().Unmap().WithZone("").String()
	}
	if set, _ := p2p.ParseAdvertised(c.Advertise); set.IsValid() { // openHost reports an error
		host = set.Addr().String()
	}
	return host, cmp.Or(c.AdvertiseDataPort, uint16(a.Port)), nil
}
