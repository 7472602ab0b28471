package route

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/net/http/httpproxy"
)

// Proxies says which requests go through which proxy. A nil *Proxies means that none does. It is
// safe for concurrent use.
type Proxies struct {
	config httpproxy.Config
	choose func(*url.URL) (*url.URL, error)
	names  *names
	// fallback returns the proxies for the schemes for which config has none. It may be nil.
	fallback func() httpproxy.Config
	// lastFallback keeps the parsed URLs while fallback returns the same. They are keys of a Pool,
	// and a URL with a password is equal only to its own copies.
	lastFallback atomic.Pointer[Proxies]
}

// Resolver looks up host names. [net.Resolver] implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// New returns the proxies of a configuration. It fails if the URL of a proxy is invalid. Names are
// looked up with r.
func New(c httpproxy.Config, r Resolver) (*Proxies, error) {
	for _, s := range []string{c.HTTPProxy, c.HTTPSProxy} {
		if s == "" {
			continue
		}
		if _, err := parse(s); err != nil {
			return nil, err
		}
	}
	return newProxies(c, &names{resolver: r, known: make(map[string]lookup)}), nil
}

func newProxies(c httpproxy.Config, n *names) *Proxies {
	return &Proxies{config: c, choose: c.ProxyFunc(), names: n}
}

// FromEnvironment returns the proxies that the environment variables name. It leaves out a proxy
// for which ignore returns true. If a URL is invalid, the error names the variable, and the result
// has the other proxy only.
func FromEnvironment(ignore func(proxy *url.URL) bool, names HostNames) (*Proxies, error) {
	c, invalid := Usable(*httpproxy.FromEnvironment(), ignore)
	c.CGI = false // a variable REQUEST_METHOD means nothing here
	p, err := New(c, names)
	return p, errors.Join(invalid, err)
}

// Usable returns c without the proxies that are invalid, or for which ignore returns true. The
// error names the variables of the invalid ones.
func Usable(c httpproxy.Config, ignore func(proxy *url.URL) bool) (httpproxy.Config, error) {
	var errs []error
	for _, v := range []struct {
		name  string
		value *string
	}{{"HTTP_PROXY", &c.HTTPProxy}, {"HTTPS_PROXY", &c.HTTPSProxy}} {
		if *v.value == "" {
			continue
		}
		u, err := parse(*v.value)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", v.name, err))
		}
		if err != nil || ignore(u) {
			*v.value = ""
		}
	}
	return c, errors.Join(errs...)
}

// Through returns proxies that use the given one for all requests, except for the hosts in
// NO_PROXY.
func (p *Proxies) Through(proxy string) (*Proxies, error) {
	c := httpproxy.Config{HTTPProxy: proxy, HTTPSProxy: proxy}
	if p == nil {
		return New(c, net.DefaultResolver)
	}
	if _, err := parse(proxy); err != nil {
		return nil, err
	}
	c.NoProxy = p.config.NoProxy
	return newProxies(c, p.names), nil
}

// WithFallback returns proxies that call read for each request for whose scheme p has no proxy, so
// that a change counts at once. The hosts in either NO_PROXY are contacted directly. read returns
// only URLs that [Usable] has left. p must not be nil.
func (p *Proxies) WithFallback(read func() httpproxy.Config) *Proxies {
	with := newProxies(p.config, p.names)
	with.fallback = read
	return with
}

// IsSet reports whether there is a proxy now, for any scheme.
func (p *Proxies) IsSet() bool {
	if p == nil {
		return false
	}
	return hasProxy(p.config) || p.fallback != nil && hasProxy(p.fallback())
}

func hasProxy(c httpproxy.Config) bool { return c.HTTPProxy != "" || c.HTTPSProxy != "" }

// chooser returns the function that chooses the proxy for URLs with a scheme.
func (p *Proxies) chooser(scheme string) func(*url.URL) (*url.URL, error) {
	own := p.config.HTTPSProxy
	if scheme == "http" {
		own = p.config.HTTPProxy
	}
	if own != "" || p.fallback == nil {
		return p.choose
	}
	c := p.fallback()
	c.NoProxy += "," + p.config.NoProxy
	last := p.lastFallback.Load()
	if last == nil || last.config != c {
		last = newProxies(c, p.names)
		p.lastFallback.Store(last)
	}
	return last.choose
}

// For returns the proxy for a request to u, or nil if the request goes to the server directly.
func (p *Proxies) For(u *url.URL) *url.URL {
	if p == nil {
		return nil
	}
	proxy, err := p.chooser(u.Scheme)(u)
	if err != nil { // impossible: New has checked the URLs
		return nil
	}
	return proxy
}

// schemes are the kinds of proxies that net/http supports.
var schemes = []string{"http", "https", "socks5", "socks5h"}

// CheckProxy returns an error if s is not the URL of a proxy.
func CheckProxy(s string) error {
	_, err := parse(s)
	return err
}

// parse reads the URL of a proxy. Without a scheme it is http, as in other Go programs. Errors do
// not repeat the URL, which may contain a password.
func parse(s string) (*url.URL, error) {
	if !strings.Contains(s, "://") {
		s = "http://" + s
	}
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" || !slices.Contains(schemes, u.Scheme) {
		return nil, errors.New("invalid proxy: want http://[USER:PASSWORD@]HOST:PORT, or the same with https or socks5")
	}
	return u, nil
}
