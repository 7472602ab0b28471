package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/net/http/httpproxy"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/route"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/config"
)

// proxyDialTimeout is how long the proxy tries to connect to the host that a client wants to reach:
// as long as docker and containerd themselves do.
const proxyDialTimeout = 30 * time.Second

// newProxy makes the forward proxy, which sends requests for images to the port again.
func newProxy(cfg *config.Config, ca *proxy.CA, f *front, client *origin.Client, own ownPorts) (*proxy.Proxy, error) {
	c := proxy.Config{Rules: cfg.Proxy.Rules, CA: ca, DialTimeout: proxyDialTimeout, ConnState: f.conns.SetState, Access: f.mirror.Names()}
	setup := &setupFiles{dir: cfg.Origin.SetupDir, mirrorAddr: own.listeners.mirror.Addr()}
	// Traffic that is passed through takes the route that the client took before setup, whatever
	// proxy the node itself has.
	none, err := route.New(httpproxy.Config{}, net.DefaultResolver)
	if err != nil {
		return nil, err
	}
	c.Proxied = setup.proxied
	c.Onward = none.WithFallback(setup.proxies)
	c.Guard = own.guard
	c.Checks = f.port.checks
	for _, r := range cfg.Origin.Registries {
		c.Registries = append(c.Registries, proxy.Registry{Name: r.Host, URLs: r.OwnURLs()})
	}
	return proxy.New(c, f.port, client, own.dialForClient)
}

// ownPorts keeps clients from making the node connect to itself.
type ownPorts struct {
	listeners *listeners
	p2pAddrs  []string // as configured; they count until the node is complete
	mesh      *late[*mesh]
}

// dialForClient implements proxy.Dialer.
func (o ownPorts) dialForClient(ctx context.Context, address string, named bool) (net.Conn, error) {
	d := net.Dialer{Timeout: proxyDialTimeout, Control: o.guard(named)}
	return d.DialContext(ctx, "tcp", address)
}

// guard returns a check that refuses the node's own ports. It also refuses loopback and link-local
// addresses, unless the operator has named the host.
func (o ownPorts) guard(named bool) route.Control {
	return func(network, address string, c syscall.RawConn) error {
		if err := o.refuse(network, address, c); err != nil || named {
			return err
		}
		return origin.GuardClient(network, address, c)
	}
}

// refuse returns an error if this node itself listens at address. It has the signature of
// net.Dialer.Control.
func (o ownPorts) refuse(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	local, err := localAddrs()
	if err != nil {
		return err
	}
	if slices.Contains(o.all(), to.Port()) && origin.OwnAddress(to.Addr(), local) {
		return fmt.Errorf("%s is this node itself: the proxy does not connect there", address)
	}
	return nil
}

// all returns the TCP ports that this node listens on.
func (o ownPorts) all() []uint16 {
	ports := o.listeners.ports()
	for _, a := range o.hostAddrs() {
		if to, err := manet.ToNetAddr(a); err == nil {
			ports = append(ports, uint16(to.(*net.TCPAddr).Port))
		}
	}
	return ports
}

// hostAddrs returns the addresses that the libp2p host listens on.
func (o ownPorts) hostAddrs() []multiaddr.Multiaddr {
	if m, ok := o.mesh.get(); ok {
		return m.host.Network().ListenAddresses()
	}
	listen, _ := parseP2PAddrs(o.p2pAddrs) // openHost reports an error
	return listen
}

// localAddrs returns the IP addresses of this machine.
func localAddrs() ([]netip.Addr, error) {
	nets, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("read this machine's addresses: %w", err)
	}
	var out []netip.Addr
	for _, a := range nets {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			out = append(out, p.Addr())
		}
	}
	return out, nil
}
