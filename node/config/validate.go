package config

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/node/mesh/zonelimit"
	"github.com/meshd-project/meshd/node/mesh/zonesource"
	"github.com/meshd-project/meshd/seed/preheat"
	"github.com/meshd-project/meshd/seed/storage"
)

// reportFunc records a mistake in the value of a flag. flag is its name without the dashes.
type reportFunc func(flag, format string, args ...any)

// hostNamePattern matches the names that reach peers unchanged, and "".
var hostNamePattern = regexp.MustCompile(`^[\w.-]{0,64}$`)

// Validate returns an error with all mistakes at once, each with its flag.
func (c *Config) Validate() error {
	var errs []error
	report := func(flag, format string, args ...any) {
		errs = append(errs, fmt.Errorf("--%s: %s", flag, fmt.Sprintf(c.Source.Keys(format), args...)))
	}
	if c.DataDir == "" {
		report("data-dir", "is empty")
	}
	if !hostNamePattern.MatchString(c.HostName) {
		report("host-name", "%q: want at most 64 letters, digits, '.', '-' and '_'", c.HostName)
	}
	c.validateZone(report)
	for _, a := range []struct{ flag, addr string }{
		{"mirror-addr", c.Mirror.Addr}, {"data-addr", c.Exchange.DataAddr},
	} {
		if err := checkHostPort(a.addr); err != nil {
			report(a.flag, "%v", err)
		}
	}
	if c.Mirror.ModelsAddr != "" {
		if err := checkHostPort(c.Mirror.ModelsAddr); err != nil {
			report("models-addr", "%v", err)
		}
	}
	c.Preheat.validate(report)
	c.Admin.validate(report)
	if _, err := origin.ParseAddress("https://" + c.Mirror.DefaultRegistry); err != nil || strings.Contains(c.Mirror.DefaultRegistry, "/") {
		report("default-registry", "%q is not a registry host", c.Mirror.DefaultRegistry)
	}
	for _, p := range c.Mirror.TagPeers {
		if _, err := peer.Decode(p); err != nil && p != "bootstrap" && p != "none" {
			report("tag-peers", "%q is neither a peer id nor bootstrap nor none", p)
		}
	}
	for _, p := range c.Mirror.Vouch {
		registry, repository, _ := strings.Cut(p, "/")
		if strings.Contains(registry, "*") || origin.CheckHost(registry) != nil || !oci.ValidRepository(strings.ReplaceAll(repository, "*", "x")) {
			report("vouch", "%q: want REGISTRY/REPOSITORY without a tag, such as harbor.example/prod/*", p)
		}
	}
	c.validateP2P(report)
	if err := (origin.Config{Registries: c.Origin.Registries}).Validate(); err != nil {
		report("registry", "%v", err)
	}
	amounts(reflect.ValueOf(*c), func(flag string, amount reflect.Value) {
		if n := amount.Int(); n < 0 && flag != "min-free" { // a negative MinFree leaves no space free
			report(flag, "%d is negative", n)
		}
	})
	c.Store.validate(report)
	c.Seeds.validate(report)
	if c.Store.SeedStorage != "" && !c.Seed {
		report("seed-storage", "is for seeds only: set --seed as well")
	}
	return errors.Join(errs...)
}

func (c *Config) validateZone(report reportFunc) {
	if err := zonelimit.Check(c.Exchange.ZoneLimit); err != nil {
		report("zone-limit", "%v", err)
	}
	for _, r := range c.Origin.Registries {
		if r.Zone != "" && !gossip.ValidZone(r.Zone) {
			report("registry", "%s: zone %q: want 1 to 63 of a-z, 0-9, '.', '-', '_'", r.Host, r.Zone)
		}
	}
	if c.Zone != "" && !gossip.ValidZone(c.Zone) {
		hint := ""
		if lower := strings.ToLower(c.Zone); gossip.ValidZone(lower) {
			hint = ": write " + lower + " on every host"
		}
		report("zone", "%q: want 1 to 63 of a-z, 0-9, '.', '-', '_'%s", c.Zone, hint)
	}
	if c.Zone == topology.Undecided {
		report("zone", "%q is reserved for nodes that do not know their zone yet: choose another name, or leave it out", c.Zone)
	}
	if c.ZoneFrom != "" {
		if err := zonesource.Check(c.ZoneFrom); err != nil {
			report("zone-from", "%v", err)
		}
	}
}

