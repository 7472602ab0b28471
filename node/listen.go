package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/p2p"
)

// address is one that the node listens on: HOST:PORT or unix:PATH.
type address struct {
	flag, addr string
	listener   *net.Listener
}

// addresses returns the addresses of the node's servers, without those that are not configured.
func (n *node) addresses() []address {
	data := n.cfg.Exchange.DataAddr
	if n.cfg.P2P.MeshKey == "" {
		data = p2p.LoopbackOnlyHostPort(data)
	}
	return slices.DeleteFunc([]address{
		{"mirror-addr", n.cfg.Mirror.Addr, &n.mirrorListener},
		{"models-addr", n.cfg.Mirror.ModelsAddr, &n.modelsListener},
		{"admin-addr", n.cfg.Admin.Addr, &n.adminListener},
		{"data-addr", data, &n.dataListener},
		{"preheat-addr", n.cfg.Preheat.Addr, &n.preheatListener},
		{"metrics-addr", n.cfg.Admin.MetricsAddr, &n.metricsListener},
	}, func(a address) bool { return a.addr == "" })
}

// listen opens the TCP ports. It runs early in the start, so that a node whose address is in use
// fails before it has done anything else. If the node has restarted within this process, it uses
// the sockets that are still open.
func (n *node) listen() (err error) {
	for _, l := range n.addresses() {
		socket := n.sockets[l.flag]
		if socket == nil {
			if socket, err = sockets.Listen(l.flag, l.addr); err != nil {
				return err
			}
			n.sockets[l.flag] = socket
		}
		if *l.listener, err = sockets.Lend(socket); err != nil {
			return err
		}
		n.onClose((*l.listener).Close)
	}
	return nil
}

// closeSockets closes the listening sockets, unless the node is about to restart on them.
func (n *node) closeSockets() error {
	if n.restarting.Load() {
		return nil
	}
	var errs []error
	for _, s := range n.sockets {
		errs = append(errs, s.Close())
	}
	return errors.Join(errs...)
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
