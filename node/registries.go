package node

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/route"
)

func (n *node) openOrigin() (err error) {
	names := route.HostNames(n.cfg.Origin.HostResolvConf)
	_, port, _ := net.SplitHostPort(n.mirrorListener.Addr().String())
	mirrors := hostmirrors.Files{Paths: n.cfg.Origin.MirrorsFrom, Port: port}
	if n.proxies, err = route.FromEnvironment(n.isOwnProxy, names); err != nil {
		log.Warnw("proxy of the environment ignored", "err", err)
	}
	c := origin.Config{Registries: n.cfg.Origin.Registries, Proxies: n.proxies, Names: names, HostMirrors: mirrors.For, Tunnel: seedTunnel{n}}
	if n.origin, err = origin.New(c); err != nil {
		return fmt.Errorf("--registry: %w", err)
	}
	n.onClose(n.origin.Close)
	return nil
}

// isOwnProxy reports whether a proxy is the one of this node itself. HTTPS_PROXY names that one if
// it is set for all programs of the host.
func (n *node) isOwnProxy(proxy *url.URL) bool {
	own, ok := n.mirrorListener.Addr().(*net.TCPAddr)
	if !ok || proxy.Port() != fmt.Sprint(own.Port) {
		return false
	}
	if proxy.Hostname() == "localhost" {
		return true
	}
	to, err := netip.ParseAddr(proxy.Hostname())
	local, _ := localAddrs()
	return err == nil && origin.OwnAddress(to, local)
}

// registryAt returns the name of the registry that a host belongs to: a configured registry that
// has this name or address, or the default registry. ok is false if there is none. host may have
// the port 443 or 80 although the configuration has none.
func (n *node) registryAt(host string) (name string, ok bool) {
	host = strings.ToLower(host)
	withoutPort := host
	if h, port, err := net.SplitHostPort(host); err == nil && (port == "443" || port == "80") {
		withoutPort = h
	}
	for _, r := range n.cfg.Origin.Registries {
		if r.Host == host || r.Host == withoutPort {
			return strings.ToLower(r.Host), true
		}
	}
	for _, r := range n.cfg.Origin.Registries {
		for _, a := range r.OwnURLs() {
			if u, err := url.Parse(a); err == nil && (u.Host == host || u.Host == withoutPort) {
				return strings.ToLower(r.Host), true
			}
		}
	}
	if d := strings.ToLower(n.cfg.Mirror.DefaultRegistry); d == host || d == withoutPort {
		return d, true
	}
	return "", false
}