func (c *Config) validateP2P(report reportFunc) {
	if len(c.P2P.Addrs) == 0 {
		report("p2p-addr", "none given")
	}
	for _, a := range c.P2P.Addrs {
		if err := checkListenAddr(a, c.P2P.MeshKey != ""); err != nil {
			report("p2p-addr", "%v", err)
		}
	}
	if host, _, err := net.SplitHostPort(c.Exchange.DataAddr); err == nil && c.P2P.MeshKey == "" {
		if ip := net.ParseIP(host); ip != nil && !ip.IsLoopback() && !ip.IsUnspecified() {
			report("data-addr", "%s is not loopback: other hosts join only with --mesh-key", c.Exchange.DataAddr)
		}
	}
	if _, err := p2p.ParseAdvertised(c.P2P.Advertise); err != nil {
		report("advertise-addr", "%v", err)
	}
	for _, b := range c.P2P.Bootstrap {
		if _, err := bootstrap.Parse(b); err != nil {
			report("bootstrap", "%v", err)
		}
	}
}

func (c Admin) validate(report reportFunc) {
	if path, socket := sockets.UnixPath(c.Addr); socket {
		if !strings.HasPrefix(path, "/") || len(path) > 100 {
			report("admin-addr", "%q: want unix: and an absolute path of at most 100 bytes", c.Addr)
		}
	} else if err := checkHostPort(c.Addr); err != nil {
		report("admin-addr", "%v, nor unix:PATH", err)
	} else if !IsLoopback(c.Addr) && (c.TokenFile == "" || c.Cert == "") {
		report("admin-addr", "%s is not loopback: set --admin-token-file, --admin-cert and --admin-key as well", c.Addr)
	}
	if c.MetricsAddr != "" {
		if err := checkHostPort(c.MetricsAddr); err != nil {
			report("metrics-addr", "%v", err)
		}
	}
	if (c.Cert == "") != (c.Key == "") {
		report("admin-cert", "want --admin-cert and --admin-key, or neither")
	}
}

func (c Preheat) validate(report reportFunc) {
	if c.Addr == "" {
		if c.Auth != "" || c.Cert != "" || c.Key != "" {
			report("preheat-addr", "is missing: --preheat-auth, --preheat-cert and --preheat-key need it")
		}
	} else if err := checkHostPort(c.Addr); err != nil {
		report("preheat-addr", "%v", err)
	} else if !IsLoopback(c.Addr) && c.Auth == "" {
		report("preheat-addr", "%s is not loopback: set --preheat-auth as well (a file with the line none accepts everybody)", c.Addr)
	}
	if (c.Cert == "") != (c.Key == "") {
		report("preheat-cert", "want --preheat-cert and --preheat-key, or neither")
	}
	for _, i := range c.Images {
		if _, err := preheat.ParseImage(i, "docker.io"); err != nil {
			report("preheat-image", "%v", err)
		}
	}
	if c.RuntimeSocket != "" && !filepath.IsAbs(c.RuntimeSocket) {
		report("runtime-socket", "%q is not an absolute path", c.RuntimeSocket)
	}
	if err := preheat.CheckPlatforms(c.Platforms); err != nil {
		report("preheat-platform", "%v", err)
	}
}

func (c Store) validate(report reportFunc) {
	if c.CacheLow > c.CacheSize {
		report("cache-low", "%s is more than the --cache-size of %s", c.CacheLow, c.CacheSize)
	}
	if c.SeedStorage != "" {
		if err := storage.Check(c.SeedStorage); err != nil {
			report("seed-storage", "%v", err)
		}
	}
	if c.ContainerdContent != "" && !filepath.IsAbs(c.ContainerdContent) {
		report("containerd-content", "%q is not an absolute path", c.ContainerdContent)
	}
	if c.FreeTarget != 0 && c.FreeTarget < c.MinFree {
		report("free-target", "%s is less than the --min-free of %s", c.FreeTarget, c.MinFree)
	}
}

func checkHostPort(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q is not HOST:PORT", addr)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 {
		return fmt.Errorf("%q: the port is not 0 to 65535", addr)
	}
	return nil
}

// IsLoopback reports whether an address host:port is on a loopback interface.
func IsLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// checkListenAddr accepts IP:PORT and /ip4|ip6/ADDR/tcp/PORT. Without a mesh key ADDR must be loopback or
// unspecified; the node then listens on loopback.
func checkListenAddr(s string, hasMeshKey bool) error {
	a, err := p2p.ParseAddr(s)
	if err != nil {
		return fmt.Errorf("%q is not a multiaddr: %w", s, err)
	}
	na, err := manet.ToNetAddr(a)
	tcp, ok := na.(*net.TCPAddr)
	if err != nil || !ok || len(a) != 2 {
		return fmt.Errorf("%q: want /ip4/ADDR/tcp/PORT or /ip6/ADDR/tcp/PORT", s)
	}
	if !hasMeshKey && !tcp.IP.IsLoopback() && !tcp.IP.IsUnspecified() {
		return fmt.Errorf("%s is not loopback: other hosts join only with --mesh-key", s)
	}
	return nil
}
