package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// checkPorts checks that the node's own ports accept connections from this host.
func (n *Node) checkPorts(ctx context.Context) []Check {
	type port struct{ flag, addr string }
	ports := []port{{"mirror-addr", n.MirrorAddr}, {"data-addr", n.DataAddr}}
	if n.PrivilegedAddr != "" {
		ports = slices.Insert(ports, 0, port{"mirror-addr", n.PrivilegedAddr})
	}
	for _, a := range n.Host.Network().ListenAddresses() {
		if _, addr, err := manet.DialArgs(a); err == nil {
			ports = append(ports, port{"p2p-addr", addr})
		}
	}
	var open []string
	var failed []Check
	for _, p := range ports {
		addr, err := tryOwnPort(ctx, p.addr)
		if err != nil {
			failed = append(failed, Check{Fail, "port", fmt.Sprintf("--%s %s: %v", p.flag, p.addr, err), "look for a firewall rule on this host; restart the node"})
			continue
		}
		if !slices.Contains(open, addr) {
			open = append(open, addr)
		}
	}
	if len(failed) == 0 {
		return one(OK, "ports", "listening on "+strings.Join(open, ", "), "")
	}
	return failed
}

// tryOwnPort connects to an address that this node listens on, and returns the address that it has
// tried. A host with IPv6 switched off still lets programs listen on [::], and IPv4 arrives there.
func tryOwnPort(ctx context.Context, addr string) (tried string, err error) {
	d := net.Dialer{Timeout: portTimeout}
	c, err := d.DialContext(ctx, "tcp", p2p.LoopbackOnlyHostPort(addr))
	if port, all := strings.CutPrefix(addr, "[::]:"); all && unroutable(err) == "IPv6" {
		return tryOwnPort(ctx, "0.0.0.0:"+port)
	}
	if err == nil {
		c.Close()
	}
	return addr, err
}

// checkRegistries asks the configured registries and the default one for a manifest that does not
// exist. Any answer shows that they are reachable.
func (n *Node) checkRegistries(ctx context.Context) []Check {
	names := []string{n.Config.Mirror.DefaultRegistry}
	for _, r := range n.Config.Origin.Registries {
		if !slices.Contains(names, r.Host) && len(names) < maxAddresses {
			names = append(names, r.Host)
		}
	}
	out := make([]Check, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() {
			out[i] = registryCheck(name, n.askRegistry(ctx, name, ""))
		})
	}
	wg.Wait()
	if !slices.ContainsFunc(n.Config.Origin.Registries, func(r origin.Registry) bool { return r.Host == names[0] }) {
		excuseDefault(out, n.Pulled())
	}
	for _, m := range n.Origin.HostMirrors() {
		out = append(out, mirrorCheck(m))
	}
	for _, err := range (hostmirrors.Files{Paths: n.Config.Origin.MirrorsFrom}).Unreadable() {
		out = append(out, Check{
			Warn, "host mirror", "cannot read which mirrors this host has, so pulls through meshd bypass them: " + firstLine(err),
			"let the node's user read that file and enter its folders (chmod o+r, o+x), or remove the place from --mirrors-from",
		})
	}
	return out
}

// mirrorCheck returns the Check for a mirror of the host's runtime.
func mirrorCheck(m origin.HostMirror) Check {
	if m.Err == nil {
		return Check{OK, "host mirror", "reads through " + m.URL, ""}
	}
	return Check{
		Warn, "host mirror", "cannot read through " + m.URL + ": " + firstLine(m.Err),
		"if it needs a login or a CA, add REGISTRY=" + m.URL + " with ca= to --registry, or list it before meshd in the runtime's settings",
	}
}

// excuseDefault adjusts a failed check of the default registry, which is the first of checks. A
// host may pull only from its own registry and reach no other, so the advice says how to make that
// one the default. The failure becomes a warning if another registry answers or clients have
// pulled.
func excuseDefault(checks []Check, pulled bool) {
	first := &checks[0]
	if first.Level != Fail {
		return
	}
	if pulled || slices.ContainsFunc(checks, func(c Check) bool { return c.Level == OK }) {
		first.Level = Warn
	}
	first.Do = "if no image comes from there, make this host's registry the --default-registry; else " + first.Do
}

// registryCheck returns the Check for the registry with this name. err is the result of a request
// to it.
func registryCheck(name string, err error) Check {
	switch {
	case err == nil, errors.Is(err, oci.ErrUnauthorized), errors.Is(err, oci.ErrDenied), errors.Is(err, oci.ErrNotFound):
		return Check{OK, "registry " + name, "answers", ""}
	case errors.Is(err, oci.ErrThrottled):
		return Check{Warn, "registry " + name, firstLine(err), "wait, or pull with credentials: this host has used up its quota"}
	case openfiles.Exhausted(err):
		return Check{Warn, "registry " + name, "unchecked: " + openfiles.Problem, openfiles.Remedy}
	case isTLSError(err):
		return Check{Fail, "registry " + name, firstLine(err), "compare the certificates of the registry with ca=, cert= and key= of --registry, and the clock of this host"}
	case errors.Is(err, origin.ErrUnreachable):
		return Check{Fail, "registry " + name, firstLine(err), "check DNS, routes and firewall of this host, HTTPS_PROXY and NO_PROXY, and --registry"}
	}
	return Check{Fail, "registry " + name, firstLine(err), "check the URL, ca= and insecure of --registry"}
}
