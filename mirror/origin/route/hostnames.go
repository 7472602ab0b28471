package route

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"
)

// answerTimeout is how long one question to one of the host's name servers may take.
const answerTimeout = 2 * time.Second

// HostNames is the path of the host's resolv.conf, for a process that has other name servers than its
// host: a pod has the cluster's, which a new node cannot reach yet. Names are looked up in
// /etc/hosts, then at the host's name servers, and last at those of the process. The zero value
// resolves names as usual, and so does one whose file cannot be read.
type HostNames string

// Dial is d.DialContext with these names.
func (h HostNames) Dial(ctx context.Context, d net.Dialer, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if d.Timeout > 0 {
		d.Deadline = time.Now().Add(d.Timeout) // for all tries together
	}
	return firstResolved(h, host, func(r *net.Resolver, name string) (net.Conn, error) {
		d.Resolver = r
		return d.DialContext(ctx, network, net.JoinHostPort(name, port))
	})
}

// LookupNetIP implements Resolver.
func (h HostNames) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return firstResolved(h, host, func(r *net.Resolver, name string) ([]netip.Addr, error) {
		return r.LookupNetIP(ctx, network, name)
	})
}

// firstResolved calls use for one source of names after the other, until it ends without a DNS error.
func firstResolved[V any](h HostNames, host string, use func(r *net.Resolver, name string) (V, error)) (V, error) {
	text, err := os.ReadFile(string(h))
	if err != nil {
		return use(net.DefaultResolver, host)
	}
	var failed *net.DNSError
	if v, err := use(resolverAt(netip.Addr{}), host); !errors.As(err, &failed) {
		return v, err
	}
	conf := parseResolvConf(string(text))
	for _, name := range conf.fullNames(host) {
		for ; len(conf.servers) > 0; conf.servers = conf.servers[1:] {
			if v, err := use(resolverAt(conf.servers[0]), name); !errors.As(err, &failed) {
				return v, err
			}
			if failed.IsNotFound {
				break // this server works, so it gets the next name
			}
		}
	}
	return use(net.DefaultResolver, host)
}

// resolverAt returns a resolver that knows /etc/hosts, and one name server unless that is zero.
func resolverAt(server netip.Addr) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		if !server.IsValid() {
			return nil, errors.ErrUnsupported
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, netip.AddrPortFrom(server, 53).String())
		if err == nil {
			time.AfterFunc(answerTimeout, func() { conn.Close() }) // the resolver would replace a deadline
		}
		return conn, err
	}}
}

// resolvConf is what counts of a resolv.conf.
type resolvConf struct {
	servers []netip.Addr
	search  []string
	ndots   int
}

func parseResolvConf(text string) resolvConf {
	conf := resolvConf{ndots: 1}
	for line := range strings.Lines(text) {
		switch words := strings.Fields(line); {
		case len(words) < 2:
		case words[0] == "nameserver":
			if ip, err := netip.ParseAddr(words[1]); err == nil {
				conf.servers = append(conf.servers, ip)
			}
		case words[0] == "search", words[0] == "domain":
			conf.search = words[1:]
		case words[0] == "options":
			for _, option := range words {
				if n, ok := strings.CutPrefix(option, "ndots:"); ok {
					conf.ndots, _ = strconv.Atoi(n)
				}
			}
		}
	}
	return conf
}

// fullNames returns the names to ask for, in order. Each ends with a dot, so that the search list of
// the process does not apply.
func (c resolvConf) fullNames(host string) []string {
	if strings.HasSuffix(host, ".") {
		return []string{host}
	}
	var names []string
	for _, domain := range c.search {
		if domain = strings.Trim(domain, "."); domain != "" {
			names = append(names, host+"."+domain+".")
		}
	}
	if strings.Count(host, ".") < c.ndots {
		return append(names, host+".")
	}
	return append([]string{host + "."}, names...)
}
